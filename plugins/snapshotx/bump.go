package snapshotx

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/restore"
	"github.com/etcd-restore/etcd-restore/pkg/storage/revision"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// BumpValue is the value of --bump-revision: a number, auto or short.
type BumpValue struct {
	Auto  bool
	Short bool
	By    uint64
}

// addFlags adds --bump-revision, and --mark-compacted, which sets mark.
func (b *BumpValue) addFlags(fs *pflag.FlagSet, mark *bool) {
	fs.Var(b, "bump-revision", "raise the revision by `N`, or as far as necessary: auto for Kubernetes, short (at most 14 digits) for other data")
	fs.BoolVar(mark, "mark-compacted", false, "end all watches from the old cluster with \"compacted\"")
}

// validate reports a conflict with the value mark of --mark-compacted. given reports whether the user gave that
// flag.
func (b *BumpValue) validate(mark, given bool) error {
	chosen := chooses(b.bump().Mode)
	switch {
	case chosen && given && !mark:
		return fmt.Errorf("--bump-revision=%s needs --mark-compacted: without it, watches would wait forever", b)
	case !chosen && mark != (b.By > 0):
		return errors.New("--bump-revision and --mark-compacted must be used together: use both, or --bump-revision=auto for Kubernetes, or --bump-revision=short for other data")
	}
	return nil
}

// bump returns the value for pkg/restore.
func (b *BumpValue) bump() restore.Bump {
	switch {
	case b.Auto:
		return restore.Bump{Mode: restore.BumpAuto}
	case b.Short:
		return restore.Bump{Mode: restore.BumpShort}
	}
	return restore.Bump{Mode: restore.BumpBy, By: b.By}
}

// String implements pflag.Value.
func (b *BumpValue) String() string {
	switch {
	case b.Auto:
		return "auto"
	case b.Short:
		return "short"
	}
	return strconv.FormatUint(b.By, 10)
}

// Type implements pflag.Value.
func (b *BumpValue) Type() string { return "N|auto" }

// Set implements pflag.Value.
func (b *BumpValue) Set(s string) error {
	if s == "auto" || s == "short" {
		*b = BumpValue{Auto: s == "auto", Short: s == "short"}
		return nil
	}
	n, err := strconv.ParseUint(s, 10, 64)
	if err != nil {
		return errors.New("must be auto, short or a number from 0 to 2^64-1")
	}
	*b = BumpValue{By: n}
	return nil
}

// chooses reports whether the program chooses the bump in this mode.
func chooses(mode restore.BumpMode) bool { return mode != restore.BumpBy }

// bumpFlag returns the flag that a suggested command needs for this kind of data.
func bumpFlag(kubernetes bool) string {
	if kubernetes {
		return "--bump-revision=auto"
	}
	return "--bump-revision=short"
}

// digitsWarning returns a warning if a revision that the program has chosen is too long for some clients of this data,
// or may be lower than one from an earlier restore. Otherwise it returns "".
func digitsWarning(mode restore.BumpMode, kubernetes bool, p revision.Proof) string {
	shortByData := mode == restore.BumpByData && !kubernetes
	short := mode == restore.BumpShort || shortByData
	long := p.First >= revision.ShortEnd

	switch {
	case !chooses(mode):
		return ""
	case long && !kubernetes && p.Highest < revision.ShortEnd:
		instead := "use --bump-revision=short instead"
		if short {
			instead = "check the clock and the known revisions"
		}
		return fmt.Sprintf("the new revision has %d digits, but Lua clients, such as APISIX, only work with 14, and a revision can never be lowered again. "+
			"If this etcd has such clients, do not start it with this revision: %s", len(strconv.FormatInt(p.First, 10)), instead)
	case long && short:
		return "the old cluster already had a revision of more than 14 digits, so the new one has that many, too: a revision can never be lowered"
	case !short:
		return ""
	case p.AheadOfShort(time.Now()):
		return "the new revision is ahead of the clock of --bump-revision=short. If you restore this cluster again, give its last revision: --seen-revision N"
	case len(p.Missing) > 0:
		return "the new revision is kept at 14 digits or fewer, for Lua clients. If this cluster ever had a revision of 16 digits, " +
			"that is too low: restore it with --seen-revision N or with --bump-revision=auto instead"
	}
	return ""
}

// digitsNeedDecision reports whether the user must see the text of digitsWarning. That is only necessary if the data
// or the known revisions contradict the mode.
func digitsNeedDecision(mode restore.BumpMode, s restore.Snapshot, p revision.Proof) bool {
	switch mode {
	case restore.BumpAuto:
		return s.APISIX
	case restore.BumpShort: // by default, an earlier restore has given Kubernetes data 16 digits
		return s.Kubernetes || p.First >= revision.ShortEnd || p.AheadOfShort(time.Now())
	default:
		return p.First >= revision.ShortEnd || p.AheadOfShort(time.Now())
	}
}

// printWarning prints a warning, wrapped at 80 columns, unless it is "".
func printWarning(streams Streams, text string) {
	if text != "" {
		fmt.Fprintln(streams.ErrOut, strings.Join(output.Wrap("warning: "+text, 78), "\n  "))
	}
}
