package nodeprogram

import "debug/elf"

// processor has the names of a kind of processor.
type processor struct {
	elf     elf.Machine
	machine string // of uname -m
	arch    string // of Go and Kubernetes
}

func processors() []processor {
	return []processor{
		{elf.EM_X86_64, "x86_64", "amd64"},
		{elf.EM_AARCH64, "aarch64", "arm64"},
		{elf.EM_PPC64, "ppc64le", "ppc64le"},
		{elf.EM_S390, "s390x", "s390x"},
		{elf.EM_RISCV, "riscv64", "riscv64"},
		{elf.EM_ARM, "armv7l", "arm"},
	}
}

// processorOf returns the processor with one of its names. If it is unknown, arch is "".
func processorOf(name string) processor {
	for _, p := range processors() {
		if name == p.machine || name == p.arch {
			return p
		}
	}
	return processor{machine: name}
}

func machineOf(program *elf.File) string {
	for _, p := range processors() {
		if p.elf == program.Machine {
			return p.machine
		}
	}
	return program.Machine.String()
}
