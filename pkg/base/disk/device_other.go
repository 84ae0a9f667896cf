//go:build !linux

package disk

// Device returns 0, because device numbers are only compared on Linux.
func Device(string) uint64 { return 0 }

func name(uint64) string { return "" }

// InMemory returns false, because the types of file systems are only known on Linux.
func InMemory(string) bool { return false }

// OnNetwork returns false, because the types of file systems are only known on Linux.
func OnNetwork(string) bool { return false }
