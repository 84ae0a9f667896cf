package etcdset

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
)

const prefix = "/writes/"

// Mark is the state of etcd after a write.
type Mark struct {
	Revision int64
	written  []int
}

// Write writes the next n numbered keys, and returns the state after them.
func (s *Set) Write(t etcdtest.T, n int) (m Mark) {
	t.Helper()
	for range n {
		s.last++
		eventually(t, func(ctx context.Context) error {
			answer, err := s.client.Put(ctx, fmt.Sprintf("%s%08d", prefix, s.last), strconv.Itoa(s.last))
			if err == nil {
				m.Revision = answer.Header.Revision
			}
			return err
		})
		s.written = append(s.written, s.last)
	}
	m.written = slices.Clone(s.written)
	return m
}

// Expect records that etcd has returned to a mark: it must have the writes up to it, and no later ones.
func (s *Set) Expect(m Mark) { s.written = slices.Clone(m.written) }

// RequireWrites checks that the three pods are the voting members of one cluster, and that each has exactly the expected writes.
func (s *Set) RequireWrites(t etcdtest.T) {
	t.Helper()
	clusters := map[uint64]bool{}
	for ordinal := range Members {
		var answer *clientv3.GetResponse
		eventually(t, func(ctx context.Context) (err error) {
			answer, err = s.read(ctx, ordinal)
			return err
		})
		if got := numbers(answer.Kvs); !slices.Equal(got, s.written) {
			t.Fatalf("%s/%s has the writes\n%v, want\n%v", s.Namespace, Pod(ordinal), got, s.written)
		}
		clusters[answer.Header.ClusterId] = true
	}
	if len(clusters) != 1 {
		t.Fatalf("the pods of %s are in %d clusters", s.Target(), len(clusters))
	}
	eventually(t, s.checkMembers)
	eventually(t, s.checkAuthentication)
}

// read reads all writes from one member, with the consent of a quorum.
func (s *Set) read(ctx context.Context, ordinal int) (*clientv3.GetResponse, error) {
	client, err := s.newClient(ordinal)
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", Pod(ordinal), err)
	}
	defer client.Close()
	answer, err := client.Get(ctx, prefix, clientv3.WithPrefix())
	if err != nil {
		return nil, fmt.Errorf("read from %s: %w", Pod(ordinal), err)
	}
	return answer, nil
}

func (s *Set) checkMembers(ctx context.Context) error {
	list, err := s.client.MemberList(ctx)
	if err != nil {
		return err
	}
	var voters []string
	for _, m := range list.Members {
		if !m.IsLearner {
			voters = append(voters, m.Name)
		}
	}
	slices.Sort(voters)
	if len(list.Members) != Members || !slices.Equal(voters, []string{Pod(0), Pod(1), Pod(2)}) {
		return fmt.Errorf("the members of %s are %v", s.Target(), list.Members)
	}
	return nil
}

// numbers returns the numbers in the values of keys. A damaged value counts as 0.
func numbers(keys []*mvccpb.KeyValue) (all []int) {
	for _, key := range keys {
		n, _ := strconv.Atoi(string(key.Value))
		all = append(all, n)
	}
	return all
}
