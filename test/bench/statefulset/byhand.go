package main

import (
	"context"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/etcd-restore/etcd-restore/test/e2e/etcdset"
	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
)

// copySnapshot copies the snapshot to each volume. A careful user does that while etcd runs, so it is not measured.
func (b *bench) copySnapshot() {
	content, err := os.ReadFile(b.work.Path(snapshot))
	must(b.t, err)
	for ordinal := range etcdset.Members {
		must(b.t, os.WriteFile(filepath.Join(b.Volume(b.t, ordinal), snapshot), content, 0o644))
	}
}

// restoreByHand scales to zero, restores all claims simultaneously, and scales up. It needs no time to read or type.
func (b *bench) restoreByHand() {
	template, pods := b.Shape(b.t).Spec.Template.Spec, b.Kube.CoreV1().Pods(b.Namespace)
	b.Scale(b.t, 0)
	b.AwaitStopped(b.t)
	token := fmt.Sprint("restored-", time.Now().Unix())
	var names []string
	for ordinal := range etcdset.Members {
		pod, err := pods.Create(b.t.Context(), b.restorePod(template, ordinal, token), metav1.CreateOptions{})
		must(b.t, err)
		names = append(names, pod.Name)
	}
	for _, name := range names {
		must(b.t, lab.Eventually(b.t.Context(), 5*time.Minute, func(ctx context.Context) error {
			pod, err := pods.Get(ctx, name, metav1.GetOptions{})
			if err == nil && pod.Status.Phase != corev1.PodSucceeded {
				err = fmt.Errorf("%s is %s", name, pod.Status.Phase)
			}
			return err
		}))
	}
	b.Scale(b.t, etcdset.Members)
}

// restorePod returns a pod that replaces the data on one claim, as the user of etcd.
func (b *bench) restorePod(template corev1.PodSpec, ordinal int, token string) *corev1.Pod {
	const mount = "/claim"
	data := path.Join(mount, "default.etcd")
	url := func(ordinal int) string { return "http://" + b.Host(ordinal) + ":2380" }
	var peers []string
	for peer := range etcdset.Members {
		peers = append(peers, etcdset.Pod(peer)+"="+url(peer))
	}
	script := fmt.Sprintf("rm -rf %[1]s && etcdutl snapshot restore %s --data-dir %[1]s --name %[3]s --initial-advertise-peer-urls %s "+
		"--initial-cluster %s --initial-cluster-token %s --bump-revision 1000000000 --mark-compacted",
		data, path.Join(mount, snapshot), etcdset.Pod(ordinal), url(ordinal), strings.Join(peers, ","), token)
	claim := &corev1.PersistentVolumeClaimVolumeSource{ClaimName: etcdset.Claim(ordinal)}
	return &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{GenerateName: "restore-"},
		Spec: corev1.PodSpec{
			RestartPolicy:   corev1.RestartPolicyNever,
			SecurityContext: template.SecurityContext,
			Volumes:         []corev1.Volume{{Name: "claim", VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: claim}}},
			Containers: []corev1.Container{{
				Name: "restore", Image: etcdset.Scripts.Image(), Command: []string{"/bin/sh", "-c", script}, // that image has a shell
				SecurityContext: template.Containers[0].SecurityContext,
				VolumeMounts:    []corev1.VolumeMount{{Name: "claim", MountPath: mount}},
			}},
		},
	}
}
