package main

// exceptions returns what changes have removed, changed or added on purpose since the release: the
// reason, and what TestReleased reports for each.
func exceptions() map[string][]string {
	return map[string][]string{
		"a snapshot can stay on its node, and an interrupted download continues": {
			"pkg/newfile.Continue: new", "pkg/noderestore.Outline: new", "pkg/topology.DoSalvage: new",
		},
		"the released reports of salvage and of snapshots describe a repair and its loss": {
			"pkg/schema.Loss: new", "pkg/schema.LossBucket: new", "pkg/schema.LossKey: new", "pkg/schema.LostKeys: new",
			"pkg/schema.LostRevisions: new", "pkg/schema.ParseLoss: new", "pkg/salvage.NeedDataLoss: new", "pkg/salvage.Repair: new",
		},
		"the released comparison, checks and survey work in large clusters": {
			"pkg/kubediff.ContentMatters: new", "pkg/kubediff.Essence: new", "pkg/proof.HashMemory: new", "pkg/proof.NodeProblem: new", "pkg/topology.AskControlPlane: new",
		},
		"an archive remembers its policy": {"pkg/archive.PolicyRecord: new"},
		"transfers between nodes share their code with the released Send": {
			"pkg/transport.Relay: new", "pkg/transport.Pass: new", "pkg/transport.Stored: new",
		},
		"a new program on a node replaces the unused ones":        {"pkg/transport/sweep.OtherPrograms: new"},
		"the plugins ask the driver of a store for its variables": {"pkg/bucket.NamesFor: new"},
		"the hosts of the released ssh.Dial share questions to the user, and a jump host": {
			"pkg/transport/ssh.Group: new",
		},
		"the released facts and verdicts describe a damaged database": {
			"pkg/node.Remains: new", "pkg/topology.DoStop: new", "pkg/topology.Remains: new",
		},
	}
}
