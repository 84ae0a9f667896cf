package reason

import (
	"regexp"
	"slices"
)

// This is the only file that decides by the text of this project's own errors. Older versions wrote no reasons
// into their journals and logs. The patterns are the texts of those versions, so they must not change when
// a message is reworded.

var releasedTexts = map[Code]*regexp.Regexp{
	AbortedByPeer:    regexp.MustCompile(`given up by another node`),
	AbortedOnRequest: regexp.MustCompile(`told to give the restore up`),
	StoreURL:         regexp.MustCompile(`not a place for an archive`),
	StoreSetting:     regexp.MustCompile(`settings of the store`),
	StoreDenied:      regexp.MustCompile(`the store refuses`),
	ArchiveKey:       regexp.MustCompile(`the key of the archive`),
	ArchiveForged:    regexp.MustCompile(`not what was archived`),
	OtherCluster:     regexp.MustCompile(`standing by: `),
}

// refusedProtocol is the error of all versions without a protocol number if a request contains one.
const refusedProtocol = "not a request of a transport: no arguments in its first line"

// StoredError is an error in a journal or a log.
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
