package nodefix

import (
	"context"
	"errors"
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/run/nodefiles"
)

// row is a kind of action.
type row struct {
	risk Risk

	// startsEtcd reports whether the action with an argument may start or restart the node's etcd. nil means never.
	startsEtcd func(r *topology.Report, arg string) bool

	// plan changes nothing. All previews precede the first action, so only Plan.Do may rely on the effect of an earlier one.
	plan func(context.Context, *Node, Task) (*Plan, error)
}

func table() map[decision.Kind]row {
	return map[decision.Kind]row{
		decision.StartRuntime:     {Restart, ifWithKubelet, planRuntime},
		decision.StartKubelet:     {Restart, ifStaticEtcd, planKubelet},
		decision.RestartKubelet:   {Restart, ifStaticEtcd, planKubelet},
		decision.StartEtcd:        {Restart, always, planEtcdStart},
		decision.RestartComponent: {Restart, ifEtcd, planRestart},
		decision.EndLeftover:      {Restart, always, planLeftover},
		decision.PullImage:        {Restart, ifEtcd, planPull},
		decision.StartUnit:        {Restart, nil, planOtherUnit},
		decision.StopEtcd:         {Restart, nil, planEtcdStop},
		decision.DisableSwap:      {Reconfigure, ifStaticEtcd, planSwap},
		decision.SetHostname:      {Reconfigure, ifStaticEtcd, planHostname},
		decision.GiveData:         {Reconfigure, always, planOwner},
		decision.MoveAside:        {Reconfigure, nil, planMoveAside},
		decision.Remove:           {Reconfigure, nil, planRemoval},
		decision.PublishPeerURL:   {Reconfigure, nil, planPeerURL},
		decision.Disarm:           {Reconfigure, nil, planDisarm},
		decision.ReplaceEvents:    {Reconfigure, nil, planEvents},
		Preflight:                 {Restart, nil, planPreflight},

		decision.RenewCertificates: {Reconfigure, nil, planFiles(nodefiles.RenewCertificates)},
		decision.CreateCertificate: {Reconfigure, nil, planFiles(nodefiles.CreateCertificate)},
		decision.RestoreManifest:   {Reconfigure, ifEtcd, planFiles(nodefiles.RestoreManifest)},
		decision.RevertManifest:    {Reconfigure, ifEtcd, planFiles(nodefiles.RevertManifest)},
		decision.MoveStray:         {Reconfigure, (*topology.Report).MovesEtcd, planFiles(nodefiles.MoveStray)},
		decision.SetFlag:           {Reconfigure, ifFlagOfEtcdPod, planFiles(nodefiles.SetFlag)},
		decision.SetDataDir:        {Reconfigure, nil, planFiles(nodefiles.SetDataDir)}, // it checks the data in the new directory
		decision.ChangeAddress:     {Reconfigure, always, planFiles(nodefiles.ChangeAddress)},
		decision.PublishDataDir:    {Reconfigure, nil, planFiles(nodefiles.PublishDataDir)},
		decision.MarkControlPlane:  {Reconfigure, nil, planFiles(nodefiles.MarkControlPlane)},
		decision.PublishAddress:    {Reconfigure, nil, planFiles(nodefiles.PublishAddress)},
	}
}

func always(*topology.Report, string) bool { return true }

func ifEtcd(_ *topology.Report, component string) bool { return component == nodesetup.EtcdComponent }

// ifStaticEtcd reports whether the kubelet may start etcd, or stop an etcd without a manifest. Without the kubelet's
// configuration, it is not known where it finds manifests.
func ifStaticEtcd(r *topology.Report, _ string) bool {
	hasManifest := r.Etcd.Error == "" || len(r.Manifests.Stray) > 0 || r.Kubelet.ConfigError != ""
	runs := r.Data.InUse || r.Health.Serves
	return r.Role.HasEtcd() && r.Etcd.Runner().ByKubelet() && (hasManifest || runs)
}

func ifWithKubelet(r *topology.Report, arg string) bool {
	return arg != decision.WithoutKubelet && ifStaticEtcd(r, arg)
}

// Knows reports whether nodes carry out a kind of action.
func Knows(kind decision.Kind) bool { return table()[kind].plan != nil }

// Check returns why the report of a node forbids an action, or nil.
func Check(r *topology.Report, a decision.Action) error {
	row := table()[a.Kind]
	switch {
	case row.plan == nil:
		return fmt.Errorf("%q is not an action", a.Kind)
	case !r.Root:
		return errors.New("it needs root privileges")
	case r.IsManaged():
		return fmt.Errorf("%s manages this node", r.Layout.Name)
	case a.Is(decision.StopEtcd):
		return r.CheckStop()
	case a.Is(decision.StartUnit):
		return checkOtherUnit(r, a.Arg)
	case startsForced(r, a):
		return fmt.Errorf("its %w", safety.ErrForced)
	case row.startsEtcd != nil && row.startsEtcd(r, a.Arg):
		return r.CheckStart()
	case unblocksEtcd(r, a):
		return r.CheckMounted()
	}
	return nil
}

// unblocksEtcd reports whether an action changes files so that the next start of a crash-looping etcd may succeed.
func unblocksEtcd(r *topology.Report, a decision.Action) bool {
	isDown := r.Role.HasEtcd() && !r.Health.Serves
	setsEtcdFlag := a.Is(decision.SetFlag) && decision.FlagOf(a.Arg).Component == nodesetup.EtcdComponent
	return a.Is(decision.SetDataDir) || isDown && (setsEtcdFlag || a.Is(decision.RenewCertificates, decision.CreateCertificate))
}

// startsForced reports whether an action may start etcd with --force-new-cluster. That removes the other members, and can discard
// the last writes. The files of an only member may still be repaired, because it has crashed with the flag already.
func startsForced(r *topology.Report, a decision.Action) bool {
	if !r.Etcd.ForceNewCluster || !MayStartEtcd(r, a) || a.Is(decision.SetFlag) {
		return false
	}
	return len(r.Data.Members) > 1 || a.Is(decision.Starts()...)
}

// MayStartEtcd reports whether an action may start or restart the etcd of a node, also through its kubelet or its runtime.
func MayStartEtcd(r *topology.Report, a decision.Action) bool {
	starts := table()[a.Kind].startsEtcd
	return a.Is(decision.SetDataDir) || (starts != nil && starts(r, a.Arg))
}

// StartsKubelet reports whether an action starts or restarts the kubelet or its runtime, and does not touch etcd itself.
func StartsKubelet(a decision.Action) bool {
	if a.Is(decision.StartRuntime) {
		return a.Arg != decision.WithoutKubelet
	}
	return a.Is(decision.StartKubelet, decision.RestartKubelet, decision.DisableSwap, decision.SetHostname)
}

// RestartsEtcd reports whether an action ends the etcd of a node, if that runs, and starts another one.
func RestartsEtcd(r *topology.Report, a decision.Action) bool {
	return MayStartEtcd(r, a) && !StartsKubelet(a) && !a.Is(decision.StartEtcd, decision.GiveData)
}

// checkOtherUnit returns an error unless a unit is a load balancer, or the etcd for events with its data. Any other unit may start
// the main etcd, and a request is not code (I10).
func checkOtherUnit(r *topology.Report, unit string) error {
	isEvents := r.Events != nil && r.Events.Unit == unit
	switch {
	case isEvents && !r.Events.HasData:
		return fmt.Errorf("%s would start without its data", unit)
	case !isEvents && !node.IsBalancer(unit):
		return fmt.Errorf("%q is neither a load balancer nor the etcd for events", unit)
	}
	return nil
}
