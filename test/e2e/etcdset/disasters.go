package etcdset

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	autoscalingv1 "k8s.io/api/autoscaling/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
)

// LoseVolumes empties the volumes of these pods simultaneously, as if their claims had got new disks. Their containers end
// without a preStop hook, and start again.
func (s *Set) LoseVolumes(t etcdtest.T, ordinals ...int) {
	t.Helper()
	s.Crash(t, ordinals, func(volume string) {
		entries, err := os.ReadDir(volume)
		must(t, err)
		for _, entry := range entries {
			must(t, os.RemoveAll(filepath.Join(volume, entry.Name())))
		}
	})
}

// CrashWithoutData empties the volumes of these pods, waits for their crash loops, and calls observe. A member without
// data only refuses to start if a peer answers within a second. Otherwise it may get the data from a new leader, at any
// of its restarts. Then it loses its volume again, so the last call of observe has seen all of them without data.
func (s *Set) CrashWithoutData(t etcdtest.T, ordinals []int, observe func()) {
	t.Helper()
	started := ordinals
	for range 5 {
		lost := time.Now()
		s.LoseVolumes(t, started...)
		started = slices.DeleteFunc(slices.Clone(started), func(ordinal int) bool { return s.crashes(t, ordinal, lost) })
		if len(started) > 0 {
			continue
		}
		observe()
		started = slices.DeleteFunc(slices.Clone(ordinals), func(ordinal int) bool { return !s.serves(t, ordinal) })
		if len(started) == 0 {
			return
		}
	}
	t.Fatalf("in %s, the members %v start without their data", s.Namespace, started)
}

// serves returns true if a member answers within five seconds, and knows a leader.
func (s *Set) serves(t etcdtest.T, ordinal int) bool {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	status, err := s.client.Status(ctx, s.Host(ordinal)+":2379")
	return err == nil && status.Leader != 0
}

// crashes waits for a container of a pod that has started after since. It returns true if the container ends, and false
// if it runs for a minute.
func (s *Set) crashes(t etcdtest.T, ordinal int, since time.Time) (ended bool) {
	t.Helper()
	since = since.Truncate(time.Second) // as the times in the status of a pod
	eventually(t, func(ctx context.Context) error {
		pod, err := s.Kube.CoreV1().Pods(s.Namespace).Get(ctx, Pod(ordinal), metav1.GetOptions{})
		if err != nil {
			return err
		}
		status := pod.Status.ContainerStatuses[0]
		running, last := status.State.Running, cmp.Or(status.State.Terminated, status.LastTerminationState.Terminated)
		ended = running == nil && last != nil && !last.StartedAt.Time.Before(since)
		runs := running != nil && !running.StartedAt.Time.Before(since) && time.Since(running.StartedAt.Time) > time.Minute
		if !ended && !runs {
			return fmt.Errorf("%s/%s is not in a crash loop", s.Namespace, pod.Name)
		}
		return nil
	})
	return ended
}

// CrashLoop kills these members, and leaves a damaged record at the end of each write-ahead log, as a power failure can. etcd refuses
// to start with it, but all acknowledged writes are intact.
func (s *Set) CrashLoop(t etcdtest.T, ordinals ...int) {
	t.Helper()
	s.Crash(t, ordinals, func(volume string) { must(t, damageLog(volume)) })
	s.AwaitCrashes(t, ordinals...)
}

// AwaitCrashes waits until the kubelet delays the next start of the containers of these pods, or they have just ended again.
func (s *Set) AwaitCrashes(t etcdtest.T, ordinals ...int) {
	t.Helper()
	for _, ordinal := range ordinals {
		eventually(t, func(ctx context.Context) error {
			pod, err := s.Kube.CoreV1().Pods(s.Namespace).Get(ctx, Pod(ordinal), metav1.GetOptions{})
			if err == nil && (restarts(pod) == 0 || pod.Status.ContainerStatuses[0].State.Running != nil) {
				err = fmt.Errorf("%s/%s is not in a crash loop", s.Namespace, pod.Name)
			}
			return err
		})
	}
}

// Crash pauses the containers of these pods, changes their volumes, and kills the containers.
func (s *Set) Crash(t etcdtest.T, ordinals []int, change func(volume string)) {
	t.Helper()
	node, args := s.Lab.Node(1), []string{s.Namespace}
	for _, ordinal := range ordinals {
		args = append(args, Pod(ordinal))
	}
	processes := strings.Fields(node.Shell(t, `for pod in "${@:2}"; do
		container=$(crictl ps -q --label "io.kubernetes.pod.namespace=$1" --label "io.kubernetes.pod.name=$pod")
		crictl inspect -o go-template --template '{{.info.pid}}' "$container"
	done`, args...))
	node.Shell(t, `kill -STOP "$@"`, processes...)
	for _, ordinal := range ordinals {
		change(s.Volume(t, ordinal))
	}
	node.Shell(t, `kill -KILL "$@"`, processes...)
}

// lastFile returns the last file on a volume whose path has a suffix. It ignores the old data of restores.
func lastFile(volume, suffix string) (last string, err error) {
	err = filepath.WalkDir(volume, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Name() == OldData {
			return fs.SkipDir
		}
		if strings.HasSuffix(path, suffix) {
			last = path
		}
		return err
	})
	return last, err
}

// LoseMetaPages zeroes the first two pages of the database on a volume.
func LoseMetaPages(volume string) error {
	path, err := lastFile(volume, "/snap/db")
	if err != nil {
		return err
	}
	db, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer db.Close()
	_, err = db.Write(make([]byte, 2*os.Getpagesize()))
	return err
}

// damageLog writes a record that cannot be decoded after the last record of the write-ahead log on a volume.
func damageLog(volume string) error {
	newest, err := lastFile(volume, ".wal")
	if err != nil {
		return err
	}
	log, err := os.OpenFile(newest, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer log.Close()
	// A record begins with eight bytes: its length in the lower seven, and its padding in the highest. The rest of the file is zero.
	end, header := int64(0), make([]byte, 8)
	for {
		if _, err := log.ReadAt(header, end); err != nil {
			return err
		}
		length := int64(binary.LittleEndian.Uint64(header) << 8 >> 8)
		if length == 0 {
			break
		}
		end += 8 + length + int64(header[7]&7)
	}
	_, err = log.WriteAt(append(binary.LittleEndian.AppendUint64(nil, 64), bytes.Repeat([]byte{0xff}, 64)...), end)
	return err
}

// OldData is the directory on a volume in which a restore keeps the old data.
const OldData = ".etcd-restore"

// Scale sets the number of replicas, like a reconciler or a user. It does not wait for the pods.
func (s *Set) Scale(t etcdtest.T, replicas int32) {
	t.Helper()
	scale := &autoscalingv1.Scale{ObjectMeta: metav1.ObjectMeta{Namespace: s.Namespace, Name: Name}, Spec: autoscalingv1.ScaleSpec{Replicas: replicas}}
	eventually(t, func(ctx context.Context) error {
		_, err := s.Kube.AppsV1().StatefulSets(s.Namespace).UpdateScale(ctx, Name, scale, metav1.UpdateOptions{FieldManager: "reconciler"})
		return err
	})
}

// AwaitStopped waits until all pods of the StatefulSet are gone.
func (s *Set) AwaitStopped(t etcdtest.T) {
	t.Helper()
	eventually(t, func(ctx context.Context) error {
		pods, err := s.Kube.CoreV1().Pods(s.Namespace).List(ctx, metav1.ListOptions{LabelSelector: "app=" + Name})
		if err == nil && len(pods.Items) > 0 {
			err = fmt.Errorf("%s has %d pods", s.Target(), len(pods.Items))
		}
		return err
	})
}

// AwaitRemovable waits until every member accepts the removal of another. etcd refuses it while a member has been connected for
// less than five seconds, so a preStop hook would have no effect. It then refuses additions, too, which this function tries.
func (s *Set) AwaitRemovable(t etcdtest.T) {
	t.Helper()
	for ordinal := range Members {
		eventually(t, func(ctx context.Context) error {
			client, err := s.newClient(ordinal)
			if err != nil {
				return err
			}
			defer client.Close()
			list, err := client.MemberList(ctx)
			if err != nil {
				return err
			}
			// The address is in use, so etcd adds nothing.
			if _, err = client.MemberAdd(ctx, list.Members[0].PeerURLs); !errors.Is(err, rpctypes.ErrPeerURLExist) {
				return fmt.Errorf("%s does not accept changes of the members: %w", Pod(ordinal), err)
			}
			return nil
		})
	}
}
