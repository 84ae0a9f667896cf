package reason

import (
	"regexp"
	"slices"
)

// This is the only file that decides by the text of this project's own errors. Older versions wrote no reasons
// into their answers, journals and logs. The patterns are the texts of those versions, so they must not change when
// a message is reworded.

var releasedTexts = map[Code]*regexp.Regexp{
	NoAnswer:         networkFailure,
	APINotReady:      regexp.MustCompile(`API server not ready`),
	APICertificate:   regexp.MustCompile(`certificate of the API server`),
	NotCompacted:     regexp.MustCompile(`revision is not compacted`),
	RevisionNotOld:   regexp.MustCompile(`revision is not one before the restore`),
	NoKubelet:        regexp.MustCompile(`not running|no kubelet`),
	TransferDamaged:  regexp.MustCompile(`the file did not arrive as it was sent`),
	NotControlPlane:  regexp.MustCompile(`not a kubeadm control-plane node`),
	NoManifest:       regexp.MustCompile(`file does not exist`),
	SeveralManifests: regexp.MustCompile(`more than one manifest`),
	RenewOnEtcdHost:  regexp.MustCompile(`^on the host of etcd`),
	RunDamaged:       regexp.MustCompile(`run is damaged`),
	AbortedByPeer:    regexp.MustCompile(`given up by another node`),
	AbortedOnRequest: regexp.MustCompile(`told to give the restore up`),
	StoreURL:         regexp.MustCompile(`not a place for an archive`),
	StoreSetting:     regexp.MustCompile(`settings of the store`),
	StoreDenied:      regexp.MustCompile(`the store refuses`),
	ArchiveKey:       regexp.MustCompile(`the key of the archive`),
	ArchiveForged:    regexp.MustCompile(`not what was archived`),
	OtherCluster:     regexp.MustCompile(`standing by: `),
}

// StoredError is an error in a report, a journal or a log.
type StoredError struct {
	code Code
	text string
}

// Stored returns the error with a stored reason and text. code is "" if an older version has stored it.
func Stored(code Code, text string) StoredError { return StoredError{code, text} }

// Is reports whether the error has one of these reasons. It only reads the text if no reason was stored.
func (s StoredError) Is(codes ...Code) bool {
	if s.code != "" {
		return slices.Contains(codes, s.code)
	}
	return slices.ContainsFunc(codes, func(code Code) bool {
		pattern, known := releasedTexts[code]
		return known && pattern.MatchString(s.text)
	})
}

// WasUnread reports whether an error about a data directory comes from the operating system, and so says nothing
// about the data. It is for the reports of versions that had no field for this.
func WasUnread(text string) bool { return unread.MatchString(text) }

var unread = regexp.MustCompile(`permission denied|input/output error|stale file handle|too many open files|deadline exceeded`)
