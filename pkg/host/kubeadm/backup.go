package kubeadm

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

// BackupFiles are the files to back up from one node.
type BackupFiles struct {
	Left []string // files that a static pod names, but that are not backed up, with the reason

	locate   func(string) string // returns where a path of the node is on this machine
	places   Places
	missing  []string        // paths on the node of needed files that do not exist
	taken    map[string]file // by path on the node
	digested map[string]file // the files from which the digest is computed
}

type file struct {
	mode     fs.FileMode // for the digest
	stored   disk.Modes  // for the archive; confined pods do not see the modes of all directories
	data     []byte
	why      string // what needs the file; part of the digest, so another text would outdate all stored backups
	hidden   bool   // from confined helper pods, which do not mount its directory
	compared []byte // replaces data in the digest; nil: the digest uses data
}

// maxSize is the limit for a file, in bytes. Configuration files are smaller. "keep-pki" omits a larger file, and
// names it.
const maxSize = 1 << 20

// OldManifests is the directory for kubeadm's manifests in the backup, where no kubelet runs them. On a new
// machine, kubeadm writes new ones, into which the manual edits of these are carried over.
const OldManifests = nodesetup.KubernetesDir + "/old"

// ErrNoAuthority is returned if a node has none of the files of the cluster's CAs.
var ErrNoAuthority = errors.New("the CAs of the cluster were not found")

// FindBackupFiles finds and reads the files of a node with these static pods. It returns an error if there is no API
// server among them, as during a restore, or if it finds no CA.
func FindBackupFiles(node Node, pods *staticpod.Folder) (*BackupFiles, error) {
	server, err := pods.Component(nodesetup.APIServerComponent)
	if err != nil {
		return nil, err
	}

	setup := node.Setup()
	f, err := find(node, pods, server, Places{Certificates: setup.Certificates, Manifests: setup.Manifests})
	if err != nil {
		return nil, err
	}
	if !f.hasAuthority(server.Manifest) {
		return nil, hint.New(fmt.Errorf("%w in %s", ErrNoAuthority, setup.Certificates),
			"if the node has them, a confined helper pod may not see that directory; connect over ssh: --ssh root@HOST")
	}

	f.digested = f.taken
	if f.isAlsoAtDefault() {
		earlier, err := find(node, pods, server, DefaultPlaces())
		if err != nil {
			return nil, err
		}
		f.digested = earlier.taken
	}

	if err := f.readModes(); err != nil {
		return nil, err
	}
	return f, f.takeKubelet(setup)
}

// find reads the files of a node on which kubeadm uses these places.
func find(node Node, pods *staticpod.Folder, server staticpod.File, places Places) (*BackupFiles, error) {
	f := &BackupFiles{locate: node.Resolve, places: places, taken: map[string]file{}}
	for _, name := range AuthorityFiles() {
		if _, err := f.take(path.Join(places.Certificates, name), "authority", false); err != nil {
			return nil, err
		}
	}

	for _, pod := range pods.Files {
		if pod.Manifest == nil || pod.Manifest.Pod.Labels["app.kubernetes.io/name"] == "etcd-restore" {
			continue
		}

		text := pod.Manifest.Bytes()
		component := componentOf(pods, pod)
		switch {
		case len(text) == 0: // a service of systemd has no manifest
		case component != "":
			f.taken[path.Join(OldManifests, component+".yaml")] = file{
				mode: 0o600, stored: disk.Modes{File: 0o600}, data: text, why: "its flags", compared: commonFlags(pod.Manifest),
			}
		default:
			if _, err := f.take(strings.TrimPrefix(pod.Path, node.Root), "static pod", false); err != nil {
				return nil, err
			}
		}

		if err := f.readBy(pod.Manifest, pod.Name == server.Name); err != nil {
			return nil, err
		}
	}
	return f, nil
}

// hasAuthority reports whether a file of the CAs has been found. Without kubeadm, the files have other names, and only the
// flags of the API server show them.
func (f *BackupFiles) hasAuthority(server *staticpod.Manifest) bool {
	_, clientCA, _ := server.FlagFile(nodesetup.APIServerComponent, "client-ca-file") // "" if it is not known
	names := []string{clientCA}
	for _, name := range AuthorityFiles() {
		names = append(names, path.Join(f.places.Certificates, name))
	}
	return slices.ContainsFunc(names, func(name string) bool { return len(f.taken[name].data) > 0 })
}

// isAlsoAtDefault reports whether the node has another certificatesDir, but the same CAs in the default one, as through
// kubespray's link. A stored backup of such a node may name the default places, and is complete. The digest must
// match it.
func (f *BackupFiles) isAlsoAtDefault() bool {
	if f.places.Certificates == nodesetup.DefaultCertificates {
		return false
	}
	found := false
	for _, name := range AuthorityFiles() {
		data, _ := bounded.ReadFile(f.locate(path.Join(nodesetup.DefaultCertificates, name)), bounded.File) // nil if it is missing
		if !bytes.Equal(data, f.taken[path.Join(f.places.Certificates, name)].data) {
			return false
		}
		found = found || len(data) > 0
	}
	return found
}

// readModes adds the modes for the archive to the files that were read from the node.
func (f *BackupFiles) readModes() (err error) {
	for name, one := range f.taken {
		if one.compared != nil { // a manifest of kubeadm, which has another path on the node
			continue
		}
		if one.stored, err = disk.ModesOnHost(f.locate("/"), name); err != nil {
			return err
		}
		f.taken[name] = one
	}
	return nil
}

// componentOf returns the component of the control plane that a static pod runs, "" if it is another pod.
func componentOf(pods *staticpod.Folder, pod staticpod.File) string {
	for _, name := range nodesetup.Components() {
		if c, err := pods.Component(name); err == nil && c.Name == pod.Name {
			return name
		}
	}
	return ""
}

// perMachineArgument matches flags that differ between the machines of a cluster, or that a restore changes.
var perMachineArgument = regexp.MustCompile(`^--(advertise-address|name|data-dir|initial-[a-z-]+|(advertise|listen)-[a-z]+-urls)=`)

// commonFlags returns the flags in a manifest that are equal on all machines of a cluster, except for manual edits.
func commonFlags(m *staticpod.Manifest) []byte {
	var words []string
	for _, c := range m.Pod.Containers {
		words = append(words, slices.DeleteFunc(slices.Concat(c.Command, c.Args), perMachineArgument.MatchString)...)
	}
	return []byte(strings.Join(words, "\n"))
}

// take adds a file and returns its content. It ignores what is not a regular file. A missing file is
// reported in Left only if its name has an extension: without one, it can be a directory.
func (f *BackupFiles) take(name, why string, hidden bool) ([]byte, error) {
	info, err := os.Stat(f.locate(name))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		if path.Ext(name) != "" {
			f.omit(name + " is not there")
		}
		return nil, nil
	case err != nil:
		return nil, err
	case !info.Mode().IsRegular():
		return nil, nil
	case info.Size() > maxSize:
		f.omit(name + " is larger than 1 MB")
		return nil, nil
	}

	data, err := bounded.ReadFile(f.locate(name), bounded.File)
	// With the restored data, admin.conf has the same rights, and machines that join only have that one.
	data = bytes.ReplaceAll(data, []byte(nodesetup.SuperAdminConfig), []byte(nodesetup.AdminConfig))
	if err == nil {
		f.taken[name] = file{mode: info.Mode().Perm(), data: data, why: why, hidden: hidden}
	}
	return data, err
}

func (f *BackupFiles) omit(what string) {
	if !slices.Contains(f.Left, what) {
		f.Left = append(f.Left, what)
	}
}
