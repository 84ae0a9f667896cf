package node

import (
	"strings"
	"testing"
)

func TestFormerName(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ user, host, command, want string }{
		{"system:node:cp1", "new", "kubelet", "cp1"},
		{"system:node:cp1", "new", "kubelet --cloud-provider=external", "cp1"},
		{"system:node:cp1", "CP1", "kubelet", ""},
		{"system:node:cp1", "new", "kubelet --hostname-override cp1", ""},
		{"system:node:cp1", "new", "kubelet --cloud-provider=aws", ""},
		{"system:node:cp1", "new", "", ""},
		{"system:node:-F", "new", "kubelet", ""},
		{"admin", "new", "kubelet", ""},
	} {
		if got := formerName(tc.user, tc.host, strings.Fields(tc.command)); got != tc.want {
			t.Errorf("%+v: %q", tc, got)
		}
	}
}
