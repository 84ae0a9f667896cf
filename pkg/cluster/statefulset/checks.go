package statefulset

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
)

// Check returns a preflight check whose findings are errors. It ignores nil errors.
func Check(name string, vital bool, errs ...error) preflight.Check {
	return newCheck(name, vital, preflight.Error, errs)
}

// Warning returns a preflight check whose findings are warnings.
func Warning(name string, errs ...error) preflight.Check {
	return newCheck(name, false, preflight.Warning, errs)
}

func newCheck(name string, vital bool, severity preflight.Severity, errs []error) preflight.Check {
	return preflight.Check{Name: name, Vital: vital, Run: func(context.Context) (found []preflight.Finding) {
		for _, err := range errs {
			if err != nil {
				found = append(found, preflight.Finding{Severity: severity, Err: err})
			}
		}
		return found
	}}
}

// Checks returns the checks of the StatefulSet before a run. scales means that the run scales it to zero.
func (s *Set) Checks(scales bool) []preflight.Check {
	checks := []preflight.Check{
		Check("Entrypoint", false, s.unknownImage()),
		Check("Hooks", false, s.unknownHooks()...),
		Check("Containers", false, s.otherContainers()...),
		Check("Operator", false, s.operator()),
	}
	if !scales {
		return checks
	}
	return append(checks,
		Check("ClaimRetention", true, s.deletesClaims(s.Object)),
		Check("PodManagement", false, s.waitsForQuorum()),
		Warning("Reconciler", s.Reconcilers()...),
		Warning("Rollout", s.rollout()),
	)
}

func (s *Set) unknownImage() error {
	if !s.etcd.assumed {
		return nil
	}
	return hint.New(fmt.Errorf("the container %s has no command, and the entrypoint of %s is not known", s.etcd.Name, s.etcd.Image),
		"make sure that the image starts etcd itself: a script may delete restored data")
}

func (s *Set) unknownHooks() (errs []error) {
	l := s.etcd.Lifecycle
	if l == nil {
		return nil
	}

	unknown := func(kind string, h *corev1.LifecycleHandler) {
		what := "a request"
		if h.Exec != nil {
			what = fmt.Sprintf("%.60q", strings.Join(h.Exec.Command, " "))
		}
		errs = append(errs, hint.New(fmt.Errorf("the %s hook of %s is not known: %s", kind, s.etcd.Name, what),
			"remove the hook, or make sure that it deletes no data"))
	}

	if runsProgram(l.PostStart) {
		unknown("postStart", l.PostStart)
	}
	if h := l.PreStop; runsProgram(h) {
		if known := s.etcd.scripts && h.Exec != nil && slices.Equal(h.Exec.Command, []string{bitnamiScripts + "prestop.sh"}); !known {
			unknown("preStop", h)
		}
	}
	return errs
}

// otherContainers finds the containers besides etcd that can write to its claims.
func (s *Set) otherContainers() (errs []error) {
	spec := &s.Object.Spec.Template.Spec
	writes := func(m corev1.VolumeMount) bool { return !m.ReadOnly && s.template(m.Name) != nil }
	for _, c := range slices.Concat(spec.InitContainers, spec.Containers) {
		changesOwner := s.etcd.scripts && c.Name == "volume-permissions"
		if c.Name != s.etcd.Name && !changesOwner && slices.ContainsFunc(c.VolumeMounts, writes) {
			errs = append(errs, hint.New(fmt.Errorf("the container %s can write to etcd's PVC, and is not known", c.Name),
				"remove the container, or make sure that it neither deletes nor restores data"))
		}
	}
	return errs
}

// template returns the template for the claims of a volume, or nil.
func (s *Set) template(volume string) *corev1.PersistentVolumeClaim {
	for i, t := range s.Object.Spec.VolumeClaimTemplates {
		if t.Name == volume {
			return &s.Object.Spec.VolumeClaimTemplates[i]
		}
	}
	return nil
}

func (s *Set) operator() error {
	owner := metav1.GetControllerOf(s.Object)
	if owner == nil && len(s.Object.OwnerReferences) > 0 {
		owner = &s.Object.OwnerReferences[0]
	}
	if owner == nil {
		return nil
	}
	return hint.New(fmt.Errorf("the operator of %s %s (%s) owns the StatefulSet, and may scale it or change its members", owner.Kind, owner.Name, owner.APIVersion),
		"use the operator's own restore, or scale the operator's Deployment to zero until the restore has ended")
}

func (s *Set) deletesClaims(now *appsv1.StatefulSet) error {
	if p := now.Spec.PersistentVolumeClaimRetentionPolicy; p == nil || p.WhenScaled != appsv1.DeletePersistentVolumeClaimRetentionPolicyType {
		return nil
	}
	return hint.New(errors.New("persistentVolumeClaimRetentionPolicy has whenScaled: Delete, so scaling to zero would delete all data"),
		"keep the PVCs: %s", s.Kubectl(`patch statefulset %s -p '{"spec":{"persistentVolumeClaimRetentionPolicy":{"whenScaled":"Retain"}}}'`, s.Name))
}

// waitsForQuorum returns an error if the first pod may never get a second one.
func (s *Set) waitsForQuorum() error {
	needsQuorum := func(p *corev1.Probe) bool {
		return p != nil && p.TCPSocket == nil && (p.HTTPGet == nil || !strings.Contains(p.HTTPGet.Path, "serializable=true"))
	}
	if s.Object.Spec.PodManagementPolicy == appsv1.ParallelPodManagement || len(s.Members) == 1 || !needsQuorum(s.etcd.ReadinessProbe) {
		return nil
	}
	return hint.New(errors.New("with podManagementPolicy OrderedReady, the second pod waits for the readiness probe of the first, which may need a quorum"),
		"create the StatefulSet again with podManagementPolicy: Parallel, after %s", s.Kubectl("delete statefulset %s --cascade=orphan", s.Name))
}

// Reconcilers returns the GitOps tools that manage the StatefulSet, with the commands that pause them.
func (s *Set) Reconcilers() (errs []error) {
	labels := s.Object.Labels
	found := func(tool, object, pause, resume string) {
		errs = append(errs, hint.New(fmt.Errorf("%s manages the StatefulSet with %s: if it scales it up, the restore stops", tool, object),
			"pause it first: %s; afterwards: %s", hint.Kubectl("%s", pause), hint.Kubectl("%s", resume)))
	}

	app, _, _ := strings.Cut(s.Object.Annotations["argocd.argoproj.io/tracking-id"], ":")
	if app == "" {
		app = labels["argocd.argoproj.io/instance"]
	}
	if app != "" {
		namespace, name, elsewhere := strings.Cut(app, "_")
		if !elsewhere {
			namespace = "argocd"
			name = app
		}
		annotate := fmt.Sprintf("-n %s annotate applications.argoproj.io %s argocd.argoproj.io/skip-reconcile", hint.Path(namespace), hint.Path(name))
		found("Argo CD", "the Application "+name, annotate+"=true", annotate+"-")
	}

	for _, flux := range []struct{ group, kind string }{{"helm", "HelmRelease"}, {"kustomize", "Kustomization"}} {
		group := flux.group + ".toolkit.fluxcd.io"
		if name := labels[group+"/name"]; name != "" {
			patch := fmt.Sprintf(`-n %s patch %ss.%s %s --type merge -p '{"spec":{"suspend":%%t}}'`,
				hint.Path(labels[group+"/namespace"]), strings.ToLower(flux.kind), group, hint.Path(name))
			found("Flux", "the "+flux.kind+" "+name, fmt.Sprintf(patch, true), fmt.Sprintf(patch, false))
		}
	}
	return errs
}

func (s *Set) rollout() error {
	if status := s.Object.Status; status.CurrentRevision == status.UpdateRevision || status.UpdatedReplicas == status.Replicas {
		return nil
	}
	return hint.New(errors.New("some pods have an earlier template: after the restore, all pods start with the newest one"),
		"if that template is wrong, undo it first: %s", s.Kubectl("rollout undo statefulset %s", s.Name))
}
