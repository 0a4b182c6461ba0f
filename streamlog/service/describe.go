package service

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/streamlog"
)

const (
	// A request that can do without some partitions waits partialTimeout for their leaders, and any other leaderTimeout.
	partialTimeout = 3 * time.Second
	leaderTimeout  = 10 * time.Second

	brokersHint = "try again in a moment; weir stream status shows the brokers"
)

// offsetsOf is like statuses, but may omit the sizes, which are too expensive for each poll of a reader.
func (s *Service) offsetsOf(ctx context.Context, of []streamlog.Partition) []streamlog.PartitionStatus {
	if !s.local && s.Log.Spread() {
		return s.statuses(ctx, partialTimeout, of)
	}
	all := make([]streamlog.PartitionStatus, len(of))
	for i, p := range of {
		offsets, stable, err := s.Log.LocalRange(p)
		all[i] = streamlog.PartitionStatus{Range: offsets, Stable: stable, Err: apiError(err)}
	}
	return all
}

// statuses returns the offsets and sizes of partitions, with one call to each leader. The errors are those of the API.
func (s *Service) statuses(ctx context.Context, timeout time.Duration, of []streamlog.Partition) []streamlog.PartitionStatus {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	all := s.Log.Describe(ctx, of)
	for i, p := range of {
		if all[i].Err == nil {
			continue
		}
		// A leader may not know a new partition yet, so only this log can say that there is none.
		_, missing := s.Log.Leader(p)
		offline := api.Errorf(api.CodeUnavailable, "the leader of %s does not answer", p).WithHint(brokersHint)
		if !errors.Is(all[i].Err, streamlog.ErrUnavailable) {
			offline.Message += ": " + all[i].Err.Error()
		}
		all[i] = streamlog.PartitionStatus{Err: cmp.Or[error](apiError(missing), offline)}
	}
	return all
}

func isUnavailable(err error) bool { return offlineReason(err) != "" }

// offlineReason returns "" unless an error of the API is temporary.
func offlineReason(err error) string {
	if e, ok := errors.AsType[*api.Error](err); ok && e.Code == api.CodeUnavailable {
		return e.Message
	}
	return ""
}

func partitionsOf(all ...streamlog.Stream) (partitions []streamlog.Partition) {
	for _, st := range all {
		for i := range st.Partitions {
			partitions = append(partitions, streamlog.Partition{Stream: st.Name, Index: i})
		}
	}
	return partitions
}

// summarise returns a stream with its ranges, which are empty if it has just been deleted.
func (s *Service) summarise(st streamlog.Stream, statuses []streamlog.PartitionStatus) streams.Info {
	info := streams.Info{Name: st.Name, ID: idOf(st), Partitions: st.Partitions, Config: st.Config, Defaults: s.Log.Defaults().Inherited(st.Config)}
	for i, p := range statuses {
		r := streams.Range{Partition: int32(i), Start: p.Start, End: p.End, Bytes: p.Bytes, Unstable: max(p.End-p.Stable, 0), Error: offlineReason(p.Err)}
		info.Ranges = append(info.Ranges, r)
		info.Records += r.End - r.Start
		info.Bytes += r.Bytes
		if r.Error != "" {
			info.OfflinePartitions++
		}
	}
	return info
}

// List returns up to limit streams whose names sort after the cursor.
func (s *Service) List(cursor string, limit int) streams.List {
	list := streams.List{Items: []streams.Info{}}
	var page []streamlog.Stream
	for _, st := range s.Log.Streams() {
		if len(page) == limit {
			list.Next = page[limit-1].Name
			break
		}
		if st.Name > cursor {
			page = append(page, st)
		}
	}
	statuses := s.statuses(context.Background(), partialTimeout, partitionsOf(page...))
	for _, st := range page {
		info := s.summarise(st, statuses[:st.Partitions])
		info.Ranges = nil
		list.Items = append(list.Items, info)
		statuses = statuses[st.Partitions:]
	}
	return list
}

// Describe returns a stream with the offsets of its partitions. It fails while one is offline, because programs act on the offsets and on
// the absence of a hold. The commits that its markers name are visible, because a job that finds its marker does not commit again.
func (s *Service) Describe(name string) (streams.Info, error) {
	ctx, cancel := context.WithTimeout(context.Background(), leaderTimeout)
	defer cancel()
	st, err := s.find(name, "")
	if err != nil {
		return streams.Info{}, err
	}
	sinks := s.Log.Sinks(st)
	if err := s.Log.AwaitCommits(ctx, st); err != nil {
		return streams.Info{}, apiError(err)
	}
	info, err := s.describe(ctx, st, sinks)
	if err != nil {
		return streams.Info{}, err
	}
	return info, nil
}

// DescribePartially is like Describe, but marks the partitions that are offline, and adds the stream's moves.
func (s *Service) DescribePartially(ctx context.Context, name string) (streams.Info, error) {
	ctx, cancel := context.WithTimeout(ctx, partialTimeout)
	defer cancel()
	st, err := s.find(name, "")
	if err != nil {
		return streams.Info{}, err
	}
	info, _ := s.describe(ctx, st, s.Log.Sinks(st)) // The ranges have the errors.
	info.Moves = slices.DeleteFunc(s.moves(), func(m streams.Move) bool { return m.Stream != name })
	return info, nil
}

// describe returns as much of a stream as is available, and the reason why the rest is not.
func (s *Service) describe(ctx context.Context, st streamlog.Stream, sinks []streamlog.SinkStatus) (info streams.Info, err error) {
	statuses := s.statuses(ctx, leaderTimeout, partitionsOf(st))
	info = s.summarise(st, statuses)
	s.addLeaders(&info)
	for _, sink := range sinks {
		info.Sinks = append(info.Sinks, streams.Sink{Name: sink.Name, Marker: streams.Marker(sink.Marker), Oldest: sink.Oldest, TimeMillis: sink.Time})
	}
	for _, p := range statuses {
		if p.Err != nil {
			return info, p.Err
		}
	}
	if st.Config[streamlog.IcebergLocation] != "" && s.ExportError != nil {
		info.Export = &streams.Export{Lag: s.Log.ExportLag(st)}
		if err := s.ExportError(st); err != nil {
			info.Export.Error = err.Error()
			info.Export.Diverged = errors.Is(err, streamlog.ErrConflict)
		}
	}
	info.Holds, err = s.holdsOf(ctx, st)
	return info, err
}
