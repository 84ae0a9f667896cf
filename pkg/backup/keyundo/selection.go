package keyundo

import (
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
)

// Selection is one key, or all keys that begin with it.
type Selection struct {
	Key    string
	Prefix bool
}

func (s Selection) has(key []byte) bool {
	if s.Prefix {
		return len(key) >= len(s.Key) && string(key[:len(s.Key)]) == s.Key
	}
	return string(key) == s.Key
}

func (s Selection) span() etcdclient.Span {
	if s.Prefix {
		return etcdclient.Below(s.Key)
	}
	return etcdclient.Span{From: s.Key}
}

// omits reports whether a key with this lease is not restored. It may be a lock, so the user has to select it alone.
func (s Selection) omits(lease int64) bool { return s.Prefix && lease != 0 }

// directory returns the key up to its last slash.
func directory(key string) string { return key[:strings.LastIndexByte(key, '/')+1] }

// commonPrefix returns the longest prefix of both keys.
func commonPrefix(a, b string) string {
	for !strings.HasPrefix(b, a) {
		a = a[:min(len(a)-1, len(b))]
	}
	return a
}
