package nodefix

import (
	"encoding/json"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

// Task is an action for this node.
type Task struct {
	Do decision.Action `json:"-"`
	Circumstances

	Digest      string // of the preview that the user has accepted
	AcceptsLoss bool   // the user has accepted the risk Loss for this node
}

// Circumstances contains what only the workstation knows about a task.
type Circumstances struct {
	MustBeDown   bool   // no report shows the state of the member, so it is only removed if nothing answers at its peer URLs
	AfterKubelet bool   // an earlier action restarts the node's kubelet, which starts the pods that are stopped
	AfterRenewal bool   // an earlier action renews the node's certificates
	Peers        []Peer // the API servers of the other nodes, the ready ones first
}

// sentTask is a task in a request. The name of its action determines the type of Args.
type sentTask struct {
	Action string
	Args   json.RawMessage
	Task   taskFields
}

// taskFields is a Task without its methods.
type taskFields Task

// MarshalJSON implements json.Marshaler.
func (t Task) MarshalJSON() ([]byte, error) {
	args, err := json.Marshal(t.Do)
	if err != nil {
		return nil, err
	}
	return json.Marshal(sentTask{Action: t.Do.Traits().Name, Args: args, Task: taskFields(t)})
}

// UnmarshalJSON implements json.Unmarshaler. It refuses an action that no node carries out.
func (t *Task) UnmarshalJSON(text []byte) error {
	var sent sentTask
	if err := json.Unmarshal(text, &sent); err != nil {
		return err
	}
	row, err := rowNamed(sent.Action)
	if err != nil {
		return err
	}

	*t = Task(sent.Task)
	t.Do, err = row.decode(sent.Args)
	return err
}
