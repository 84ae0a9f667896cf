package nodebackup

import (
	"bytes"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/staticpod"
)

var (
	// logFlag matches flags that name log files, which the program writes.
	logFlag = regexp.MustCompile(`--?[a-z-]*log[a-z-]*[= ]\S+`)
	// pathInFlag matches a path in a flag, but not in a URL: --tls-sni-cert-key=/a.crt,/a.key:example.org has two.
	pathInFlag = regexp.MustCompile(`[ =,:](/[^/ =,:][^ =,:]*)`)
)

// readBy adds the files of the node that the containers of a pod read. server is true for the API server:
// helper pods also mount the directories that it mounts.
func (f *Files) readBy(m *staticpod.Manifest, server bool) error {
	for _, c := range slices.Concat(m.Pod.InitContainers, m.Pod.Containers) {
		r := reader{f, m, &c, server}
		words := logFlag.ReplaceAllString(" "+strings.Join(slices.Concat(c.Command, c.Args), " "), "")
		for _, match := range pathInFlag.FindAllStringSubmatch(words, -1) {
			if err := r.read(match[1]); err != nil {
				return err
			}
		}
		for _, mount := range c.Mounts { // a volume can be a file
			if err := r.read(mount.Path); err != nil {
				return err
			}
		}
	}
	return nil
}

// reader adds the files that one container reads.
type reader struct {
	*Files
	pod    *staticpod.Manifest
	c      *staticpod.Container
	server bool
}

// read adds the file at a path in the container, and the files that are named in it.
func (r reader) read(name string) error {
	host, err := r.pod.HostPath(r.c, name)
	if err != nil {
		return nil //nolint:nilerr // the file is in the image, or this is not a path
	}
	if _, twice := r.taken[host]; twice || remade.MatchString(host) {
		return nil
	}
	data, err := r.take(host, r.c.Name, !r.isMounted(host))
	if err != nil || bytes.HasPrefix(data, []byte("-----BEGIN")) {
		return err
	}
	for _, word := range strings.FieldsFunc(string(data), func(r rune) bool { return strings.ContainsRune(" \t\r\n\"',=[]{}", r) }) {
		if !strings.ContainsAny(word, "./") {
			continue
		}
		if !path.IsAbs(word) {
			word = path.Join(path.Dir(name), word)
		}
		if below, err := r.pod.HostPath(r.c, word); err != nil || !exists(r.node.Path(below)) {
			continue
		}
		if err := r.read(word); err != nil {
			return err
		}
	}
	return nil
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// public matches directories with public CA certificates, which helper pods do not mount.
var public = regexp.MustCompile(`^/(etc/(ssl|pki|ca-certificates)|usr/(local/)?share/ca-certificates)/`)

// isMounted reports whether a helper pod can read the file as well.
func (r reader) isMounted(host string) bool {
	return strings.HasPrefix(host, "/etc/kubernetes/") || r.server && !public.MatchString(host)
}
