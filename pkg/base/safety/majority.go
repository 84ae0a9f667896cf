package safety

// Majority returns the number of voters that form a quorum in a cluster of this size: 2 of 2 or 3, and 3 of 4 or 5.
func Majority(voters int) int { return voters/2 + 1 }

// MayGoBack returns how many old voters can be rolled back in a network partition while the rest of the new cluster has
// a quorum (I6). planned is the number of old voters on the machines of new members, and members is the size of the new cluster.
func MayGoBack(planned, members int) int { return max(0, min(planned, members-Majority(members))) }
