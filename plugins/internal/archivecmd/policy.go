package archivecmd

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/backup/retention"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// Policy contains the flags that say what an archive keeps.
type Policy struct {
	Keep, Daily, Weekly, Monthly string

	GiveUp []string // the losses to which the user consents, if the archive has kept more so far

	given [retention.Tiers][]string // all values that each flag was given
}

// giveUpFlag is the name of the flag for Policy.GiveUp.
const giveUpFlag = "give-up"

// forever is the value of a flag for snapshots that are never deleted.
const forever = "forever"

func isForever(text string) bool { return strings.EqualFold(strings.TrimSpace(text), forever) }

// policyFlag is a flag of a Policy.
type policyFlag struct {
	name, usage string
	value       *string
	given       *[]string
}

func (f policyFlag) String() string { return *f.value }
func (policyFlag) Type() string     { return "string" }

func (f policyFlag) Set(text string) error {
	*f.value = text
	*f.given = append(*f.given, text)
	return nil
}

func (p *Policy) flags() []policyFlag {
	return []policyFlag{
		{"keep", "keep everything to restore any point in time of the last `TIME`, such as 12h, 7d or 8w", &p.Keep, &p.given[retention.EveryMoment]},
		{"keep-daily", "also keep one snapshot of each day of the last `TIME`, such as 90d, or " + forever, &p.Daily, &p.given[retention.Daily]},
		{"keep-weekly", "also keep one snapshot of each week of the last `TIME`, such as 26w, or " + forever, &p.Weekly, &p.given[retention.Weekly]},
		{"keep-monthly", "also keep one snapshot of each month of the last `TIME`, such as 2y, or " + forever, &p.Monthly, &p.given[retention.Monthly]},
	}
}

// IsPolicyFlag reports whether AddFlags adds a flag with a name.
func IsPolicyFlag(name string) bool {
	return name == giveUpFlag || slices.ContainsFunc(new(Policy).flags(), func(f policyFlag) bool { return f.name == name })
}

// isSet reports whether the flag was given, even with an empty value.
func (f policyFlag) isSet() bool { return *f.value != "" || len(*f.given) > 0 }

// AddFlags adds the flags to fs.
func (p *Policy) AddFlags(fs *pflag.FlagSet) {
	for _, f := range p.flags() {
		fs.Var(f, f.name, f.usage)
	}
	fs.StringSliceVar(&p.GiveUp, giveUpFlag, nil, "keep less of these `TIERS` than before: "+strings.Join(retention.Losses(), ", "))
}

// IsZero reports whether none of the flags was given.
func (p *Policy) IsZero() bool {
	return !slices.ContainsFunc(p.flags(), policyFlag.isSet) && len(p.GiveUp) == 0
}

// Args returns the --keep flags that were given, as arguments of a command.
func (p *Policy) Args() (args []string) {
	for _, f := range p.flags() {
		if *f.value != "" {
			args = append(args, "--"+f.name+"="+*f.value)
		}
	}
	return args
}

// ParsePolicy returns the policy in the result of Args. It does not validate the values.
func ParsePolicy(args []string) (p Policy, err error) {
	fs := pflag.NewFlagSet("", pflag.ContinueOnError)
	p.AddFlags(fs)
	err = fs.Parse(args)
	return p, err
}

// AddTo returns a command with the flags. Each name gets a prefix.
func (p *Policy) AddTo(c hint.Command, prefix string) hint.Command {
	for _, f := range p.flags() {
		c = c.Flag(prefix+f.name, *f.value)
	}
	return c.List(prefix+giveUpFlag, p.GiveUp)
}

// Validate reports invalid, ambiguous and missing flags. Where a policy is optional, check IsZero first.
func (p *Policy) Validate() error {
	for tier, f := range p.flags() {
		if err := f.validate(tier); err != nil {
			return fmt.Errorf("--%s %w", f.name, err)
		}
	}
	if p.Keep == "" {
		return errors.New("--keep is missing: give the period that you want to be able to restore, such as 7d")
	}

	keeps := p.periods()
	for tier, f := range p.flags() {
		if tier != retention.EveryMoment && f.isSet() && keeps[tier] <= keeps[retention.EveryMoment] {
			return fmt.Errorf("--%s %s keeps nothing, because it is not longer than --keep %s: give a time in days, weeks or years, such as 90d, 26w or 2y", f.name, *f.value, p.Keep)
		}
	}

	for _, loss := range p.GiveUp {
		if !slices.Contains(retention.Losses(), loss) {
			return fmt.Errorf("--%s takes %s, not %q", giveUpFlag, strings.Join(retention.Losses(), ", "), loss)
		}
	}
	return nil
}

// ValidateGiven is Validate for flags that Inherit will complete.
func (p *Policy) ValidateGiven() error {
	complete := *p
	if !p.flags()[retention.EveryMoment].isSet() {
		complete.Keep = "1s"
	}
	return complete.Validate()
}

// Inherit takes the flags that were not given from an installed policy. It omits the tiers that --give-up names, and those
// that --keep now covers.
func (p *Policy) Inherit(installed Policy) {
	theirs := installed.flags()
	for tier, f := range p.flags() {
		switch {
		case f.isSet():
		case tier == retention.EveryMoment:
			*f.value = *theirs[tier].value
		case !slices.Contains(p.GiveUp, retention.Losses()[tier]) && installed.periods()[tier] > p.periods()[retention.EveryMoment]:
			*f.value = *theirs[tier].value
		}
	}
}

// GivesUpTimelines reports whether the run also deletes the ends of earlier timelines.
func (p *Policy) GivesUpTimelines() bool { return slices.Contains(p.GiveUp, retention.LossTimelines) }

// likeMonths matches the durations of Go in which other backup programs read m as months.
var likeMonths = regexp.MustCompile(`(?i)^\s*\+?([\d.]+)m([\d.]+h)?\s*$`)

// validate reports a value that is invalid or ambiguous for a tier. The error continues a sentence that begins with the
// name of the flag.
func (f policyFlag) validate(tier int) error {
	text := *f.value
	forms := "a time such as 90d, 26w, 6mo or 2y, or " + forever
	instead := "give " + forms + ". To keep no such snapshots, omit the flag"
	if tier == retention.EveryMoment {
		forms = "a time such as 12h, 7d, 8w or 6mo"
		instead = "give " + forms + ", or 1s for the least. To keep everything, use no policy"
	}

	age, valid := Age(text)
	minutes := likeMonths.FindStringSubmatch(text)
	switch {
	case !f.isSet():
		return nil
	case len(slices.Compact(slices.Clone(*f.given))) > 1:
		return fmt.Errorf("has several values, %q: give one", *f.given)
	case strings.TrimSpace(text) == "":
		return fmt.Errorf("is empty, perhaps because a variable is not set: %s", instead)
	case tier != retention.EveryMoment && isForever(text):
		return nil
	case valid && age < time.Second:
		return fmt.Errorf("%s could mean nothing or unlimited: %s", text, instead)
	case minutes != nil:
		return fmt.Errorf("%s could mean months or minutes: give %smo for months, or %[2]smin", text, minutes[1])
	case !valid:
		return fmt.Errorf("must be %s, not %q", forms, text)
	}
	return nil
}

// at returns what the flags keep of an archive, counted back from its end or from now, whichever is earlier. The flags
// must be valid.
func (p *Policy) at(ctx context.Context, a *archive.Archive, now time.Time) (archive.Policy, error) {
	policy, err := p.periods().At(ctx, a, now)
	policy.Ended = p.GivesUpTimelines()
	return policy, err
}

// periods returns the meaning of the flags. They must be valid.
func (p *Policy) periods() (r retention.Periods) {
	if p.IsZero() {
		return retention.Everything()
	}
	for tier, f := range p.flags() {
		age, _ := Age(*f.value)
		r[tier] = retention.Seconds(age)
		if isForever(*f.value) {
			r[tier] = retention.Endless
		}
	}
	return r
}

// Redundant describes the valid flags that have no effect.
func (p *Policy) Redundant() (all []string) {
	keeps := p.periods()
	for tier, f := range p.flags() {
		if tier > retention.Daily && f.isSet() && keeps[retention.Daily] > 0 && keeps.FinerKeeps(tier, keeps[tier]) {
			all = append(all, fmt.Sprintf("--%s %s has no effect, because --keep-daily keeps these snapshots, too", f.name, *f.value))
		}
	}
	return all
}
