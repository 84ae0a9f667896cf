package archive

import "context"

// RecallFromAll is Recall after everything was listed.
func (a *Archive) RecallFromAll(ctx context.Context, m Moment) (*Past, error) {
	lines, err := a.Lines(ctx)
	if err != nil {
		return nil, err
	}
	return recaller{finder: finder{a.listerAt(m), lines}}.once(ctx)
}

// TreatAsOld makes Overview list only the ends of all but the newest folders.
func (a *Archive) TreatAsOld() { a.old = true }

// TreatAsLarge makes Survey read only the objects that it reads of a large archive.
func (a *Archive) TreatAsLarge() { a.large = true }

// The thresholds that tests cross.
const (
	FewSegments       = fewSegments
	FewBytes          = fewBytes
	FewRewritten      = fewRewritten
	SampleSize        = sampleSize
	SampleLimit       = sampleLimit
	SampleUses        = sampleUses
	NamedSegments     = namedSegments
	LastLines         = lastLines
	Rivals            = rivals
	UnmarkedRivals    = unmarkedRivals
	ClockSkew         = clockSkew
	AgreeWithin       = agreeWithin
	ManySegments      = manySegments
	ManyFolders       = manyFolders
	UnfinishedTimeout = unfinishedTimeout
	LookBack          = lookBack
	Unnoticed         = unnoticed
	Plenty            = plenty
	PKILimit          = pkiLimit
	CopyMemory        = copyMemory
	CheckDistance     = checkDistance
	RecentLimit       = recentLimit
)

// Survey is Overview after everything was listed.
func (a *Archive) Survey(ctx context.Context) (lines []*Line, damaged []error, err error) {
	return a.lister().withEmptied().survey(ctx, lister.all)
}
