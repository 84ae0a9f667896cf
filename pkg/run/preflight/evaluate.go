package preflight

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// All is the name that ignores all checks that can be ignored.
const All = "all"

// Report contains the results of all checks, in the order of the checks.
type Report struct {
	Results []Result `json:"results"`
}

// Result is a finding of a check, or shows that the check found nothing.
type Result struct {
	Check    string   `json:"check"`
	Severity Severity `json:"severity"`
	What     string   `json:"what,omitempty"`
	Hint     string   `json:"hint,omitempty"`
	Ignored  bool     `json:"ignored,omitempty"` // the finding is an error that the user ignores

	NoOldData bool `json:"noOldData,omitempty"` // the warning only says that the node's old data is missing or unreadable

	err       error
	ignorable bool
	late      bool // see Check
}

// Evaluate runs all checks. Errors of the checks in ignore become warnings. If other errors are left,
// it returns the report and an error that lists them.
func Evaluate(ctx context.Context, checks []Check, ignore []string) (*Report, error) {
	ignored, err := resolve(checks, ignore)
	if err != nil {
		return nil, err
	}

	r := &Report{Results: []Result{}}
	for _, c := range checks {
		if c.Run == nil {
			continue
		}

		findings := c.Run(ctx)
		if err := ctx.Err(); err != nil { // the findings may be incomplete
			return r, err
		}

		if len(findings) == 0 {
			r.Results = append(r.Results, Result{Check: c.Name, Severity: OK})
		}
		for _, f := range findings {
			r.Results = append(r.Results, c.result(f, ignored[c.Name], hint.TargetOf(ctx)))
		}
	}
	return r, r.failure()
}

func (c Check) result(f Finding, ignored bool, hints hint.Target) Result {
	r := Result{Check: c.Name, Severity: f.Severity, What: f.Err.Error(), Hint: hints.Hint(f.Err), err: f.Err, ignorable: !c.Vital, late: c.late}
	r.NoOldData = errors.As(f.Err, new(noOldDataError))
	if errors.As(f.Err, new(rollbackError)) {
		r.ignorable = false
		r.What += "; this cannot be ignored, because a rollback could fail, too"
	}
	mayFailLater := errors.As(f.Err, new(versionPostponedError))
	if (r.Severity == Error || mayFailLater) && ignored && r.ignorable {
		r.Severity = Warning
		r.Ignored = true
	}
	return r
}

// resolve returns the checks with these names. Upper and lower case do not matter, as in kubeadm.
func resolve(checks []Check, ignore []string) (map[string]bool, error) {
	ignored := map[string]bool{}
	for _, name := range ignore {
		if strings.EqualFold(name, All) {
			for _, c := range checks {
				ignored[c.Name] = !c.Vital
			}
			continue
		}

		i := slices.IndexFunc(checks, func(c Check) bool { return strings.EqualFold(c.Name, name) })
		switch {
		case i < 0:
			return nil, hint.New(fmt.Errorf("%w: there is no check %q", ErrIgnore, name), "valid names are %s, or %s", strings.Join(ignorable(checks), ", "), All)
		case checks[i].Vital:
			return nil, hint.New(fmt.Errorf("%w: %s cannot be ignored", ErrIgnore, checks[i].Name), "fix the reported problem, because a restore without this check could cause damage")
		}
		ignored[checks[i].Name] = true
	}
	return ignored, nil
}

func ignorable(checks []Check) (names []string) {
	for _, c := range checks {
		if !c.Vital {
			names = append(names, c.Name)
		}
	}
	return names
}

// failure returns an error that lists all errors, or nil.
func (r *Report) failure() error {
	var f failure
	for _, result := range r.Results {
		if result.Severity == Error {
			f = append(f, result)
		}
	}
	if len(f) == 0 {
		return nil
	}
	return f
}

// failure contains the results that are errors.
type failure []Result

// Error returns one line for each error, and its hint below.
func (f failure) Error() string {
	late := f[0].late
	var b strings.Builder
	if late {
		fmt.Fprintf(&b, "%v:", ErrPreflight)
	} else {
		fmt.Fprintf(&b, "%v, and nothing was changed:", ErrPreflight)
	}

	for _, r := range f {
		fmt.Fprintf(&b, "\n  %s: %s", r.Check, strings.ReplaceAll(r.What, "\n", "\n    "))
		if r.Hint != "" {
			fmt.Fprintf(&b, "\n    hint: %s", r.Hint)
		}
	}

	if late { // the journal only passes on the text
		fmt.Fprintf(&b, "\n  hint: %s", f.Hint())
	}
	return b.String()
}

// Hint returns how to continue, including the flag that ignores the errors, if that is possible.
func (f failure) Hint() string {
	var names []string
	for _, r := range f {
		if !r.ignorable {
			return "fix these errors and run it again"
		}
		if !slices.Contains(names, r.Check) {
			names = append(names, r.Check)
		}
	}
	return "fix these errors and run it again; to ignore them at your own risk, add --ignore-preflight-errors=" + strings.Join(names, ",")
}

// Unwrap returns all errors, so that errors.Is finds a corrupt snapshot, for example.
func (f failure) Unwrap() []error {
	errs := []error{ErrPreflight}
	for _, r := range f {
		errs = append(errs, r.err)
	}
	return errs
}

// Check examines one subject.
type Check struct {
	Name  string
	Vital bool // it cannot be ignored

	// Run returns all findings, or nothing if there is no problem. If Run is nil, the check does not apply to this node.
	Run func(context.Context) []Finding

	late bool // it runs in a step of the restore, after the control plane was disabled
}

// Severity is the severity of a finding.
type Severity string

// The severities.
const (
	OK      Severity = "ok"
	Skipped Severity = "skipped" // the check could not run, and another check reports why
	Warning Severity = "warning"
	Error   Severity = "error" // the restore does not begin
)

// Finding is an error that a check has found, with its hint.
type Finding struct {
	Severity Severity
	Err      error
}

// bad returns errors as findings, without those that are nil.
func bad(errs ...error) (f []Finding) {
	for _, err := range errs {
		if err != nil {
			f = append(f, Finding{Error, err})
		}
	}
	return f
}

// warn returns errors as warnings, without those that are nil.
func warn(errs ...error) (f []Finding) {
	for _, err := range errs {
		if err != nil {
			f = append(f, Finding{Warning, err})
		}
	}
	return f
}

// skip returns why a check could not run.
func skip(format string, args ...any) []Finding {
	return []Finding{{Skipped, fmt.Errorf(format, args...)}}
}

// noPlan is the finding of checks that need a plan.
func noPlan() []Finding { return skip("there is no plan to check") }
