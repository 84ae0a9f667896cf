//go:build !linux

package disk

// Device returns 0, because device numbers are only compared on Linux.
func Device(string) uint64 { return 0 }

func name(uint64) string { return "" }
