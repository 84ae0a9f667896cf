package bounded

import "fmt"

// Limit is the largest accepted size in bytes.
type Limit int64

// Each limit has a row in docs/limits.md.
const (
	ArchiveKey       Limit = 64 << 10 // enough for hundreds of key holders
	Credential       Limit = 1 << 20  // a token, a password, or the key for SSE-C
	EncryptionConfig Limit = 1 << 20
	Manifest         Limit = 10 << 20 // of a static pod; the kubelet has the same limit
	File             Limit = 16 << 20 // any small file without a limit of its own
	Kubeconfig       Limit = 64 << 20
	Journal          Limit = 64 << 20
	PKI              Limit = 64 << 20 // the certificates and settings of all nodes, as a tar archive
	NodeMessage      Limit = 16 << 20 // a request to a node, or its answer
	Answer           Limit = 32 << 20 // of a store or its login service, except an object; of an API server, except a list
	List             Limit = 1 << 30  // from an API server; a page can have hundreds of objects of 1.5 MiB
)

// String returns the limit with a unit, such as "16 MiB".
func (l Limit) String() string {
	switch {
	case l >= 1<<30:
		return fmt.Sprintf("%d GiB", l>>30)
	case l >= 1<<20:
		return fmt.Sprintf("%d MiB", l>>20)
	}
	return fmt.Sprintf("%d KiB", l>>10)
}
