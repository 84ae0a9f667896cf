package archive

import "context"

// RecallFromAll is Recall after everything was listed.
func (a *Archive) RecallFromAll(ctx context.Context, m Moment) (*Past, error) {
	lines, err := a.Lines(ctx)
	if err != nil {
		return nil, err
	}
	return a.recallOnce(ctx, lines, m, nil, false)
}

// TreatAsOld makes Overview list only the ends of all but the newest folders.
func (a *Archive) TreatAsOld() { a.old = true }

// TreatAsLarge makes Survey read only the objects that it reads of a large archive.
func (a *Archive) TreatAsLarge() { a.large = true }
