package disk

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/coreos/go-systemd/v22/unit"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// configured returns the mounts from all configurations. For each configuration that cannot be read, unread
// contains a Mount without a path.
func (h host) configured(ctx context.Context) (all, unread []Mount) {
	fstab, err := h.fstab()
	if err != nil {
		unread = append(unread, Mount{From: Fstab, Unknown: err.Error()})
	}
	datasets, err := h.datasets(ctx)
	if err != nil {
		unread = append(unread, Mount{From: "zfs", Unknown: err.Error()})
	}
	return slices.Concat(fstab, h.units(), datasets), unread
}

// fstab returns the mounts in /etc/fstab, see fstab(5).
func (h host) fstab() (all []Mount, err error) {
	entries, err := parseFstab(h.local(Fstab))
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // a missing file configures no mounts
		return nil, err
	}

	for _, e := range entries {
		bind := slices.Contains(e.Options, "bind") || slices.Contains(e.Options, "rbind")
		storesData := e.Type != "" && (kept(e.Type) || bind)
		if h.anyType && e.Type != "swap" {
			storesData = true
		}
		if !path.IsAbs(e.Path) || e.Path == "/" || !storesData {
			continue
		}

		all = append(all, Mount{
			Path: e.Path, Source: e.Source, From: Fstab, Command: mount(e.Path), Manual: slices.Contains(e.Options, "noauto"), bind: bind,
		})
	}
	return all, nil
}

// units returns the mounts that are configured in systemd units, see systemd.mount(5). Generators also
// write units for file systems that other programs manage, such as ZFS.
func (h host) units() (all []Mount) {
	var known []string
	for _, dir := range []string{
		"/etc/systemd/system", "/run/systemd/system", "/run/systemd/generator", "/usr/local/lib/systemd/system", "/usr/lib/systemd/system", "/lib/systemd/system",
		"/run/systemd/generator.late",
	} {
		files, _ := filepath.Glob(h.local(path.Join(dir, "*.mount"))) // Glob only fails for an invalid pattern
		for _, file := range files {
			name := filepath.Base(file)
			if slices.Contains(known, name) { // a directory with higher priority has a unit of that name
				continue
			}
			known = append(known, name)

			text, err := bounded.ReadFile(h.local(last(h.resolve(path.Join(dir, name)))), bounded.File)
			if err != nil || len(text) == 0 { // an empty unit, such as a link to /dev/null, is masked
				continue
			}

			what := setting(string(text), "What")
			bind := strings.Contains(setting(string(text), "Options"), "bind")
			if !kept(setting(string(text), "Type")) && !bind {
				continue
			}

			all = append(all, Mount{
				Path: unit.UnitNamePathUnescape(strings.TrimSuffix(name, ".mount")), Source: what, From: name, Command: "systemctl start " + hint.Path(name), bind: bind,
			})
		}
	}
	return all
}

// setting returns the last value of a setting in the section [Mount].
func setting(text, name string) (value string) {
	section := ""
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if strings.HasPrefix(line, "[") {
			section = line
		}
		if key, v, is := strings.Cut(line, "="); is && section == "[Mount]" && strings.TrimSpace(key) == name {
			value = strings.TrimSpace(v)
		}
	}
	return value
}

// datasets returns the ZFS file systems that have their own mount point. Only the zfs command can list
// them.
func (h host) datasets(ctx context.Context) ([]Mount, error) {
	otherRoot := h.root != "" && h.root != initRoot
	if _, err := os.Stat("/sys/module/zfs"); err != nil || otherRoot {
		return nil, nil
	}
	if InPod() { // containers may not open /dev/zfs
		return nil, nil
	}

	out, err := exec.CommandContext(ctx, "zfs", "list", "-H", "-t", "filesystem", "-o", "name,canmount,mountpoint").Output()
	switch {
	case errors.Is(err, exec.ErrNotFound): // such as in a container
		return nil, nil
	case ctx.Err() != nil: // zfs hangs if a pool has lost its disks
		return nil, errors.New("zfs list does not answer")
	}
	return parseDatasets(string(out)), err
}

func parseDatasets(list string) (all []Mount) {
	for line := range strings.Lines(list) {
		fields := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		if len(fields) == 3 && path.IsAbs(fields[2]) && fields[1] != "off" {
			all = append(all, Mount{Path: path.Clean(fields[2]), Source: fields[0], From: "zfs", Command: "zfs mount " + hint.Path(fields[0]), Manual: fields[1] == "noauto"})
		}
	}
	return all
}
