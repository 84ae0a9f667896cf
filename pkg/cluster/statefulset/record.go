package statefulset

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
)

// Record is the ConfigMap with the plan and the journal of the last run. It is also the lock: one workstation holds it and
// renews it. Each update names the version that the workstation has seen, so a workstation that has lost the lock cannot
// begin another step.
type Record struct {
	Run     string // ID; "" if there was no run
	Plan    []byte
	Journal *journal.Run // nil if there was no run. It can only be changed after Lock
	Facts   Facts        // of the plan

	// OnRecord is called after each new record of the journal. It may be nil.
	OnRecord func(journal.Record)

	set         *Set
	kind        string // of the plan
	lastRestore string // value of keyRestore; "" if there is none

	mu     sync.Mutex
	object *corev1.ConfigMap // nil if it does not exist
	holder string            // of this process; "" without the lock
}

// KindRejoin is the kind of a plan that replaces one member.
const KindRejoin = "StatefulSetRejoinPlan"

// Keys of the ConfigMap.
const (
	keyRun     = "run"
	keyPlan    = "plan.json"
	keyJournal = "journal.jsonl"
	keyStep    = "step"              // the last step and its event, for people
	keyRestore = "last-restore.json" // a nodeapi.PastRestore, which a rejoin has replaced in the other keys
	keyHolder  = "holder"
	keyRenewed = "renewed"
)

const (
	renewEvery = 2 * time.Second
	// lockTime is how long a lock must be unchanged before another workstation takes it.
	lockTime = 8 * time.Second
)

func (s *Set) recordName() string { return s.Name + "-" + manager }

func (s *Set) readRecord(ctx context.Context) (*Record, error) {
	r := &Record{set: s}
	var err error
	if r.object, err = r.get(ctx); err != nil {
		return r, err
	}
	if r.object == nil {
		return r, nil
	}

	r.lastRestore = r.object.Data[keyRestore]
	if err := r.open(r.object.Data[keyRun], []byte(r.object.Data[keyPlan]), r.object.Data[keyJournal]); err != nil {
		return nil, hint.New(fmt.Errorf("the ConfigMap %s: %w", s.recordName(), err),
			"see what it contains, and delete it if no restore or rejoin is unfinished: %s", s.Kubectl("get configmap %s -o yaml", s.recordName()))
	}
	return r, nil
}

// get returns the ConfigMap, or nil.
func (r *Record) get(ctx context.Context) (*corev1.ConfigMap, error) {
	now, err := r.set.kube.CoreV1().ConfigMaps(r.set.Namespace).Get(ctx, r.set.recordName(), metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	return now, r.set.explain("get configmaps", err)
}

// open reads a run. Without a text, it begins the journal.
func (r *Record) open(run string, plan []byte, text string) (err error) {
	var head struct {
		Kind        string
		StatefulSet Facts
	}
	if err := json.Unmarshal(plan, &head); err != nil || head.StatefulSet.Replicas < 1 {
		return fmt.Errorf("%w: it has no plan", journal.ErrCorrupt)
	}

	r.Run = run
	r.Plan = plan
	r.kind = head.Kind
	r.Facts = head.StatefulSet
	r.Journal, err = journal.Stored(run, plan, []byte(text), r.add)
	return err
}

// Unfinished reports whether the last run has not ended.
func (r *Record) Unfinished() bool { return r.Journal != nil && r.Journal.State().Outcome == "" }

// state returns the run for a diagnosis. A run of this process is not a problem of the cluster.
func (r *Record) state() (_ topology.Run, unfinished bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.holder != "" || !r.Unfinished() {
		return topology.Run{}, false
	}
	renewed, _ := time.Parse(time.RFC3339, r.object.Data[keyRenewed]) // without a time, no process works on it
	busy := r.object.Data[keyHolder] != "" && time.Since(renewed) < lockTime
	run := nodeapi.NewRun(journal.Summary{Name: r.Run, State: r.Journal.State(), Records: r.Journal.Records()}, busy)
	return topology.Run{Name: r.Run, State: run.State, Committed: run.Committed, Busy: busy, Step: run.Step, Rejoin: r.kind == KindRejoin}, true
}

// committedRevision returns the first revision of the last restore if it may have served, and otherwise 0.
func (r *Record) committedRevision() int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	var plan struct {
		Decision struct{ RestoredRevision int64 }
	}
	if r.holder != "" || r.Journal == nil || !r.Journal.State().Committed || json.Unmarshal(r.Plan, &plan) != nil {
		return 0
	}
	return plan.Decision.RestoredRevision
}

// Lock takes the record. The returned context ends if another workstation takes it. The caller has to call unlock.
func (r *Record) Lock(ctx context.Context) (_ context.Context, unlock func(), err error) {
	if r.object != nil && r.object.Data[keyHolder] != "" {
		if err := r.awaitExpiry(ctx); err != nil {
			return nil, nil, err
		}
	}

	r.holder = rand.Text()
	ctx, cancel := context.WithCancelCause(ctx)
	var renewing sync.WaitGroup
	over := make(chan struct{}) // a rollback continues after ctx has ended
	renewing.Go(func() {
		for {
			select {
			case <-over:
				return
			case <-time.After(renewEvery):
			}
			if err := r.update(nil); errors.Is(err, journal.ErrLocked) {
				cancel(err)
				return
			}
		}
	})

	return ctx, func() {
		close(over)
		renewing.Wait()
		cancel(nil)
		_ = r.update(map[string]string{keyHolder: ""}) // otherwise the lock expires
	}, nil
}

// awaitExpiry returns an error if the holder of the lock renews it. It does not compare the clocks of two machines.
func (r *Record) awaitExpiry(ctx context.Context) error {
	for end := time.Now().Add(lockTime); time.Now().Before(end); {
		now, err := r.get(ctx)
		if err != nil {
			return err
		}
		if now == nil || now.ResourceVersion != r.object.ResourceVersion {
			return r.taken()
		}
		if !task.Wait(ctx, interval) {
			return ctx.Err()
		}
	}
	return nil
}

func (r *Record) taken() error {
	return hint.New(fmt.Errorf("%w: another workstation works on %s", journal.ErrLocked, r.set), "check its progress: %s", hint.Plugin("status"))
}

// Begin replaces the last run by a new one. plan has a field statefulSet with the Facts.
func (r *Record) Begin(run string, plan []byte) error {
	if last, known := r.LastRestore(); known {
		text, err := json.Marshal(last)
		if err != nil {
			return err
		}
		r.lastRestore = string(text)
	}
	return r.open(run, plan, "")
}

// LastRestore returns the last restore. It is not known after a rejoin by an earlier version.
func (r *Record) LastRestore() (last nodeapi.PastRestore, known bool) {
	if r.Journal == nil {
		return last, false
	}
	if r.kind == KindRejoin {
		err := json.Unmarshal([]byte(r.lastRestore), &last)
		return last, err == nil
	}

	var plan struct{ Decision noderestore.Decision }
	if err := json.Unmarshal(r.Plan, &plan); err != nil {
		return last, false
	}
	state := r.Journal.State()
	return nodeapi.PastRestore{
		ID: r.Run, Begun: state.Begun, State: cmp.Or(string(state.Outcome), nodeapi.StateUnfinished), HasOldData: state.Committed,
		ClusterID: plan.Decision.ClusterID, Revision: plan.Decision.Revision, RollbackOf: plan.Decision.RollbackOf,
	}, true
}

// Restored returns the last run if it is a completed restore, and otherwise nil.
func (r *Record) Restored() *topology.Restored {
	if r.Journal == nil || r.kind == KindRejoin || r.Journal.State().Outcome != journal.Complete {
		return nil
	}

	var plan struct{ Decision noderestore.Decision }
	if err := json.Unmarshal(r.Plan, &plan); err != nil {
		return nil
	}
	d := &plan.Decision
	return &topology.Restored{Run: r.Run, Decision: d.ID, ClusterID: d.ClusterID, Earlier: d.EarlierMembers()}
}

// add appends a line to the journal.
func (r *Record) add(record journal.Record, line []byte) error {
	data := map[string]string{keyRun: r.Run, keyPlan: string(r.Plan), keyStep: string(record.Event) + " " + record.Step + string(record.Outcome)}
	data[keyRestore] = ""
	if r.kind == KindRejoin {
		data[keyRestore] = r.lastRestore
	}

	r.mu.Lock()
	locked := r.holder != ""
	if record.Event != journal.Created {
		data[keyJournal] = r.object.Data[keyJournal]
	}
	r.mu.Unlock()
	if !locked {
		return fmt.Errorf("%w: its journal is empty", journal.ErrCorrupt)
	}

	data[keyJournal] += string(line)
	if err := r.update(data); err != nil {
		return err
	}

	if r.OnRecord != nil {
		r.OnRecord(record)
	}
	return nil
}

// update writes keys, and renews the lock. It is not canceled, because a rollback after Ctrl-C needs the journal.
func (r *Record) update(data map[string]string) error {
	r.mu.Lock()
	defer r.mu.Unlock()

	s := r.set
	if r.object == nil && data[keyRun] == "" { // no run has begun
		return nil
	}

	return Await(context.Background(), time.Minute, func(ctx context.Context) error {
		next := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: s.recordName(), Labels: s.labels()}, Data: map[string]string{}}
		if r.object != nil {
			next = r.object.DeepCopy()
		}
		next.Data[keyHolder] = r.holder
		next.Data[keyRenewed] = time.Now().UTC().Format(time.RFC3339)
		maps.Copy(next.Data, data)

		what := "update configmaps"
		configMaps := s.kube.CoreV1().ConfigMaps(s.Namespace)
		var err error
		if r.object == nil {
			what = "create configmaps"
			next, err = configMaps.Create(ctx, next, metav1.CreateOptions{})
		} else {
			next, err = configMaps.Update(ctx, next, metav1.UpdateOptions{})
		}
		if err == nil {
			r.object = next
		}

		if apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) {
			return r.afterConflict(ctx)
		}
		return s.explain(what, err)
	})
}

// afterConflict lets an update try again if this process still has the lock: an answer may have been lost, or a
// controller may have added a label.
func (r *Record) afterConflict(ctx context.Context) error {
	now, err := r.get(ctx)
	if err != nil {
		return err
	}
	if now == nil || now.Data[keyHolder] != r.holder {
		return r.taken()
	}
	r.object = now
	return Waiting(errors.New("another program keeps changing the ConfigMap"))
}
