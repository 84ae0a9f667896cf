package clusterrestore_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderebuild"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderejoin"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

type anyPlan interface{ Encode() ([]byte, error) }

// FuzzPlan gives any text to the decoders of all four kinds of plans. At most one of them accepts it, and the ID of
// that plan is safe in a path (I10). Most changes of bytes break the JSON, so the fuzzer can also replace a value.
func FuzzPlan(f *testing.F) {
	add := func(text []byte, err error) {
		var compact bytes.Buffer
		kit.Must(f, err, json.Compact(&compact, text))
		f.Add(compact.Bytes(), uint16(0), []byte{})
		for i, value := range []string{"null", "../x", "-1", "[]", "{}"} {
			f.Add(compact.Bytes(), uint16(3+i), []byte(value))
		}
	}
	const released = "../../../test/compat/testdata/downgrades/"
	add(os.ReadFile(released + "plan.json"))
	add(os.ReadFile(released + "complete/20261226T023730Z-vzhn2s/plan.json"))
	withoutReport := testPlan(f)
	withoutReport.Checks = map[string]*preflight.Report{"cp1": nil}
	add(withoutReport.Encode())
	urls := []string{"https://127.0.0.1:2380"}
	add((&noderejoin.Plan{
		APIVersion: noderejoin.APIVersion, Kind: noderejoin.Kind, ID: testID,
		ClusterID: "1", Endpoints: urls, PeerURLs: urls, Node: part("cp1"),
	}).Encode())
	add((&noderebuild.Plan{
		APIVersion: noderebuild.APIVersion, Kind: noderebuild.Kind, ID: testID,
		DataDir: "/var/lib/etcd", Files: make([]noderebuild.File, 1),
	}).Encode())

	f.Fuzz(func(t *testing.T, text []byte, field uint16, value []byte) {
		text = replaceValue(t, text, int(field), value)
		var ids []string
		if p, ok := decodePlan(t, text, clusterrestore.Decode, clusterrestore.ErrPlan); ok {
			ids = append(ids, p.ID())
			for name, report := range p.Checks {
				if report == nil {
					t.Errorf("the checks of %q are nil", name)
				}
			}
		}
		if p, ok := decodePlan(t, text, noderestore.Decode, noderestore.ErrPlan); ok {
			ids = append(ids, p.Decision.ID)
		}
		if p, ok := decodePlan(t, text, noderejoin.Decode, noderejoin.ErrPlan); ok {
			ids = append(ids, p.ID)
		}
		if p, ok := decodePlan(t, text, noderebuild.Decode, noderebuild.ErrPlan); ok {
			ids = append(ids, p.ID)
		}
		if len(ids) > 1 || len(ids) == 1 && (!filepath.IsLocal(ids[0]) || filepath.Base(ids[0]) != ids[0]) {
			t.Errorf("accepted with the IDs %q", ids)
		}
	})
}

// replaceValue replaces the value of the nth field in a text, unless value is empty. It quotes a value that is not JSON.
func replaceValue(t *testing.T, text []byte, n int, value []byte) []byte {
	t.Helper()
	parts := bytes.SplitAfterN(text, []byte(`":`), n+2)
	rest := parts[len(parts)-1]
	old := json.NewDecoder(bytes.NewReader(rest))
	if len(value) == 0 || old.Decode(new(json.RawMessage)) != nil {
		return text
	}
	if !json.Valid(value) {
		var err error
		value, err = json.Marshal(string(value))
		kit.Must(t, err)
	}
	return slices.Concat(text[:len(text)-len(rest)], value, rest[old.InputOffset():])
}

// decodePlan returns the plan in a text, and whether there is one. It checks that the plan stays the same if it is
// stored and read, and that it is refused with an unknown field or with more data.
func decodePlan[P anyPlan](t *testing.T, text []byte, decode func([]byte) (P, error), refusal error) (P, bool) {
	t.Helper()
	p, err := decode(text)
	if errors.Is(err, refusal) {
		return p, false
	}
	kit.Must(t, err)
	unknown := bytes.Replace(text, []byte("{"), []byte(`{"command":"x",`), 1)
	for _, changed := range [][]byte{unknown, slices.Concat(text, []byte("{}"))} {
		if _, err := decode(changed); !errors.Is(err, refusal) {
			t.Errorf("%s: %v", changed, err)
		}
	}
	first, err := p.Encode()
	if err != nil { // Go reads some time zones that it does not write
		return p, true
	}
	again, err := decode(first)
	kit.Must(t, err)
	if second, err := again.Encode(); !bytes.Equal(first, second) {
		t.Errorf("stored %s, and then %s: %v", first, second, err)
	}
	return p, true
}
