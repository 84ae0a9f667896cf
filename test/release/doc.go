// Package release builds a release of the last commit as a maintainer does, without publishing
// it, and installs the files as users do: with krew and a real kubectl, with
// dpkg, and from an archive. Its tests have the build tag release:
//
//	make test-release
//
// This command builds goreleaser, krew and kubectl from the modules in this directory into bin/tools. The
// tests need Linux, git, make, and Debian's dpkg, bash and man. They need the network only for Go modules.
// The restore from another processor also needs root, qemu-user, sshd and systemd.
package release
