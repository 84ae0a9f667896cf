package etcdclient_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
)

// TestParseEndpoints checks that endpoints are accepted in all forms whose meaning is clear.
func TestParseEndpoints(t *testing.T) {
	t.Parallel()
	const one = "https://10.0.0.1:2379"
	for given, want := range map[string][]string{
		one:                          {one},
		"10.0.0.1:2379":              {"10.0.0.1:2379"},
		" " + one + "/ ":             {one},
		one + "/v3/kv/range?x=y":     {one},
		"'" + one + "'":              {one},
		`"` + one + `"`:              {one},
		"“" + one + "”":              {one},
		"HTTPS://10.0.0.1:2379":      {one},
		"https:/10.0.0.1:2379":       {one},
		"https//10.0.0.1:2379":       {one},
		"https:///10.0.0.1:2379":     {one},
		"https://10.0.0.1":           {one},
		"https://10.0.0.1:":          {one},
		"https://[10.0.0.1]:2379":    {one},
		"https://[10.0.0.1]":         {one},
		"https://root:pw@10.0.0.1/":  {one},
		one + " " + one + "\n" + one: {one},
		one + ", http://[::1]:4001":  {one, "http://[::1]:4001"},
		one + ";b:1":                 {one, "b:1"},
		"http://[::1]":               {"http://[::1]:2379"},
		"http://fd00::1:2379":        {"http://[fd00::1]:2379"},
		"[fe80::1%eth0]:2379":        {"[fe80::1%eth0]:2379"},
		":2379":                      {"127.0.0.1:2379"},
		"[10.0.0.1:2379]":            {"10.0.0.1:2379"},
		"https://[10.0.0.1:2379]/":   {one},
		`["` + one + `", "b:1"]`:     {one, "b:1"},
		"[" + one + " [::1]:4001]":   {one, "[::1]:4001"},
		"[::1]:4001,[::2]":           {"[::1]:4001", "[::2]:2379"},
		"[::1]":                      {"[::1]:2379"},
		"etcd-0.etcd.svc":            {"etcd-0.etcd.svc:2379"},
		"unix:///run/etcd.sock":      {"unix:///run/etcd.sock"},
		" , ":                        nil,
	} {
		got, err := etcdclient.ParseEndpoints([]string{given})
		if diff := cmp.Diff(want, got); diff != "" || err != nil {
			t.Errorf("%q: %v, -want +got\n%s", given, err, diff)
		}
	}
	for _, given := range []string{"tcp://root:secret@10.0.0.1:2379", "https://", "http://root:secret@fd00::1:4001", "https://[::1:2379", "https://[::1]]:2379", "a:b:c", "a:99999"} {
		got, err := etcdclient.ParseEndpoints([]string{given})
		if !errors.Is(err, etcdclient.ErrEndpoint) || hint.Of(err) == "" || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q is taken for %q: %v", given, got, err)
		}
	}
}
