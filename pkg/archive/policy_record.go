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

func policyName(number int64) string { return fmt.Sprintf("%s%010d", policiesFolder, number) }

// Policies returns the recorded policies, the newest first. Without the key of an encrypted archive, it does not check
// their HMACs.
func (a *Archive) Policies(ctx context.Context) iter.Seq2[PolicyRecord, error] {
	return func(yield func(PolicyRecord, error) bool) {
		var numbers []int64
		for e, err := range a.Bucket.List(ctx, policiesFolder, "") {
			if err != nil {
				yield(PolicyRecord{}, err)
				return
			}
			if n, err := strconv.ParseInt(strings.TrimPrefix(e.Name, policiesFolder), 10, 64); err == nil && n > 0 && e.Name == policyName(n) {
				numbers = append(numbers, n)
			}
		}
		slices.Sort(numbers)

		key := a.Key
		key.ignoresSeals = len(numbers) > 0 && !key.Encrypts() && errors.Is(a.CheckKey(ctx), ErrKey)

		for _, n := range slices.Backward(numbers) {
			r, err := a.readPolicy(ctx, key, n)
			misnamed := err == nil && r.Number != n
			if isDamage(err) || misnamed {
				r = PolicyRecord{Number: n, Damaged: true}
				err = nil
			}
			if !yield(r, err) || err != nil {
				return
			}
		}
	}
}

func (a *Archive) readPolicy(ctx context.Context, key Key, number int64) (r PolicyRecord, err error) {
	object, err := a.Bucket.Get(ctx, policyName(number))
	if err != nil {
		return r, err
	}
	defer object.Close()
	err = key.unseal(bufio.NewReader(object), &r)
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
	return a.Bucket.Put(ctx, policyName(r.Number), bytes.NewReader(object), int64(len(object)))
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
