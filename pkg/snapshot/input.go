package snapshot

import "context"

// Input is a snapshot that several steps of a command read. It is opened, unwrapped and hashed at most once.
// The caller has to close it.
type Input struct {
	Path          string
	SkipHashCheck bool // accept a database without a trailer
	AllowCorrupt  bool `json:",omitempty"` // accept the alarm CORRUPT

	// Sums are from an earlier step, and save the hash if the trailer confirms them. A later change of the file
	// is then only noticed when it is transferred or staged.
	Sums Sums `json:",omitzero"`

	kept *shared // nil before Open, and after Close
}

// Open returns a File that the caller has to close. After the first call, it can be called concurrently.
func (in *Input) Open(ctx context.Context) (f *File, err error) {
	if in.kept != nil {
		f, err = (&File{shared: in.kept}).Again()
	} else if f, err = OpenContext(ctx, in.Path); err == nil {
		f.users.Add(1)
		in.kept = f.shared
	}
	if err != nil {
		return nil, err
	}
	f.assume(in.Sums)
	return f, nil
}

// Verify is like Open, but checks the snapshot completely, and returns an error if it must not be restored.
func (in *Input) Verify(ctx context.Context, progress Progress) (*File, error) {
	f, err := in.Open(ctx)
	if err != nil {
		return nil, err
	}
	report, err := f.Verify(ctx, progress)
	if err == nil {
		err = report.Verdict(in.SkipHashCheck)
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// Stream is like OpenStream, but reads the unwrapped copy if Open has made one.
func (in *Input) Stream() (Stream, error) {
	if in.kept == nil || !in.kept.unpacked {
		return OpenStream(in.Path)
	}
	content := in.kept.Content()
	return Stream{content, content.Size(), func() {}}, nil
}

// Close releases the file and its unwrapped copy. It does nothing if in is nil or not open.
func (in *Input) Close() {
	if in != nil && in.kept != nil {
		_ = in.kept.release() // it was only read
		in.kept = nil
	}
}
