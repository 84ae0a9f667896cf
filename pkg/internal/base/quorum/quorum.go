// Package quorum calculates when the old members of a restored cluster could serve next to it (I6).
package quorum

// Of returns the number of voters that form a quorum in a cluster of this size.
func Of(voters int) int { return voters/2 + 1 }

// MayGoBack returns how many old voters can be rolled back in a network partition while the rest of the new cluster has
// a quorum. planned is the number of old voters on the machines of new members, and members is the size of the new cluster.
func MayGoBack(planned, members int) int { return max(0, min(planned, members-Of(members))) }
