package wrapping

import (
	"bytes"
	"regexp"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/storage/boltfile"
)

// layer is one wrapping. The zero value is the database itself, or content that is not recognized.
type layer struct {
	name   string // of a format that is read; otherwise what the file is, as in "FILE is …"
	filter string // shell command that removes the layer, from standard input to standard output

	begins func(head []byte) bool
	open   opener // nil if the layer is not read

	extract   string // instead of filter: command that takes the name of the file, and creates the files in it
	extension string // of a file for extract
	advice    string // the hint, or its beginning if there is a command
}

func (l layer) isDatabase() bool { return l.name == "" }

// recognize returns the outermost layer of in.
func recognize(in *lookahead) layer {
	head := in.peek(headSize)
	if l, found := bySignature(head, signatures()); found {
		return orReturns(in, l)
	}
	if n := textBefore(in); n > 0 {
		return textLayer(n)
	}

	head = in.peek(headSize)
	if _, err := boltfile.ReadHead(head); err == nil { // only page 0 is damaged
		return orReturns(in, layer{})
	}
	if start, found := findBase64(head); found {
		return base64Layer(start)
	}
	if isBase64InUTF16(head) {
		return utf16Layer()
	}
	if l, found := bySignature(head, weakSignatures()); found {
		return orReturns(in, l)
	}
	l, _ := bySignature(head, documents())
	return l
}

func bySignature(head []byte, layers []layer) (layer, bool) {
	i := slices.IndexFunc(layers, func(l layer) bool { return l.begins(head) })
	if i < 0 {
		return layer{}, false
	}
	return layers[i], true
}

const (
	decompressIt = "decompress it first, and give the new file"
	decryptIt    = "decrypt it first, and give the new file"
	unpackIt     = "unpack it, and give the snapshot file from it"
	archive      = "an archive of files" // it is not read, because any file in it could be the snapshot
)

// decompressXZ explains that xz fails after it has written an intact snapshot, if text follows the last stream. With
// --single-stream it would succeed, but also after the first of several streams, with a truncated result.
const decompressXZ = decompressIt + ". If xz fails, verify that file anyway, because text after the data is enough for an error"

const gzipMagic = "\x1f\x8b\x08"

// signatures returns the formats whose first bytes do not occur by chance.
func signatures() []layer {
	return []layer{
		{begins: boltfile.Begins},
		{name: "gzip", begins: prefix(gzipMagic), open: openGzip, filter: "gzip -dc"},
		{name: "zstd", begins: beginsZstd, open: openZstd, filter: "zstd -dc --long=31"},
		{name: "bzip2", begins: beginsBzip2, open: openBzip2, filter: "bzip2 -dc"},

		{name: "compressed with xz", begins: prefix("\xfd7zXZ\x00"), filter: "xz -dc", advice: decompressXZ},
		{name: "compressed with lz4", begins: prefix("\x04\x22\x4d\x18", "\x02\x21\x4c\x18"), filter: "lz4 -dc", advice: decompressIt},
		{name: "compressed with compress", begins: prefix("\x1f\x9d\x90"), filter: "gzip -dc", advice: decompressIt},

		{name: archive, begins: prefix("PK\x03\x04"), extract: "unzip", extension: ".zip", advice: unpackIt},
		{name: archive, begins: prefix("7z\xbc\xaf\x27\x1c"), extract: "7z x", extension: ".7z", advice: unpackIt},
		{name: archive, begins: beginsTar, extract: "tar -xkf", extension: ".tar", advice: unpackIt},

		{
			name: "encrypted with age", begins: prefix("age-encryption.org/v1", "-----BEGIN AGE ENCRYPTED FILE-----"),
			filter: "age -d -i KEY-FILE", advice: decryptIt,
		},
		{name: "encrypted with gpg", begins: prefix("-----BEGIN PGP MESSAGE-----"), filter: "gpg -d", advice: decryptIt},
		{
			name: "encrypted with openssl", begins: prefix("Salted__"), filter: "openssl enc -d -aes-256-cbc -pbkdf2",
			advice: "decrypt it with the cipher and the options that have encrypted it, and give the new file; for example",
		},
	}
}

// weakSignatures returns the formats without a magic number. They are only recognized at the beginning of a file.
func weakSignatures() []layer {
	return []layer{
		{name: "compressed with lzma", begins: prefix("\x5d\x00\x00"), filter: "xz -dc --format=lzma", advice: decompressIt},
		{name: "encrypted with gpg", begins: beginsOpenPGP, filter: "gpg -d", advice: decryptIt},
	}
}

// errorPage matches HTML, and the errors of object storage in XML.
var errorPage = regexp.MustCompile(`(?i)^\x{feff}?\s*(<\?xml[^>]*>\s*)?<(!doctype html|html|error)\b`)

// documents returns the files that a download can leave instead of the snapshot.
func documents() []layer {
	return []layer{
		{
			name: "a Git LFS pointer", begins: prefix("version https://git-lfs.github.com/spec/"),
			advice: "download the file itself, in its repository: git lfs pull",
		},
		{
			name: "an HTML or XML page, such as the error of a server", begins: errorPage.Match,
			advice: "read it for the cause, and download the snapshot again; curl only fails on such an error with --fail",
		},
	}
}

func prefix(magics ...string) func([]byte) bool {
	return func(head []byte) bool {
		return slices.ContainsFunc(magics, func(magic string) bool { return bytes.HasPrefix(head, []byte(magic)) })
	}
}

// beginsZstd accepts a frame and a skippable frame, with which pzstd begins (RFC 8878, 3.1).
func beginsZstd(head []byte) bool {
	skippable := len(head) >= 4 && head[0]&0xf0 == 0x50 && string(head[1:4]) == "\x2a\x4d\x18"
	return skippable || bytes.HasPrefix(head, []byte("\x28\xb5\x2f\xfd"))
}

// beginsBzip2 accepts the header with any block size, followed by the magic number of a block.
func beginsBzip2(head []byte) bool {
	return len(head) >= 10 && string(head[:3]) == "BZh" && string(head[4:10]) == "1AY&SY"
}

// beginsTar accepts a ustar header block (POSIX.1-2001).
func beginsTar(head []byte) bool {
	const magicAt = 257
	return len(head) > magicAt && bytes.HasPrefix(head[magicAt:], []byte("ustar")) && head[magicAt-1] == 0
}

// beginsOpenPGP accepts a packet with an encrypted session key: its tag, its length and its version (RFC 9580, 4.2, 5.1, 5.3).
func beginsOpenPGP(head []byte) bool {
	if len(head) < 4 {
		return false
	}

	switch head[0] {
	case 0x8c, 0xc3: // for a passphrase
		return head[1] < 0x80 && head[2] >= 4 && head[2] <= 6
	case 0x84: // for a public key
		return head[2] == 3
	case 0x85:
		return head[1] < 8 && head[3] == 3
	case 0xc1:
		version := head[2]
		if head[1] >= 192 { // the length has two bytes
			version = head[3]
		}
		return version == 3 || version == 6
	}
	return false
}
