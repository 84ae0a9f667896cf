package archive

// TreatAsOld makes Overview list only the ends of all but the newest folders.
func (a *Archive) TreatAsOld() { a.old = true }

// TreatAsLarge makes Survey read only the objects that it reads of a large archive.
func (a *Archive) TreatAsLarge() { a.large = true }
