package staticpod

// Bool returns the value if it is true or false.
func (v Value) Bool() (value, ok bool) {
	value, ok = v.data.(bool)
	return value, ok
}
