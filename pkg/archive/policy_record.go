package archive

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// policiesFolder contains a sealed object for each change of the retention policy. Their names are consecutive
// numbers, so their order does not depend on a clock, and only one of two simultaneous changes is stored.
const policiesFolder = "policies/"

// PolicyRecord is a retention policy that an archive has had.
type PolicyRecord struct {
	Number int64 `json:"policy"` // the first record has 1

	// The ages for the fields of Policy, in seconds. 0: no such tier; 2^53-1: forever.
	Keep    int64 `json:"keep"`
	Daily   int64 `json:"daily,omitempty"`
	Weekly  int64 `json:"weekly,omitempty"`
	Monthly int64 `json:"monthly,omitempty"`

	Job     string `json:"job,omitempty"` // ID of the scheduled job with this policy; "": another run
	Damaged bool   `json:"-"`             // the object is not authentic, so only Number is set
}

// policyKind is the part of a record's name before its number.
type policyKind string

const (
	ownPolicy    policyKind = policiesFolder             // the archive has had this policy
	sourcePolicy policyKind = policiesFolder + "source-" // the archive is a copy of one with this policy
)

func (k policyKind) name(number int64) string { return fmt.Sprintf("%s%010d", k, number) }

// policyNumbers returns the numbers of the records of a kind among names, the highest first.
func policyNumbers(names []string, kind policyKind) (numbers []int64) {
	for _, name := range names {
		if n, err := strconv.ParseInt(strings.TrimPrefix(name, string(kind)), 10, 64); err == nil && n > 0 && name == kind.name(n) {
			numbers = append(numbers, n)
		}
	}
	slices.Sort(numbers)
	slices.Reverse(numbers)
	return numbers
}

// Policies returns the recorded policies, the newest first. Without the key of an encrypted archive, it does not check
// their HMACs.
func (a *Archive) Policies(ctx context.Context) iter.Seq2[PolicyRecord, error] {
	return func(yield func(PolicyRecord, error) bool) {
		names, err := listNames(ctx, a.Bucket, policiesFolder)
		if err != nil {
			yield(PolicyRecord{}, err)
			return
		}
		for _, n := range policyNumbers(names, ownPolicy) {
			r, err := a.readPolicy(ctx, ownPolicy, n)
			if !yield(r, err) || err != nil {
				return
			}
		}
	}
}

// readPolicy reads a record. Damage is not an error.
func (a *Archive) readPolicy(ctx context.Context, kind policyKind, number int64) (r PolicyRecord, err error) {
	key := a.Key
	key.ignoresSeals = !key.Encrypts() && errors.Is(a.CheckKey(ctx), ErrKey)

	object, err := a.Bucket.Get(ctx, kind.name(number))
	if err == nil {
		defer object.Close()
		err = key.unseal(bufio.NewReader(object), &r)
	}
	misnamed := err == nil && r.Number != number
	if isDamage(err) || misnamed {
		return PolicyRecord{Number: number, Damaged: true}, nil
	}
	return r, err
}

// RecordPolicy stores a record, whose number must follow that of the newest one. It returns bucket.ErrExists if another
// process has used that number. Call Admit first.
func (a *Archive) RecordPolicy(ctx context.Context, r PolicyRecord) error {
	if err := a.CheckKey(ctx); err != nil {
		return err
	}
	object, err := a.Key.seal(struct {
		Format int `json:"archive"`
		PolicyRecord
	}{formatAlone, r})
	if err != nil {
		return err
	}
	return a.Bucket.Put(ctx, ownPolicy.name(r.Number), bytes.NewReader(object), int64(len(object)))
}

// CheckKey returns ErrKey if the key belongs to another archive, or if an encrypted archive has no key. Any key fits an
// empty archive. Call Admit first.
func (a *Archive) CheckKey(ctx context.Context) error {
	if a.Key.unsure != nil {
		return a.Key.unsure
	}
	if a.Key.Encrypts() && !a.Key.notRecipient {
		return nil
	}

	keyless := &Archive{Bucket: a.Bucket}
	_, err := keyless.readNext(ctx, nil)
	switch {
	case err != nil && !isDamage(err):
		return err
	case err == nil && a.Key.Encrypts():
		return hint.New(fmt.Errorf("%w is the wrong one: this archive is not encrypted", ErrKey),
			"check the URL. If it is right, leave out --archive-key, and unset ETCDCTL_ARCHIVE_KEY")
	case a.Key.Encrypts(): // the key of another archive
		return a.Key.sealError()
	case err != nil && keyless.NeedsKey(ctx):
		return a.Key.sealError()
	}
	return nil
}
