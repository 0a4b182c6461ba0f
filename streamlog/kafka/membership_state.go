package kafka

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/group"
)

// groupMembers has the keys of [group.Coordinator.Changes]. Without them every member would lose its partitions in a
// failover, whereupon an exactly-once application of Kafka Streams discards its local state.
const groupMembers streamlog.Namespace = "members of groups"

// maxMembersChange bounds what storing members adds to a journal entry.
const maxMembersChange = 4 << 20

// restoreMembers loads the stored members, and finds the groups whose members may be missing.
func (s *Server) restoreMembers() (err error) {
	catalog := s.log.Catalog()
	values := s.log.Values(groupMembers)
	names := s.log.Groups()
	s.groups.with(func(c *group.Coordinator, now time.Time) {
		err = c.Restore(now, catalog, values)
		s.earlierGroups = slices.DeleteFunc(names, c.HasMembers)
	})
	if err != nil {
		return fmt.Errorf("%w; run the release that has written them", err)
	}
	return nil
}

// storeMembers returns nil when all changes that the coordinator has made so far are durable. After its error, clients
// look for the coordinator again and retry.
func (s *Server) storeMembers(ctx context.Context) error {
	commit, err := s.queueMembers(ctx)
	if err == nil && commit != nil {
		err = commit.Wait(ctx)
	}
	if err == nil {
		return nil
	} else if ctx.Err() == nil {
		s.warn("cannot store the members of groups", "err", err)
	}
	return errorf(kerr.CoordinatorNotAvailable, "storing the members of the group: %v", err)
}

// queueMembers returns the commit of the latest change, or nil if there has been none.
func (s *Server) queueMembers(ctx context.Context) (*streamlog.Commit, error) {
	var q *memberQueue
	select {
	case q = <-s.groups.queue:
		defer func() { s.groups.queue <- q }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	s.groups.with(func(c *group.Coordinator, _ time.Time) { maps.Copy(q.unqueued, c.Changes()) })
	if len(q.unqueued) == 0 {
		return q.last, nil
	}
	commit, err := s.putMembers(ctx, q.unqueued)
	if errors.Is(err, streamlog.ErrNamespaceFull) {
		s.warn("some members of groups are not stored, and must join again after a failover", "err", err)
		for key := range q.unqueued {
			q.unqueued[key] = nil
		}
		commit, err = s.putMembers(ctx, q.unqueued)
	}
	if err == nil {
		q.unqueued = map[string][]byte{}
		q.last = commit
	}
	return commit, err
}

func (s *Server) putMembers(ctx context.Context, put map[string][]byte) (*streamlog.Commit, error) {
	size := 0
	for _, value := range put {
		size += len(value)
	}
	if size > maxMembersChange {
		return nil, fmt.Errorf("%w: one change to the %s may take %d bytes", streamlog.ErrNamespaceFull, groupMembers, maxMembersChange)
	}
	return s.log.PutValues(ctx, groupMembers, put)
}

// memberQueue has the changes that the log has yet to accept, and the commit of those before them.
type memberQueue struct {
	unqueued map[string][]byte
	last     *streamlog.Commit
}
