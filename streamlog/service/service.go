// Package service executes the HTTP API's requests for streams and consumer groups on a [streamlog.Log]. Package web
// decodes, authorises and audits them.
//
// A [Service] uses the root's log, which reaches the partitions of all shards. While one shard is down, a request that needs it fails as
// unavailable, and a summary says what it omits. A [Broker] serves jobs from the shards of one agent. Both are safe for concurrent use.
package service

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"maps"
	"sync/atomic"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/batch"
	"github.com/weirflow/weir/streamlog/journal"
	"github.com/weirflow/weir/streamlog/replica"
)

// Service holds what the requests need. Log and Coordinator are required.
type Service struct {
	Log         *streamlog.Log
	Coordinator Coordinator
	// Partitions is the number of partitions of a stream whose creator does not choose one.
	Partitions int32
	// ExportError, if set, returns why the export of a stream fails, or nil.
	ExportError func(streamlog.Stream) error
	// Brokers and Spread are nil if the streams cannot be spread. Spread is idempotent, and returns a message for the user.
	Brokers func() []BrokerInfo
	Spread  func(context.Context) (string, error)
	// The following fields are for Status. Replicas is nil unless the storage is replicated.
	Storage, Leader string
	Replicas        *replica.Store
	Misconfigured   func() []string
	// Refused returns the agents that may not be brokers, with the reasons.
	Refused func() []streams.Broker
	// ReplicaStatus covers all shards. Default: the status of Replicas.
	ReplicaStatus func() (replica.Status, error)

	// local restricts reads to the partitions that Log leads.
	local bool
	// relayed counts the bytes that jobs have exchanged with other shards through this service.
	relayed atomic.Int64
}

var codes = []struct {
	err  error
	code api.ErrorCode
	hint string
}{
	{streamlog.ErrNotFound, api.CodeNotFound, "weir stream list shows the streams and their partitions"},
	{streamlog.ErrExists, api.CodeConflict, ""},
	{streamlog.ErrInvalidName, api.CodeInvalid, ""},
	{streamlog.ErrInvalidPartitions, api.CodeInvalid, ""},
	{streamlog.ErrInvalidConfig, api.CodeInvalid, ""},
	{streamlog.ErrOutOfRange, api.CodeConflict, "choose a retained offset"},
	{streamlog.ErrOffsetsFull, api.CodeConflict, ""},
	{streamlog.ErrUnavailable, api.CodeUnavailable, ""},
	{streamlog.ErrNotLeader, api.CodeUnavailable, brokersHint},
	{streamlog.ErrNoMove, api.CodeConflict, ""},
	{streamlog.ErrBucket, api.CodeUnavailable, "check the agent's access to streams.bucket"},
	{streamlog.ErrClosed, api.CodeTimeout, "the request may have taken effect: check before you retry"},
	{journal.ErrUnreachable, api.CodeUnavailable, "weir stream status shows the replicas"},
	{journal.ErrFenced, api.CodeUnavailable, "try again in a moment"},
	{streamlog.ErrConflict, api.CodeConflict, ""},
	{streamlog.ErrHeld, api.CodeConflict, ""},
	{streamlog.ErrReadOnly, api.CodeConflict, ""},
	{batch.ErrInvalid, api.CodeInvalid, ""},
	{batch.ErrCorrupt, api.CodeInvalid, ""},
	{streamlog.ErrCorrupt, api.CodeInternal, "restore the file from a backup, or delete its records with weir stream truncate"},
	{batch.ErrTooLarge, api.CodeTooLarge, "raise that setting, or send smaller records"},
}

// apiError translates an error of the log, and returns any other unchanged.
func apiError(err error) error {
	for _, c := range codes {
		if errors.Is(err, c.err) {
			return api.Errorf(c.code, "%v", err).WithHint("%s", c.hint)
		}
	}
	return err
}

// idOf formats a stream's ID as Kafka's tools do.
func idOf(st streamlog.Stream) string { return base64.RawURLEncoding.EncodeToString(st.ID[:]) }

// find returns a stream. If id is not empty, it must be the stream's.
func (s *Service) find(name, id string) (streamlog.Stream, error) {
	st, err := s.Log.Stream(name)
	if err == nil && id != "" && id != idOf(st) {
		return st, api.Errorf(api.CodeConflict, "stream %q has been deleted and created again", name).WithHint("start again to use the new stream")
	}
	return st, apiError(err)
}

// changed returns a stream after a change that ended with err. An offline partition does not make the change look failed.
func (s *Service) changed(ctx context.Context, name string, err error) (streams.Info, error) {
	if err != nil {
		return streams.Info{}, apiError(err)
	}
	return s.DescribePartially(ctx, name)
}

func applySpec(st *streamlog.Stream, spec streams.Spec) error {
	st.Partitions = cmp.Or(spec.Partitions, st.Partitions)
	maps.Copy(st.Config, spec.Config)
	for _, name := range spec.Unset {
		if _, both := spec.Config[name]; both {
			return api.Errorf(api.CodeInvalid, "%.100q is both set and unset", name)
		}
		delete(st.Config, name)
		if err := (streamlog.Config{name: st.Config.Get(name)}).Validate(); err != nil { // the name is misspelt
			return err
		}
	}
	return nil
}

// Create creates a stream.
func (s *Service) Create(ctx context.Context, name string, spec streams.Spec) (streams.Info, error) {
	st := streamlog.Stream{Name: name, Partitions: s.Partitions, Config: streamlog.Config{}}
	err := applySpec(&st, spec)
	if err == nil {
		_, err = s.Log.Create(ctx, st, false)
	}
	return s.changed(ctx, name, err)
}

// Alter changes the settings of a stream, or adds partitions.
func (s *Service) Alter(ctx context.Context, name string, spec streams.Spec) (streams.Info, error) {
	var altered streamlog.Stream
	err := s.Log.Alter(ctx, name, false, func(st *streamlog.Stream) error {
		altered = *st
		return applySpec(st, spec)
	})
	if err == nil && spec.ReleaseHolds {
		err = s.Log.ReleaseHolds(ctx, altered)
	}
	return s.changed(ctx, name, err)
}

// Delete deletes a stream.
func (s *Service) Delete(ctx context.Context, name, id string) (api.Done, error) {
	st, err := s.find(name, id)
	if err == nil {
		err = s.Log.Delete(ctx, st)
	}
	return api.Done{Message: fmt.Sprintf("deleted stream %q", name)}, apiError(err)
}

// partitionsAt checks that positions name different partitions of a stream, and returns those.
func (s *Service) partitionsAt(name string, positions streams.Positions) (partitions []streamlog.Partition, _ error) {
	if _, err := s.find(name, positions.ID); err != nil {
		return nil, err
	}
	if len(positions.Items) == 0 {
		return nil, api.Errorf(api.CodeInvalid, "the request names no partition")
	}
	named := map[int32]bool{}
	for _, at := range positions.Items {
		p := streamlog.Partition{Stream: name, Index: at.Partition}
		if named[p.Index] {
			return nil, api.Errorf(api.CodeInvalid, "the request names %s twice", p)
		}
		named[p.Index] = true
		partitions = append(partitions, p)
	}
	return partitions, nil
}

// checkOffsets returns the error of the first offline partition, and that of the first position that is beyond the end of its partition.
func checkOffsets(name string, positions []streams.Position, statuses []streamlog.PartitionStatus) (offline, invalid error) {
	for i, at := range positions {
		switch r := statuses[i]; {
		case isUnavailable(r.Err):
			offline = cmp.Or(offline, r.Err)
		case r.Err != nil:
			return offline, r.Err
		case at.Offset < 0 || at.Offset > r.End:
			p := streamlog.Partition{Stream: name, Index: at.Partition}
			return offline, apiError(fmt.Errorf("%w: %s starts at %d and ends at %d", streamlog.ErrOutOfRange, p, r.Start, r.End))
		}
	}
	return offline, nil
}

// resolve checks positions, and raises them to the start offsets of their partitions.
func (s *Service) resolve(ctx context.Context, name string, positions streams.Positions) (map[streamlog.Partition]int64, error) {
	partitions, err := s.partitionsAt(name, positions)
	if err != nil {
		return nil, err
	}
	statuses := s.statuses(ctx, leaderTimeout, partitions)
	offsets := map[streamlog.Partition]int64{}
	for i, p := range partitions {
		offsets[p] = max(positions.Items[i].Offset, statuses[i].Start)
	}
	offline, err := checkOffsets(name, positions.Items, statuses)
	return offsets, cmp.Or(err, offline)
}

// Truncate deletes the records before some positions.
func (s *Service) Truncate(ctx context.Context, name string, before streams.Positions) (streams.Info, error) {
	offsets, err := s.resolve(ctx, name, before)
	if err == nil {
		err = s.Log.DeleteRecords(ctx, offsets)
	}
	return s.changed(ctx, name, err)
}

// OffsetsAt returns, for each partition, the offset of the first record whose timestamp is t or later, or its end.
func (s *Service) OffsetsAt(ctx context.Context, name string, t int64) (streams.Positions, error) {
	info, err := s.Describe(name) // before the search, so that a record that arrives meanwhile is not skipped
	if err != nil {
		return streams.Positions{}, err
	}
	found, err := s.Log.FirstAtAll(ctx, partitionsOf(streamlog.Stream{Name: name, Partitions: info.Partitions}), t)
	out := streams.Positions{ID: info.ID}
	for i, at := range found {
		if at.Offset < 0 {
			at.Offset = info.Ranges[i].End
		}
		out.Items = append(out.Items, streams.Position{Partition: int32(i), Offset: at.Offset})
	}
	return out, apiError(err)
}

// Backup writes a backup of all streams.
func (s *Service) Backup(ctx context.Context, to io.Writer) error {
	return apiError(s.Log.Backup(ctx, to))
}
