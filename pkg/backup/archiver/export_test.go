package archiver

// At has a function called before every change of the spool.
func (c Config) At(boundary func(op, path string)) Config {
	c.disk.Boundary = boundary
	return c
}
