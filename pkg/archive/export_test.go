package archive

// TreatAsLarge makes Survey read only the objects that it reads of a large archive.
func (a *Archive) TreatAsLarge() { a.large = true }
