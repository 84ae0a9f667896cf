// Package reason gives errors a stable code, which also reaches other processes. Code decides by the reason of
// an error and never by its text, so that messages and hints can be reworded.
//
// A sentinel gets its reason from [New], and any other error from [With]. An error has the reasons of all errors
// that it wraps. Reports and journals store the result of [Of] next to the text, and readers ask [Stored].
package reason

import (
	"errors"
	"iter"
	"slices"
)

// Code is the reason of an error. "" means that there is no error, or that an older version has stored it.
type Code string

// New returns a sentinel error with a reason. No other sentinel may have that reason, because errors.Is
// compares only the reasons for an error from another process.
func New(code Code, text string) error { return &coded{errors.New(text), code} }

// With adds a reason to err without changing its text. It returns nil if err is nil.
func With(err error, code Code) error {
	if err == nil {
		return nil
	}
	return &coded{err, code}
}

// Default is like With, but returns err unchanged if it has a reason.
func Default(err error, code Code) error {
	if Of(err) != Other {
		return err
	}
	return With(err, code)
}

type coded struct {
	error
	code Code
}

func (c *coded) Unwrap() error { return c.error }

// Of returns the outermost reason of err: Other if it has none, and "" if err is nil.
func Of(err error) Code {
	if err == nil {
		return ""
	}
	return All(err)[0]
}

// Has reports whether err or an error that it wraps has a reason.
func Has(err error, code Code) bool { return slices.Contains(All(err), code) }

// All returns the reasons of err without duplicates, the outermost first. It returns only Other if err has no
// reason, and nil if err is nil.
func All(err error) (all []Code) {
	add := func(codes ...Code) {
		for _, code := range codes {
			if !slices.Contains(all, code) {
				all = append(all, code)
			}
		}
	}

	for wrapped := range tree(err) {
		switch e := wrapped.(type) {
		case *coded:
			add(e.code)
		case *received:
			add(e.codes...)
		}
	}

	if err != nil && len(all) == 0 {
		return []Code{Other}
	}
	return all
}

// tree yields err and all errors that it wraps, in the order of errors.Is.
func tree(err error) iter.Seq[error] {
	return func(yield func(error) bool) { walk(err, yield) }
}

func walk(err error, yield func(error) bool) (more bool) {
	if err == nil {
		return true
	}
	if !yield(err) {
		return false
	}
	switch e := err.(type) {
	case interface{ Unwrap() error }:
		return walk(e.Unwrap(), yield)
	case interface{ Unwrap() []error }:
		return !slices.ContainsFunc(e.Unwrap(), func(inner error) bool { return !walk(inner, yield) })
	}
	return true
}
