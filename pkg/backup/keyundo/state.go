package keyundo

import (
	"bufio"
	"fmt"
	"os"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// State contains the keys to restore. Their values are in a temporary file without a name.
type State struct {
	Entries []Entry

	selected Selection
	values   *os.File
}

// Entry is a key of a State.
type Entry struct {
	Key   string
	Size  int   // of the value, in bytes
	Lease int64 // 0: none

	offset int64 // of the value in the file
	spared bool  // the chosen deletion has not removed the key
	typed  bool  // the value is JSON that looks like a Kubernetes object
}

// addFunc receives a key. The slices of kv are only valid during the call.
type addFunc func(kv schema.KeyValue) error

// newState returns a state with the keys that fill adds.
func newState(selected Selection, fill func(add addFunc) error) (*State, error) {
	file, err := durable.Nameless("etcd-undo-*")
	if err != nil {
		return nil, hint.New(fmt.Errorf("create a temporary file for the values: %w", err), "set TMPDIR to a directory that you may write to")
	}

	s := &State{selected: selected, values: file}
	out := bufio.NewWriterSize(durable.TemporaryWriter(file), 64<<10)
	var offset int64
	err = fill(func(kv schema.KeyValue) error {
		if err := checkPlain(kv); err != nil {
			return err
		}
		s.Entries = append(s.Entries, Entry{Key: string(kv.Key), Size: len(kv.Value), Lease: kv.Lease, offset: offset, typed: schema.IsObject(kv.Value)})
		offset += int64(len(kv.Value))
		_, err := out.Write(kv.Value)
		return err
	})
	if err == nil {
		err = out.Flush()
	}
	if err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// Close removes the values from the disk.
func (s *State) Close() { s.values.Close() }

func (s *State) value(e *Entry) ([]byte, error) {
	value := make([]byte, e.Size)
	if _, err := s.values.ReadAt(value, e.offset); err != nil {
		return nil, fmt.Errorf("read the temporary file with the values: %w", err)
	}
	return value, nil
}
