package archiveinput

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
)

// Policy contains the flags that say what an archive keeps.
type Policy struct{ Keep, Daily, Weekly, Monthly string }

// forever is the value of a flag for snapshots that are never deleted.
const forever = "forever"

// policyFlag is a flag of a Policy.
type policyFlag struct {
	name, usage string
	value       *string
}

func (p *Policy) flags() []policyFlag {
	return []policyFlag{
		{"keep", "keep everything to restore any point in time of the last `TIME`, such as 12h, 7d or 8w", &p.Keep},
		{"keep-daily", "also keep one snapshot of each day of the last `TIME`, such as 90d, or " + forever, &p.Daily},
		{"keep-weekly", "also keep one snapshot of each week of the last `TIME`, such as 26w, or " + forever, &p.Weekly},
		{"keep-monthly", "also keep one snapshot of each month of the last `TIME`, such as 2y, or " + forever, &p.Monthly},
	}
}

// AddFlags adds the flags to fs.
func (p *Policy) AddFlags(fs *pflag.FlagSet) {
	for _, f := range p.flags() {
		fs.StringVar(f.value, f.name, "", f.usage)
	}
}

// IsZero reports whether none of the flags was given.
func (p *Policy) IsZero() bool { return *p == Policy{} }

// Args returns the flags that were given, as arguments of a command.
func (p *Policy) Args() (args []string) {
	for _, f := range p.flags() {
		if *f.value != "" {
			args = append(args, "--"+f.name+"="+*f.value)
		}
	}
	return args
}

// Validate reports invalid and missing flags. Where a policy is optional, check IsZero first.
func (p *Policy) Validate() error {
	for _, f := range p.flags() {
		if n, err := strconv.Atoi(strings.TrimSuffix(*f.value, "m")); err == nil && n > 0 && strings.HasSuffix(*f.value, "m") {
			return fmt.Errorf("--%s %s could mean months or minutes: give %dd or %ds", f.name, *f.value, 31*n, 60*n)
		}
	}
	return p.validateTimes()
}

func (p *Policy) validateTimes() error {
	if p.Keep == "" {
		return errors.New("--keep is missing: give the period that you want to be able to restore, such as 7d")
	}
	keep, ok := Age(p.Keep)
	if !ok {
		return fmt.Errorf("--keep must be a time such as 12h, 7d or 8w, not %q", p.Keep)
	}
	for _, f := range p.flags()[1:] {
		switch age, ok := Age(*f.value); {
		case *f.value == "", *f.value == forever:
		case !ok:
			return fmt.Errorf("--%s must be a time such as 90d, 26w or 2y, or %s, not %q", f.name, forever, *f.value)
		case age <= keep:
			return fmt.Errorf("--%s %s keeps nothing, because it is not longer than --keep %s: give a time in days, weeks or years, such as 90d, 26w or 2y", f.name, *f.value, p.Keep)
		}
	}
	return nil
}

// at returns what the flags keep at a time. They must be valid.
func (p *Policy) at(now time.Time) archive.Policy {
	since := func(text string) time.Time {
		age, ok := Age(text)
		switch {
		case text == forever:
			return time.Unix(0, 0)
		case !ok:
			return time.Time{}
		}
		return now.Add(-age)
	}
	return archive.Policy{Since: since(p.Keep), Daily: since(p.Daily), Weekly: since(p.Weekly), Monthly: since(p.Monthly)}
}
