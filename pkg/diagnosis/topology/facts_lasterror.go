package topology

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
)

// Some causes of a crash loop leave no trace in etcd's files, so only its log shows them.
var (
	rejection = regexp.MustCompile(`data inconsistency|permanently removed|must be removed`)
	misfit    = regexp.MustCompile(`failed to recover v3 backend|does not match with snapshot|state.commit \d+ is out of range|wal: (snapshot|file) not found`)
	lostLog   = regexp.MustCompile(`tocommit\(\d+\) is out of range`)

	bindFailure = regexp.MustCompile(`address already in use`)
	pullFailure = regexp.MustCompile(`ErrImage|ImagePullBackOff|InvalidImageName`) // in the kubelet's log

	// aboutData only keeps a restore or a rejoin in the advice as the last resort, so it may match too much.
	aboutData = regexp.MustCompile(`(?i)panic|fatal error|SIGBUS|SIGSEGV|corrupt|bolt|mvcc|\bwal\b|\bsnap|\braft\b|backend|schema|unmarshal|bootstrap|mismatch|member/`)
)

// lastError returns the error with which etcd has ended, whatever runs it, or "".
func (r *Report) lastError() string { return cmp.Or(r.crashes(), r.Etcd.Ended) }

// rejected reports whether etcd cannot start with data that can be read: the other members do not accept it, or its files are
// from different times.
func (r *Report) rejected() bool {
	if log := r.Data.Log; r.solitary() && r.justRestored() && log != nil && log.LastTerm == 1 {
		return false // etcd has not run with this data, so the error is about its earlier data
	}
	return rejection.MatchString(r.lastError()) || misfit.MatchString(r.lastError())
}

// wentBack reports whether the member lacks entries that it has acknowledged to the leader, as with an old copy of its disk.
func (r *Report) wentBack() bool { return lostLog.MatchString(r.lastError()) }

// lostAddress returns an address in etcd's flags that the machine no longer has, or "".
func (r *Report) lostAddress() string {
	why := r.lastError()
	if !strings.Contains(why, "cannot assign requested address") {
		return ""
	}
	for _, u := range slices.Concat(r.Etcd.ListenPeerURLs, r.Etcd.ListenClientURLs) {
		_, address, _ := strings.Cut(u, "://")
		if address != "" && strings.Contains(why, " "+address) {
			return notation.HostOf(u)
		}
	}
	return ""
}
