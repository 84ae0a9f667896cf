package virtual

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"

	"filippo.io/age"
	"github.com/klauspost/compress/zstd"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
)

const (
	keys      = 2000 // which the revisions change in turn, from revision 2 on
	history   = 30   // revisions in a snapshot that are not compacted
	firstLink = 1 + keys
	firstBase = firstLink + history

	noiseSize   = 1 << 19 // bytes
	textSize    = 1000    // bytes of noise in a value
	segmentSize = 2048    // bytes
	sampleEvery = 361     // segments from one without the field like to the next
	writer      = "VIRTUAL2"
)

// record returns the change of a revision.
func (a *Archive) record(revision int64) []archive.Record {
	n, text := (revision-2)%keys, a.noise[revision*textSize%(noiseSize-textSize):][:textSize]
	value, _ := proto.Marshal(&mvccpb.KeyValue{ // has no field that can be invalid
		Key: fmt.Appendf(nil, "/registry/configmaps/shop/c%d", n), CreateRevision: 2 + n, ModRevision: revision, Version: (revision-2)/keys + 1,
		Value: fmt.Appendf(make([]byte, 0, segmentSize), `{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"c%d","namespace":"shop"},"data":{"text":"%s"}}`, n, text),
	})
	return []archive.Record{{Value: value}}
}

func (a *Archive) computeLinks() {
	chainer := a.Key.Chainer()
	for at := chainer.First(a.Line, firstLink); at.Revision <= a.baseRevision(a.days); at = chainer.Next(at, a.record(at.Revision+1)) {
		if (at.Revision-firstLink)%linkEvery == 0 {
			a.links = append(a.links, at)
		}
	}
}

func (a *Archive) link(revision int64) archive.Link {
	chainer, at := a.Key.Chainer(), a.links[(revision-firstLink)/linkEvery]
	for at.Revision < revision {
		at = chainer.Next(at, a.record(at.Revision+1))
	}
	return at
}

// segment returns a segment. It lacks the optional field remains. Most segments name a sample, so that readers fetch
// it, although the compression does not use it.
func (a *Archive) segment(day, position int) ([]byte, error) {
	from := a.link(a.baseRevision(day) + int64(position))
	records := a.record(from.Revision + 1)
	c := archive.Changes{
		Format: 1, Line: a.Line, Writer: writer, From: from, To: a.Key.Chainer().Next(from, records),
		Since: a.timeOf(from.Revision), Until: a.timeOf(from.Revision + 1),
	}
	if position%sampleEvery > 0 {
		c.Format, c.Like = 2, a.segmentName(day, position-position%sampleEvery)
	}
	var plain []byte
	for _, n := range []int{int(c.Until.Sub(c.Since).Milliseconds()), 1, 2 * len(records[0].Value)} {
		plain = binary.AppendUvarint(plain, uint64(n))
	}
	body, err := a.encrypt(zstd.EncodeTo(nil, append(plain, records[0].Value...)))
	if err != nil {
		return nil, err
	}
	c.Body = archive.Digest{Size: int64(len(body)), SHA256: sha256.Sum256(body)}
	header, err := a.seal(c, segmentSize-len(body))
	return append(header, body...), err
}

func (a *Archive) encrypt(plain []byte) ([]byte, error) {
	recipient, err := age.ParseX25519Recipient(a.Key.Holders()[0])
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	w, err := age.Encrypt(&out, recipient)
	if err != nil {
		return nil, err
	}
	_, err = w.Write(plain)
	err = errors.Join(err, w.Close())
	return out.Bytes(), err
}

// seal returns the two lines of a header. Spaces after the JSON fill them up to size bytes, so that a list knows the
// size of an object without computing it.
func (a *Archive) seal(header any, size int) ([]byte, error) {
	text, err := json.Marshal(header)
	if err != nil {
		return nil, err
	}
	width := size - 2*sha256.Size - 2
	if len(text) > width {
		return nil, fmt.Errorf("a header has %d bytes, but there is room for %d", len(text), width)
	}
	text = fmt.Appendf(nil, "%-*s\n", width, text)
	return fmt.Appendf(text, "%x\n", mac(mac(a.secret, []byte("seal")), text)), nil
}

func mac(key, text []byte) []byte {
	h := hmac.New(sha256.New, key)
	h.Write(text)
	return h.Sum(nil)
}
