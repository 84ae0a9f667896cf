//go:build release

package release

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// installWithDpkg installs both packages below a directory, with a separate database of dpkg, and
// checks their files.
func installWithDpkg(t *testing.T, dist string) {
	root := t.TempDir()
	for _, dir := range []string{"info", "updates", "triggers"} {
		if err := os.MkdirAll(filepath.Join(root, "var/lib/dpkg", dir), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	for _, file := range []string{"status", "available"} {
		if err := os.WriteFile(filepath.Join(root, "var/lib/dpkg", file), nil, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	sbin := []string{"PATH=" + os.Getenv("PATH") + ":/usr/sbin:/sbin"} // dpkg requires ldconfig in the PATH
	for pkg, program := range map[string]string{"kubectl-etcd-restore": "kubectl-etcd_restore", "etcdctl-snapshot-x": "etcdctl-snapshot-x"} {
		dpkg(t, root, sbin, "--install", filepath.Join(dist, deb(pkg, runtime.GOARCH)))
		if status := run(t, root, nil, "dpkg-query", "--admindir="+root+"/var/lib/dpkg", "--show", "--showformat=${Status} ${Version}", pkg); status != "install ok installed "+version {
			t.Errorf("%s: %s", pkg, status)
		}
		requireVersion(t, run(t, root, nil, root+"/usr/bin/"+program, "version"))
		requireBash(t, root, program)
		requireShare(t, root, program, pkg)
	}
	env := []string{"PATH=" + root + "/usr/bin:" + os.Getenv("PATH")}
	if output := run(t, root, env, "kubectl", "__complete", "etcd-restore", "roll"); !strings.Contains(output, "rollback") {
		t.Errorf("kubectl completes with %q", output)
	}
	requireNodePrograms(t, root+"/usr/bin/kubectl-etcd_restore", platform{"linux", runtime.GOARCH})
	requireService(t, dist, root)
}

// requireService checks that dpkg does not enable the unit, restarts an enabled one after an upgrade, and removes
// the link to it with the package.
func requireService(t *testing.T, dist, root string) {
	t.Helper()
	bin, calls := t.TempDir(), filepath.Join(t.TempDir(), "calls")
	for _, name := range []string{"systemctl", "deb-systemd-invoke"} { // the real programs would use the systemd of this machine
		if err := os.WriteFile(filepath.Join(bin, name), []byte("#!/bin/sh\necho ${0##*/} $* >>"+calls+"\n"), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.MkdirAll(filepath.Join(root, "run/systemd/system"), 0o755); err != nil {
		t.Fatal(err)
	}
	const pkg = "etcdctl-snapshot-x"
	link := filepath.Join(root, "etc/systemd/system/multi-user.target.wants/etcd-archive.service")
	steps := []struct {
		args []string
		link bool
		call string
	}{
		{[]string{"--install", filepath.Join(dist, deb(pkg, runtime.GOARCH))}, true, "try-restart etcd-archive.service"},
		{[]string{"--remove", pkg}, true, "stop etcd-archive.service etcd-archive-prune.timer etcd-archive-copy.timer"},
		{[]string{"--purge", pkg}, false, ""},
	}
	if enabled, err := filepath.Glob(root + "/etc/systemd/system/*.wants/*"); err != nil || len(enabled) > 0 {
		t.Errorf("the installation has enabled %q: %v", enabled, err)
	}
	for _, name := range []string{"etcd-archive-prune", "etcd-archive-copy"} {
		read(t, root, "usr/lib/systemd/system", name+".timer")
		read(t, root, "usr/lib/systemd/system", name+".service")
		read(t, root, "etc/default", name)
	}
	if err := errors.Join(os.MkdirAll(filepath.Dir(link), 0o755), os.Symlink("/usr/lib/systemd/system/etcd-archive.service", link)); err != nil { // systemctl enable
		t.Fatal(err)
	}
	for _, s := range steps {
		if err := os.WriteFile(calls, nil, 0o644); err != nil {
			t.Fatal(err)
		}
		dpkg(t, root, []string{"PATH=" + bin + ":" + os.Getenv("PATH") + ":/usr/sbin:/sbin"}, s.args...)
		if _, err := os.Lstat(link); (err == nil) != s.link {
			t.Errorf("dpkg %s: the link of the enabled service: %v", s.args[0], err)
		}
		if got := string(read(t, calls)); !strings.Contains(got, s.call) {
			t.Errorf("dpkg %s: calls for systemd:\n%s", s.args[0], got)
		}
	}
}

// dpkg runs dpkg with the directory root and a separate database. Maintainer scripts do not run in a chroot: dpkg passes
// them the path of root.
func dpkg(t *testing.T, root string, env []string, args ...string) {
	t.Helper()
	run(t, root, env, "dpkg", append([]string{"--root=" + root, "--force-not-root", "--force-script-chrootless", "--log=/dev/null"}, args...)...)
}

// requireBash checks that bash can load the completion of a program.
func requireBash(t *testing.T, root, program string) {
	t.Helper()
	script := `source "$1" && complete -p "$2"`
	output := run(t, root, nil, "bash", "--norc", "-c", script, "bash", root+"/usr/share/bash-completion/completions/"+program, program)
	if !strings.Contains(output, "-F __start_"+program) {
		t.Errorf("bash: %q", output)
	}
}

// requireShare checks the completions for the other shells, the license, and the manual pages. It shows the first and the
// last page with man.
func requireShare(t *testing.T, root, program, pkg string) {
	t.Helper()
	for file, text := range map[string]string{
		"zsh/vendor-completions/_" + program:             "#compdef " + program,
		"fish/vendor_completions.d/" + program + ".fish": "complete -c " + program,
		"doc/" + pkg + "/copyright":                      "Apache License",
	} {
		if !strings.Contains(string(read(t, root, "usr/share", file)), text) {
			t.Errorf("%s does not contain %q", file, text)
		}
	}
	pages, err := filepath.Glob(root + "/usr/share/man/man1/" + pkg + "*.1.gz")
	if err != nil || len(pages) < 5 {
		t.Fatalf("pages of %s: %v, %v", pkg, pages, err)
	}
	for _, page := range []string{pages[0], pages[len(pages)-1]} { // the others are generated in the same way
		shown := run(t, root, []string{"MANPAGER=cat", "PAGER=cat", "LC_ALL=C", "MANWIDTH=80"}, "man", "--local-file", page)
		if !strings.Contains(shown, "SYNOPSIS") {
			t.Errorf("%s shows\n%.300s", page, shown)
		}
	}
}
