package main

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
)

// boot starts a healthy etcd with the data of a control plane.
func (s *stage) boot() {
	s.scene("A healthy etcd of three members, with TLS, as a Kubernetes control plane has it")
	for _, m := range s.cluster.Members {
		s.typed("etcd", "--name", m.Name, "--data-dir", m.Name+".etcd", "--listen-client-urls", m.ClientURL, "...")
	}
	s.cluster.Start(s)
	life, err := etcdtest.LoadKubernetes(s.Context(), s.cluster.Client(s), etcdtest.KubernetesOptions{})
	if err != nil {
		s.Fatalf("load: %v", err)
	}
	s.life = life
	for _, m := range s.cluster.MemberList(s) {
		s.oldIDs = append(s.oldIDs, m.ID)
	}
	s.gap()
	s.proved("the API servers have written %d times below /registry; revision %d", life.Writes, life.Revision)
}

// openWatch lists and watches the pods, as an informer does.
func (s *stage) openWatch() *watch {
	w := watchFrom(s.Context(), s.cluster.Client(s), s.life.Revision)
	s.proved("an informer watches /registry/pods/ from revision %d", s.life.Revision)
	return w
}

// save saves a snapshot, and returns the keys that it must contain.
func (s *stage) save() []*mvccpb.KeyValue {
	s.scene("The nightly snapshot")
	for _, variable := range s.environment() {
		s.typed("export", variable)
	}
	s.run("etcdctl-snapshot-x", "save", "snap.db")
	return s.cluster.Keys(s, s.life.Revision)
}

// carryOn writes changes that are not in the snapshot, and returns the highest revision that clients have seen.
func (s *stage) carryOn() int64 {
	s.scene("Life goes on after the snapshot")
	if err := s.life.Churn(s.Context(), 2); err != nil {
		s.Fatalf("%v", err)
	}
	s.proved("clients have seen revision %d by now; the snapshot ends before that", s.life.Revision)
	return s.life.Revision
}

// destroy kills two members and deletes their data, so that the quorum is permanently lost. Then it stops the third one.
func (s *stage) destroy() {
	s.scene("Two of three machines burn down", "Their disks are lost. The third member has no quorum, refuses requests, and is stopped.")
	survivor := s.cluster.Members[2]
	for _, m := range s.cluster.Members[:2] {
		s.typed("kill", "-9", fmt.Sprint(m.PID()), "&&", "rm", "-rf", m.Name+".etcd")
		m.Kill(s)
		if err := os.RemoveAll(m.DataDir); err != nil {
			s.Fatalf("%v", err)
		}
	}
	s.awaitNoLeader(survivor)
	s.typed("kill", fmt.Sprint(survivor.PID()))
	survivor.Stop(s)
}

// awaitNoLeader waits until the survivor has no leader.
func (s *stage) awaitNoLeader(m *etcdtest.Member) {
	const limit = 20 * time.Second
	client := m.Client(s)
	for deadline := time.Now().Add(limit); ; time.Sleep(50 * time.Millisecond) {
		status, err := client.Status(s.Context(), m.ClientURL)
		if err == nil && status.Leader == 0 {
			fmt.Printf("   %s: %s\n", m.Name, strings.Join(status.Errors, ", "))
			return
		}
		if time.Now().After(deadline) {
			s.Fatalf("%s still reports a leader after %s: %v, %v", m.Name, limit, status, err)
		}
	}
}

// restore creates the data directories of all three members, and checks that its inputs stay unchanged.
func (s *stage) restore() {
	s.scene("One command restores all three",
		"It reads the directory of the third member to find the last revision that clients have seen.")
	before := s.fingerprint("snap.db", "m3.etcd")
	s.run("etcdctl-snapshot-x", "restore", "snap.db",
		"--all-members", "--output-dir", "restored",
		"--initial-cluster", s.cluster.InitialCluster(),
		"--seen-data-dir", "m3.etcd")
	s.gap()
	if after := s.fingerprint("snap.db", "m3.etcd"); !maps.Equal(before, after) {
		s.Fatalf("the restore changed its inputs: %x became %x", before, after)
	}
	s.proved("the snapshot and the third member's directory are unchanged")
}

// bootRestored starts the members with the restored directories.
func (s *stage) bootRestored() {
	s.scene("Each member starts on its new directory")
	for _, m := range s.cluster.Members {
		m.DataDir = filepath.Join(s.dir, "restored", m.Name+".etcd")
		s.typed("etcd", "--name", m.Name, "--data-dir", "restored/"+m.Name+".etcd", "--listen-client-urls", m.ClientURL, "...")
	}
	asked := time.Now()
	s.cluster.Start(s)
	s.gap()
	s.proved("all three serve linearizable reads %.1f s later", time.Since(asked).Seconds())
}
