package nodeapi

import "context"

// PKI contains the files of a node that a new machine needs.
type PKI struct {
	Files []byte   `json:"files"` // tar archive
	Left  []string `json:"left"`  // files that a static pod reads and that are not in the archive
}

// PKI returns the certificate authorities with their keys, the static pods, and the files that these pods read.
func (c Client) PKI(ctx context.Context) (PKI, error) {
	return ask[PKI](ctx, c, request{name: "pki", timeout: Timeout})
}

// ArchiverRequest configures InstallArchiver.
type ArchiverRequest struct {
	Needs string // file that must exist on the node; "" for none
	Name  string // of the directory; "" selects a name that depends on the build
	Only  bool   // also remove the programs of other versions
}

// InstallArchiver copies the program to the directory from which the archivers run it, and returns its path.
func (c Client) InstallArchiver(ctx context.Context, r ArchiverRequest) (string, error) {
	return ask[string](ctx, c, request{name: "install-archiver", input: r, timeout: checkTimeout, repeat: replayOrRestart})
}

// RemoveArchiver waits until the archiver has ended, and removes its files. It keeps the changes that are not in the
// archive yet, and returns their size in bytes.
func (c Client) RemoveArchiver(ctx context.Context) (int64, error) {
	return ask[int64](ctx, c, request{name: "remove-archiver", timeout: checkTimeout, repeat: replayOrRestart})
}
