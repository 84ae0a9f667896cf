package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/terminal"
)

// play runs the demo. If picture is not empty, it writes an SVG of the recovery to that file.
func play(t etcdtest.T, picture string) {
	heading("1. Start a kubeadm cluster with one node")
	cluster := lab.Up(t, lab.Options{Systemd: true})
	u := newUser(t, cluster)
	u.run("kubectl create namespace shop")
	u.run("kubectl -n shop create configmap prices --from-literal tea=3")

	heading("2. Save a snapshot")
	u.run("kubectl etcd-restore save snapshot.db")

	heading("3. Delete a namespace, and restore the snapshot")
	u.run("kubectl delete namespace shop")
	u.run("kubectl etcd-restore restore snapshot.db")
	u.run("kubectl -n shop get configmap prices")

	heading("4. Write an object that is in no backup, cut the power, and damage the database")
	u.run("kubectl -n shop create configmap last-order --from-literal tea=1")
	node := cluster.Node(1)
	node.PowerOff(t)
	must(t, eraseMetaPages(node.Disk(cluster.DataDir())))
	node.PowerOn(t)
	awaitCrash(t, node)

	heading("5. Recover without a backup")
	shown := u.run("kubectl etcd-restore recover --ssh cp1")
	shown += u.run("kubectl -n shop get configmap last-order")

	if picture != "" {
		screen := terminal.Render(strings.TrimSpace(shown))
		svg := screen.SVG("kubectl etcd-restore recover repairs a damaged etcd database")
		must(t, os.WriteFile(picture, []byte(svg), 0o644))
	}
	heading("The last write is back. The demo now deletes the cluster.")
}

func heading(text string) { fmt.Printf("\n# %s\n\n", text) }

func must(t etcdtest.T, err error) {
	if err != nil {
		t.Fatalf("%v", err)
	}
}

// eraseMetaPages makes the database unreadable for etcd. A restore has moved it from the data directory original to a
// directory next to it.
func eraseMetaPages(original string) error {
	paths, err := filepath.Glob(original + "-restored-*/member/snap/db")
	if err != nil {
		return err
	}
	if len(paths) != 1 {
		return fmt.Errorf("found %d restored databases next to %s, want 1", len(paths), original)
	}
	db, err := os.ReadFile(paths[0])
	if err != nil {
		return err
	}
	clear(db[:2*os.Getpagesize()])
	return os.WriteFile(paths[0], db, 0o600)
}

// awaitCrash waits until the node has booted, and etcd has failed on its database.
func awaitCrash(t etcdtest.T, node *lab.Node) {
	err := lab.Eventually(t.Context(), 2*time.Minute, func(context.Context) error {
		found := node.Run(t, "sh", "-c", `grep -q 'invalid database' /var/log/pods/kube-system_etcd-*/etcd/*.log`)
		if found.Code != 0 {
			return errors.New("etcd has not reported the damage")
		}
		return nil
	})
	must(t, err)
}
