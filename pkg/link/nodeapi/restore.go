package nodeapi

import (
	"cmp"
	"context"
	"encoding/json"

	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
	"github.com/etcd-restore/etcd-restore/pkg/run/settings"
)

// PlanRequest lets a node complete or check its plan for a restore.
type PlanRequest struct {
	Plan     string             // path on the node; "" if Text is the plan
	Text     []byte             // the encoded plan
	Snapshot string             // path on the node; "" if the node does not have the snapshot
	Excerpt  *preflight.Excerpt // the part of the snapshot that the checks need; may be nil
	Mode     string             // --data-dir-mode; "" is the default
	Ignore   []string           // preflight checks whose errors become warnings
}

// Plan runs the preflight checks. If they fail, it returns the plan with their results, and an error.
func (c Client) Plan(ctx context.Context, r PlanRequest) (noderestore.Plan, error) {
	args := command("plan", cmp.Or(r.Plan, "-")).snapshot(r.Snapshot).list("ignore-preflight-errors", r.Ignore).flag("data-dir-mode", r.Mode)
	if r.Excerpt != nil {
		text, err := json.Marshal(r.Excerpt)
		if err != nil {
			return noderestore.Plan{}, err
		}
		args = args.flag("excerpt", string(text))
	}
	return invoke[noderestore.Plan](ctx, c, invocation{args: args.json(), stdin: r.Text, timeout: checkTimeout})
}

// snapshot adds the path of the snapshot of a restore, or the flag for a node without it.
func (a arguments) snapshot(path string) arguments {
	return a.flag("snapshot", path).when(path == "", "without-snapshot")
}

// TellRequest is the request of Tell.
type TellRequest struct {
	Run    string // name or decision ID; "": the unfinished run
	Signal journal.Signal
}

// Tell sends a signal to a restore.
func (c Client) Tell(ctx context.Context, run string, signal journal.Signal) error {
	return c.do(ctx, request{name: "tell", input: TellRequest{run, signal}, timeout: Timeout / 2})
}

// Abandon ends a run that is stuck after its commit point. The run cannot be resumed afterwards.
func (c Client) Abandon(ctx context.Context, run string) error {
	_, err := c.send(ctx, invocation{args: command("rollback", run, "--abandon"), timeout: checkTimeout, repeat: replay})
	return err
}

// Restore carries out the plan of a restore. Starting it again resumes the run.
type Restore struct {
	Plan     string   // path on the node
	Snapshot string   // path on the node; "" if the node does not need it
	Ignore   []string // preflight checks whose errors become warnings
	Settings settings.Settings
}

// Job returns the job with a name.
func (r Restore) Job(name string) transport.Job {
	args := command("restore", r.Plan).snapshot(r.Snapshot).with("--yes", "--or-resume", "--progress=none")
	return args.settings(r.Settings).list("ignore-preflight-errors", r.Ignore).job(name)
}

// Resume continues a run of any kind.
type Resume struct {
	Run      string // name or decision ID
	Quiet    bool   // the log of the job gets no progress
	Settings settings.Settings
}

// Job returns the job with a name.
func (r Resume) Job(name string) transport.Job {
	return command("resume", r.Run).when(r.Quiet, "progress=none").settings(r.Settings).job(name)
}

// Rollback undoes a run of any kind.
type Rollback struct {
	Run        string // name or decision ID
	Quiet      bool   // the log of the job gets no progress
	Settings   settings.Settings
	RolledBack []string // members that have rolled back, and no longer answer the other nodes
}

// Job returns the job with a name.
func (r Rollback) Job(name string) transport.Job {
	args := command("rollback", r.Run).when(r.Quiet, "progress=none").settings(r.Settings)
	return args.each("assert-rolled-back", r.RolledBack).job(name)
}

func (a arguments) job(name string) transport.Job {
	return transport.Job{Name: name, Args: commandLine(a)}
}
