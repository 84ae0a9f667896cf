package nodeprogram

import (
	"fmt"
	"sync"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// Set contains the builds from which a command chooses for each node. Its methods may be called concurrently.
type Set struct {
	Given     *Build        // is used on all nodes with its processor; may be nil if Installed is set
	Installed *Installation // has the builds for the other nodes; may be nil

	mu    sync.Mutex
	found map[processor]*Build
}

// For returns the build for a processor, which is named as by uname -m or by Go. For "", it returns the most likely one.
func (s *Set) For(machine string) (*Build, error) {
	p := processorOf(machine)
	const other = "give the program for the node's processor, from the release of the same version: --node-program FILE"
	switch {
	case s.Given != nil && (machine == "" || s.Given.Machine == p.machine):
		return s.Given, nil
	case s.Installed == nil:
		return nil, hint.New(fmt.Errorf("%w: the program is for %s, and the node is %q", ErrUnusable, s.Given.Machine, machine), other)
	case machine == "" && s.Installed.OS == "linux":
		p = processorOf(s.Installed.Arch)
	case machine == "":
		p = processorOf("amd64")
	case p.arch == "":
		return nil, hint.New(fmt.Errorf("%w: its processor %q is not supported", ErrUnusable, machine), "build the program for that node, and run it there with --local")
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.found == nil {
		s.found = map[processor]*Build{}
	}

	var err error
	if s.found[p] == nil {
		s.found[p], err = s.Installed.find(p)
	}
	return s.found[p], err
}

// Static is For for a pod, whose image may have no libraries.
func (s *Set) Static(machine string) (*Build, error) {
	b, err := s.For(machine)
	if err != nil {
		return b, err
	}
	if !b.Dynamic {
		return b, nil
	}

	err = fmt.Errorf("%w: %s is dynamically linked, and a pod has no libraries for it", ErrUnusable, b.File)
	if b == s.Given {
		return nil, hint.New(err, "use the one from a release, or build it with CGO_ENABLED=0")
	}
	return nil, s.Installed.withCommand(err, processorOf(b.Machine).arch)
}
