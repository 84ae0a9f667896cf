package noderestore

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// A plan is the same after encoding and decoding.
func TestEncodeDecode(t *testing.T) {
	t.Parallel()
	for _, mode := range []noderun.Mode{noderun.ModeManifest, noderun.ModeSwap} {
		plan := newWorld(t, "kubeadm-1.37.yaml", single).plan(t, mode)
		text, err := plan.Encode()
		kit.Must(t, err)
		got, err := Decode(text)
		kit.Must(t, err)
		if diff := cmp.Diff(plan, got); diff != "" {
			t.Error(diff)
		}
		if !IsPlan(text) || !IsPlan([]byte("apiVersion: x")) || IsPlan([]byte("\x00\x00\x00\x00")) || IsPlan(nil) {
			t.Error("IsPlan cannot distinguish plans from other files")
		}
	}
}

func TestDecodeRefuses(t *testing.T) {
	t.Parallel()
	plan := newWorld(t, "kubeadm-1.37.yaml", single).plan(t, noderun.ModeManifest)
	text, err := plan.Encode()
	kit.Must(t, err)
	for name, tc := range map[string][2]string{
		"unknown field":             {`"kind"`, `"later": 1, "kind"`},
		"unknown field of the node": {`"member"`, `"commands": ["rm"], "member"`},
		"another kind":              {Kind, "ClusterPlan"},
		"another version":           {APIVersion, "etcd-restore/v2"},
		"another token":             {plan.Decision.Token, plan.Decision.Token + "0"},
		"another URL":               {"198.51.100.11:2380", "198.51.100.12:2380"},
		"another cluster":           {plan.Decision.ClusterID, "1" + plan.Decision.ClusterID},
		"an ID that is a path":      {`"id": "` + plan.Decision.ID, `"id": "../../` + plan.Decision.ID},
		"no ID":                     {`"id": "` + plan.Decision.ID, `"id": "`},
		"an unknown mode":           {`"mode": "manifest"`, `"mode": "move"`},
		"no members":                {plan.Decision.InitialCluster, ""},
		"a wrong type":              {`"restoredRevision": `, `"restoredRevision": "x", "x": `},
		"more text after the end":   {"}\n", "}\n{}\n"},
		"cut off":                   {"}\n", ""},
		"nothing":                   {string(text), ""},
		"not JSON":                  {string(text), "apiVersion: x"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			changed := string(text)
			if strings.HasPrefix(tc[0], "}") {
				changed = strings.TrimSuffix(changed, tc[0]) + tc[1]
			} else {
				changed = strings.Replace(changed, tc[0], tc[1], 1)
			}
			if changed == string(text) {
				t.Fatal("nothing was changed")
			}
			if _, err := Decode([]byte(changed)); !errors.Is(err, ErrPlan) {
				t.Errorf("got %v", err)
			}
		})
	}
}

// Two decisions have the same digest if and only if they restore the same data. The path of the snapshot
// does not matter.
func TestDigest(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "kubeadm-1.37.yaml", three)
	request := w.request(noderun.ModeManifest)
	request.Members = strings.Split(three, ",")[1:2]
	request.Destroyed = []string{"cp3"}
	plan, err := Make(t.Context(), w.facts, request)
	kit.Must(t, err)
	want, err := plan.Decision.Digest()
	kit.Must(t, err)

	text, err := json.Marshal(plan.Decision)
	kit.Must(t, err)
	var tree map[string]any
	kit.Must(t, json.Unmarshal(text, &tree))
	var same []string
	for path, change := range leaves(tree, "") {
		restore := change()
		text, err := json.Marshal(tree)
		kit.Must(t, err)
		var d Decision
		kit.Must(t, json.Unmarshal(text, &d))
		got, err := d.Digest()
		kit.Must(t, err)
		if got == want {
			same = append(same, path)
		}
		restore()
	}
	slices.Sort(same)
	if diff := cmp.Diff([]string{".snapshot.fileTime", ".snapshot.path", ".snapshot.undated"}, same); diff != "" {
		t.Errorf("fields without effect on the digest: %s", diff)
	}
	if again, err := plan.Decision.Digest(); again != want || err != nil {
		t.Errorf("the digest changed although the decision did not: %v", err)
	}
}

// leaves returns the values in a JSON tree. Each has a function that changes the value and returns a
// function that restores it.
func leaves(tree map[string]any, path string) map[string]func() func() {
	all := map[string]func() func(){}
	for key, value := range tree {
		name := path + "." + key
		set := func(other any) func() func() {
			return func() func() { tree[key] = other; return func() { tree[key] = value } }
		}
		switch v := value.(type) {
		case map[string]any:
			maps.Copy(all, leaves(v, name))
		case []any:
			all[name] = set(v[:len(v)-1])
		case string:
			all[name] = set(v + "1")
			if strings.HasSuffix(v, "Z") { // a time
				all[name] = set("2020-01-01T00:00:00Z")
			}
		case float64:
			all[name] = set(v + 1)
		case bool:
			all[name] = set(!v)
		default:
			panic(fmt.Sprintf("%s: %T", name, value))
		}
	}
	return all
}
