//go:build !linux

package kit

// OwnNetwork does nothing, because this system has no network namespaces. [NeedOwnNetwork] skips the tests.
func OwnNetwork() {}
