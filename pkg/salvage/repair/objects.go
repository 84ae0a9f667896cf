package repair

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// form classifies a value as a valid or invalid Kubernetes object. One malformed object keeps an API server from
// listing its resource.
type form uint8

const (
	noObject form = iota
	wellFormed
	malformed
)

// zeros is a sector, the smallest unit that a disk loses.
var zeros = [512]byte{}

// defaultPrefix is the default of the API server's --etcd-prefix, with a slash at the end.
const defaultPrefix = "/registry/"

// systemKey is the end of the key of the namespace kube-system, which every cluster has.
const systemKey = "/namespaces/kube-system"

// prefixes contains the other values of --etcd-prefix in a database, with a slash at the end. Other programs may use the same
// etcd, so only keys with such a prefix are objects.
type prefixes map[string]bool

// learn adds the prefix of a key, if the key stores the namespace kube-system.
func (p prefixes) learn(key string, f form) {
	if prefix, found := strings.CutSuffix(key, systemKey); found && f == wellFormed {
		p[prefix+"/"] = true
	}
}

// contain reports whether a key belongs to an API server.
func (p prefixes) contain(key string) bool {
	for prefix := range p {
		if strings.HasPrefix(key, prefix) {
			return true
		}
	}
	return strings.HasPrefix(key, defaultPrefix)
}

// isBinary reports whether a key may belong to a Secret or a ConfigMap, which can contain any bytes.
func isBinary(key []byte) bool {
	if resource, isUsual := bytes.CutPrefix(key, []byte(defaultPrefix)); isUsual {
		return bytes.HasPrefix(resource, []byte("secrets/")) || bytes.HasPrefix(resource, []byte("configmaps/"))
	}
	return bytes.Contains(key, []byte("/secrets/")) || bytes.Contains(key, []byte("/configmaps/"))
}

// formOf checks a value as far as that is possible without the types of Kubernetes. The result only counts if the key belongs
// to an API server.
func formOf(key, value []byte) form {
	valid := false
	switch {
	case !bytes.HasPrefix(key, []byte("/")) || len(value) == 0:
		return noObject
	case bytes.HasPrefix(value, []byte("k8s:enc:")):
		valid = !bytes.Contains(value, zeros[:32])
	case bytes.HasPrefix(value, []byte("k8s\x00")):
		valid = validProtobuf(value[4:], isBinary(key))
	case value[0] == '{':
		valid = json.Valid(value)
	case value[0] != 0:
		return noObject
	}

	if valid {
		return wellFormed
	}
	return malformed
}

// validProtobuf checks a runtime.Unknown, the object in it, and its metadata. Only binary data can have a sector of zeros.
func validProtobuf(unknown []byte, binary bool) bool {
	const object, metadata = 2, 1
	return allFields(unknown, func(n protowire.Number, raw []byte) bool {
		return n != object || allFields(raw, func(n protowire.Number, field []byte) bool {
			if bytes.Contains(field, zeros[:]) {
				return binary && n != metadata && allFields(field, nil)
			}
			return n != metadata || allFields(field, nil)
		})
	})
}

// allFields reports whether b is a message, and valid accepts its fields of bytes. valid may be nil.
func allFields(b []byte, valid func(protowire.Number, []byte) bool) bool {
	for len(b) > 0 {
		number, kind, size := protowire.ConsumeField(b)
		if size < 0 {
			return false
		}
		if kind == protowire.BytesType && valid != nil {
			_, _, tag := protowire.ConsumeTag(b)
			if field, _ := protowire.ConsumeBytes(b[tag:]); !valid(number, field) {
				return false
			}
		}
		b = b[size:]
	}
	return true
}

// formCounts is the number of records with each form.
type formCounts [malformed + 1]int

// fromAPIServer reports whether malformed objects are damage. If a tenth of all objects is malformed, no API server has
// written them.
func (c formCounts) fromAPIServer() bool { return 9*c[malformed] < c[wellFormed] }

// findMalformed marks the malformed objects that the log does not confirm as garbled.
func (r *Remains) findMalformed() {
	known := prefixes{}
	for rec := range r.records() {
		known.learn(r.names[rec.key], rec.form)
	}

	var count formCounts
	for rec := range r.records() {
		if !known.contain(r.names[rec.key]) {
			rec.form = noObject
		}
		count[rec.form]++
	}

	if !count.fromAPIServer() {
		return
	}
	for rec := range r.records() {
		if rec.form == malformed && !rec.logged {
			rec.garbled = true
		}
	}
}

// checkObjects returns an error that wraps [snapshot.ErrCorrupt] if zeros have made an object malformed, as after a copy from a
// disk with bad sectors. A client may have stored any other invalid value. The log has confirmed the values from the revision
// comparedFrom on; 0 means none.
func checkObjects(ctx context.Context, db *snapshot.File, comparedFrom int64) error {
	hasZeros := func(rev schema.Revision, stored []byte) bool {
		confirmed := comparedFrom > 0 && rev.Main >= comparedFrom
		return !confirmed && bytes.Contains(stored, zeros[:4])
	}

	known := prefixes{}
	suspect := false
	err := db.Records(ctx, func(rev schema.Revision, stored []byte) error {
		kv, err := schema.ParseKeyValue(stored)
		if bytes.HasSuffix(kv.Key, []byte(systemKey)) {
			known.learn(string(kv.Key), formOf(kv.Key, kv.Value))
		}
		if suspect || !hasZeros(rev, stored) {
			return nil
		}
		suspect = formOf(kv.Key, kv.Value) == malformed
		return err
	})
	if err != nil {
		return err
	}
	if !suspect {
		return nil
	}

	var damage error
	var count formCounts
	err = db.Records(ctx, func(rev schema.Revision, stored []byte) error {
		kv, err := schema.ParseKeyValue(stored)
		if !known.contain(string(kv.Key)) {
			return err
		}
		f := formOf(kv.Key, kv.Value)
		count[f]++
		if damage == nil && f == malformed && hasZeros(rev, stored) {
			damage = fmt.Errorf("%.0w%s has zeros in the object %.200q at revision %d", snapshot.ErrCorrupt, db.Name(), kv.Key, rev.Main)
		}
		return err
	})
	if err != nil {
		return err
	}

	if !count.fromAPIServer() {
		return nil
	}
	return damage
}

// HasZeroSector reports whether a value has the zeros of a bad sector, which can also begin shortly before its end.
func HasZeroSector(value []byte) bool {
	return bytes.Contains(value, zeros[:]) || bytes.HasSuffix(value, zeros[:32])
}
