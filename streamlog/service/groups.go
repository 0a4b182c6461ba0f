package service

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/share"
)

// Coordinator knows the members of consumer groups.
type Coordinator interface {
	// Groups returns the sorted names of the groups that have members or committed offsets.
	Groups() []string
	// DescribeGroup must not use the log.
	DescribeGroup(name string) kmsg.DescribeGroupsResponseGroup
	DeleteGroup(ctx context.Context, name string) error
	// ShareProgress is empty unless the group is a share group.
	ShareProgress(name string) map[streamlog.Partition]share.Progress
	ResetShareGroup(ctx context.Context, name string, offsets map[streamlog.Partition]int64) error
}

// Groups lists the consumer groups.
func (s *Service) Groups() streams.GroupList {
	list := streams.GroupList{Items: []streams.Group{}}
	var ends partitionEnds
	if s.Log.Spread() { // One call to each leader serves all groups.
		ends = s.endsOf(partitionsOf(s.Log.Streams()...))
	}
	for _, name := range s.Coordinator.Groups() {
		if g, err := s.group(name, ends); err == nil {
			g.Partitions = nil
			list.Items = append(list.Items, g)
		}
	}
	return list
}

type partitionEnds map[streamlog.Partition]streamlog.PartitionStatus

// endsOf omits the partitions that have been deleted.
func (s *Service) endsOf(partitions []streamlog.Partition) partitionEnds {
	ends := partitionEnds{}
	for i, status := range s.offsetsOf(context.Background(), partitions) {
		if status.Err == nil || isUnavailable(status.Err) {
			ends[partitions[i]] = status
		}
	}
	return ends
}

// Group returns a consumer group with its progress in each partition.
func (s *Service) Group(name string) (streams.Group, error) { return s.group(name, nil) }

// group asks the leaders for the ends, unless they are given.
func (s *Service) group(name string, ends partitionEnds) (streams.Group, error) {
	d := s.Coordinator.DescribeGroup(name)
	committed := s.Log.Offsets(name)
	shared := s.Coordinator.ShareProgress(name)
	for p, progress := range shared {
		committed[p] = streamlog.Offset{Offset: progress.Start}
	}
	g := streams.Group{Name: name, State: d.State, Members: len(d.Members), Streams: []string{}}
	if g.Members == 0 && len(committed) == 0 {
		return g, api.Errorf(api.CodeNotFound, "there is no consumer group %.260q", name).WithHint("weir stream groups lists them")
	}
	clients := assignments(d)
	for p := range clients {
		if _, ok := committed[p]; !ok {
			committed[p] = streamlog.Offset{Offset: -1}
		}
	}
	byName := func(a, b streamlog.Partition) int {
		return cmp.Or(cmp.Compare(a.Stream, b.Stream), cmp.Compare(a.Index, b.Index))
	}
	partitions := slices.SortedFunc(maps.Keys(committed), byName)
	if ends == nil {
		ends = s.endsOf(partitions)
	}
	for _, p := range partitions {
		r, exists := ends[p]
		if !exists {
			continue
		}
		progress := streams.GroupPartition{Stream: p.Stream, Partition: p.Index, Committed: committed[p].Offset, End: r.End, Client: clients[p]}
		switch {
		case r.Err != nil:
			progress.Error = offlineReason(r.Err)
			g.OfflinePartitions++
		case shared[p].Start < 0:
			progress.Error = "its leader has not reported the position of the group"
			g.OfflinePartitions++
		case len(shared) > 0:
			progress.Lag = shared[p].Lag
		default:
			progress.Lag = r.Lag(progress.Committed)
		}
		g.Partitions, g.Streams, g.Lag = append(g.Partitions, progress), append(g.Streams, p.Stream), g.Lag+progress.Lag
	}
	g.Streams = slices.Compact(g.Streams)
	return g, nil
}

// assignments maps partitions to the clients that consume them. Groups of other protocols, such as Kafka Connect's, have none.
func assignments(d kmsg.DescribeGroupsResponseGroup) map[streamlog.Partition]string {
	clients := map[streamlog.Partition]string{}
	for _, m := range d.Members {
		var a kmsg.ConsumerMemberAssignment
		if d.ProtocolType != "consumer" || a.ReadFrom(m.MemberAssignment) != nil {
			continue
		}
		client := api.Shorten(m.ClientID, 200) + m.ClientHost
		for _, t := range a.Topics {
			for _, i := range t.Partitions {
				clients[streamlog.Partition{Stream: t.Topic, Index: i}] = client
			}
		}
	}
	return clients
}

// checkInactive fails for a group with members, which would overwrite a change to its offsets.
func (s *Service) checkInactive(group string) error {
	if len(s.Coordinator.DescribeGroup(group).Members) > 0 {
		return api.Errorf(api.CodeConflict, "consumer group %.260q has active members", group).WithHint("stop its consumers first")
	}
	return nil
}

// ResetGroup sets committed offsets.
func (s *Service) ResetGroup(ctx context.Context, group, stream string, to streams.Positions) (streams.Group, error) {
	// The positions are retained ones. A consumer with a deleted offset would apply auto.offset.reset, which by default skips all records.
	positions, err := s.resolve(ctx, stream, to)
	if err != nil {
		return streams.Group{}, err
	}
	offsets := map[streamlog.Partition]streamlog.Offset{}
	for p, offset := range positions {
		offsets[p] = streamlog.Offset{Offset: offset}
	}
	if len(s.Coordinator.ShareProgress(group)) == 0 {
		err = s.Log.CommitOffsets(ctx, group, offsets, func() error { return s.checkInactive(group) })
	} else if err = s.checkInactive(group); err == nil {
		err = s.Coordinator.ResetShareGroup(ctx, group, positions)
	}
	if err != nil {
		return streams.Group{}, apiError(err)
	}
	return s.Group(group)
}

// DeleteGroup deletes the committed offsets of a group.
func (s *Service) DeleteGroup(ctx context.Context, group string) (api.Done, error) {
	_, err := s.Group(group)
	if err = cmp.Or(err, s.checkInactive(group)); err == nil {
		err = s.Coordinator.DeleteGroup(ctx, group)
	}
	return api.Done{Message: fmt.Sprintf("deleted consumer group %q", group)}, apiError(err)
}
