package disk

import (
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"
)

func write(t *testing.T, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "table")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func TestParseFstab(t *testing.T) {
	t.Parallel()
	got, err := parseFstab(write(t, "# a comment\n\nalone\nLABEL=a\\040b /var/lib/my\\040etcd/ ext4 noauto,rw 0 2\n/dev/sdb /short\n"))
	want := []FstabEntry{{"LABEL=a b", "/var/lib/my etcd", "ext4", []string{"noauto", "rw"}}, {Source: "/dev/sdb", Path: "/short"}}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
}

func TestParseMountinfo(t *testing.T) {
	t.Parallel()
	got, err := ParseMountinfo(write(t, `1 0 8:1 / /a\040b\011c\012d\043e#f rw - ext4 /dev/sda rw`+"\n"+`2 1 8:1 /x /\134040 rw`+"\n3 1 8:1\n"))
	if want := []string{"/a b\tc\nd#e#f", `/\040`}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
}
