package statefulset

import (
	"cmp"
	"context"
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/service"
	"github.com/etcd-restore/etcd-restore/pkg/storage/revision"
)

// Complete adds what only the API server knows to the answer of the work pod.
func (w *WorkPod) Complete(ctx context.Context, a *topology.Answer) {
	s := w.set
	r := a.Report
	r.Etcd.Image = s.etcd.Image
	r.Etcd.Version = cmp.Or(r.Health.Version, s.Version())

	if run, unfinished := s.Record.state(); unfinished {
		a.Runs = append(a.Runs, run)
	}
	if first := s.Record.committedRevision(); first > 0 && w == s.Members[0] { // all claims may have been replaced since
		r.Evidence = append(r.Evidence, revision.Evidence{Source: "the record of run " + s.Record.Run, Revision: first})
	}

	if Denied(r) {
		r.Health.Error += "; " + credentials
	} else if r.Health.Error != "" {
		r.Etcd.Ended = w.ended(ctx, r.Data.InUse)
	}
	if r.Failure != nil && !Denied(r) {
		w.addFailure(ctx, r.Failure)
	}
}

// Denied reports whether a member runs, and refuses the credentials of its work pod.
func Denied(r *topology.Report) bool { return r.Health.Reason == reason.EtcdDenied }

// ended returns why etcd does not run, or "" if it runs or that is not known.
func (w *WorkPod) ended(ctx context.Context, inUse bool) string {
	s := w.set
	pods, err := s.pods(ctx)
	if err != nil {
		return ""
	}
	p := pods[w.pod]
	if p == nil {
		return ""
	}

	status := s.statusOf(p)
	last := cmp.Or(status.State.Terminated, status.LastTerminationState.Terminated)
	switch {
	case status.State.Running != nil && s.etcd.command && !inUse:
		return "its container runs " + s.OwnCommand() + ", but no etcd; turn off a diagnostic mode of its chart"
	case status.State.Running != nil:
		return ""
	case last != nil:
		return cmp.Or(service.LastError(w.log(ctx)), fmt.Sprintf("exit code %d, %s", last.ExitCode, last.Reason))
	case status.State.Waiting != nil:
		return status.State.Waiting.Message
	}
	return unscheduled(p)
}

// Inspect returns the command that starts a member, or shows why it does not serve.
func (s *Set) Inspect(pod string) hint.Command {
	p := s.found[pod]
	switch {
	case replicasOf(s.Object) == 0:
		return s.Kubectl("scale statefulset %s --replicas %d", s.Name, len(s.Members))
	case p == nil:
		return s.Kubectl("describe statefulset %s", s.Name)
	case s.statusOf(p).ContainerID == "", unattended(p):
		return s.Kubectl("describe pod %s", pod)
	}
	return s.Kubectl("logs %s -c %s --tail 30", pod, s.etcd.Name)
}

// StopCommand returns the command that stops all pods, unless that would delete their claims or run their preStop hook.
func (s *Set) StopCommand() (c hint.Command, ok bool) {
	if s.Replicas() > 0 && (s.deletesClaims(s.Object) != nil || s.Dismantles()) {
		return c, false
	}
	return s.Kubectl("scale statefulset %s --replicas 0", s.Name), true
}

// ScaleBack returns the command that gives pods to this many further members, if they have claims.
func (s *Set) ScaleBack(members int) (c hint.Command, ok bool) {
	if len(s.Members)+members > s.claimed {
		return c, false
	}
	return s.Kubectl("scale statefulset %s --replicas %d", s.Name, len(s.Members)+members), true
}

// Etcdctl returns the command that runs etcdctl in the pod of a member, with the credentials that the pod has.
func (s *Set) Etcdctl(member *topology.Report, arguments string) hint.Command {
	client := member.Etcd.Client
	command := "etcdctl"
	for _, flag := range []string{"endpoints", "cacert", "cert", "key", "insecure-skip-tls-verify", "user"} {
		if value := client[flag]; value != "" {
			command += " --" + flag + "=" + notation.ShellWord(value)
		}
	}

	terminal := ""
	command += " " + arguments
	switch {
	case client["login"] != "":
		command = "sh -c " + notation.ShellWord(`ETCDCTL_USER="`+client["login"]+`" `+command)
	case client["user"] != "": // etcdctl asks for the password
		terminal = "-it "
	}
	return s.Kubectl("exec %s%s -c %s -- %s", terminal, hint.Path(member.Hostname), s.etcd.Name, command)
}
