package nodeapi

// Activity describes what a node does during a step.
type Activity struct {
	Waits bool   // the time belongs to another program or node
	What  string // the work, or the event that the node waits for
}

// String returns the activity as a phrase.
func (a Activity) String() string {
	if a.Waits {
		return "waiting for " + a.What
	}
	return a.What
}

// ActivityOf returns the activity of a step of a restore. For another step, What is "".
func ActivityOf(step string) Activity {
	return map[string]Activity{
		"stage/keep-manifests":        {false, "copying the manifests"},
		"stage/replacements":          {false, "preparing the old manifests"},
		"stage/halt":                  {false, "disabling the control plane"},
		"stage/snapshot":              {true, "the snapshot to arrive"},
		"stage/data":                  {false, "writing the new data"},
		"stage/go":                    {true, "all nodes to be prepared"},
		"stop/manifests":              {false, "disabling the control plane"},
		"stop/containers":             {true, "the old control plane to stop"},
		"stop/prove":                  {false, "checking that it has stopped"},
		"stop/others":                 {true, "the other nodes to stop"},
		"cutover/manifest":            {false, "editing etcd's manifest"},
		"cutover/swap":                {false, "exchanging the directories"},
		"start/etcd":                  {true, "etcd to start and elect a leader"},
		"start/commit":                {true, "all members to serve"},
		"start/control-plane":         {true, "the control plane to start"},
		"verify/ready":                {true, "the API server to be ready"},
		"verify/revision":             {false, "checking the revision"},
		"verify/old-watches":          {false, "checking that old watches end"},
		"post-restore/barrier":        {false, "moving the old data aside"},
		"post-restore/nodes":          {false, "registering newer nodes"},
		"post-restore/kubeadm-config": {false, "updating kubeadm-config"},
		"post-restore/endpoints":      {true, "all API servers to listen"},
		"post-restore/helper-pods":    {false, "removing old helper pods"},
		"post-restore/tidy":           {false, "removing temporary files"},
	}[step]
}
