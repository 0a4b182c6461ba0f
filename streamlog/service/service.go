// Package service executes the HTTP API's requests for streams and consumer groups on a [streamlog.Log]. Package web
// decodes, authorises and audits them.
//
// A Service is safe for concurrent use.
package service

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"maps"

	"golang.org/x/sync/errgroup"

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
	// The remaining fields are for Status. Replicas is nil unless the storage is replicated.
	Storage, Leader string
	Replicas        *replica.Store
	Misconfigured   func() []string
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

func (s *Service) describe(st streamlog.Stream) streams.Info {
	info := streams.Info{Name: st.Name, ID: idOf(st), Partitions: st.Partitions, Config: st.Config, Defaults: s.Log.Defaults().Inherited(st.Config)}
	for i := range st.Partitions {
		p := streamlog.Partition{Stream: st.Name, Index: i}
		stable, _ := s.Log.StableRange(p)
		offsets, _ := s.Log.Range(p) // empty if the stream has just been deleted
		r := streams.Range{Partition: i, Start: offsets.Start, End: offsets.End, Bytes: s.Log.Size(p), Unstable: max(offsets.End-stable.End, 0)}
		info.Ranges = append(info.Ranges, r)
		info.Records = info.Records + r.End - r.Start
		info.Bytes += r.Bytes
	}
	return info
}

// List returns up to limit streams whose names sort after the cursor.
func (s *Service) List(cursor string, limit int) streams.List {
	list := streams.List{Items: []streams.Info{}}
	for _, st := range s.Log.Streams() {
		if len(list.Items) == limit {
			list.Next = list.Items[limit-1].Name
			break
		}
		if st.Name > cursor {
			info := s.describe(st)
			info.Ranges = nil
			list.Items = append(list.Items, info)
		}
	}
	return list
}

// Describe returns a stream with the offsets of its partitions.
func (s *Service) Describe(name string) (streams.Info, error) {
	st, err := s.find(name, "")
	info := s.describe(st)
	info.Holds = s.holdsOf(st)
	for _, sink := range s.Log.Sinks(st) {
		info.Sinks = append(info.Sinks, streams.Sink{Name: sink.Name, Marker: streams.Marker(sink.Marker), Oldest: sink.Oldest, TimeMillis: sink.Time})
	}
	if st.Config[streamlog.IcebergLocation] != "" && s.ExportError != nil {
		info.Export = &streams.Export{Lag: s.Log.ExportLag(st)}
		if err := s.ExportError(st); err != nil {
			info.Export.Error = err.Error()
			info.Export.Diverged = errors.Is(err, streamlog.ErrConflict)
		}
	}
	return info, err
}

// changed returns a stream after a change that ended with err.
func (s *Service) changed(name string, err error) (streams.Info, error) {
	if err != nil {
		return streams.Info{}, apiError(err)
	}
	return s.Describe(name)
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
	return s.changed(name, err)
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
	return s.changed(name, err)
}

// Delete deletes a stream.
func (s *Service) Delete(ctx context.Context, name, id string) (api.Done, error) {
	st, err := s.find(name, id)
	if err == nil {
		err = s.Log.Delete(ctx, st)
	}
	return api.Done{Message: fmt.Sprintf("deleted stream %q", name)}, apiError(err)
}

// resolve checks that positions name different partitions of a stream, and that none is beyond its end.
func (s *Service) resolve(name string, positions streams.Positions) (map[streamlog.Partition]int64, error) {
	if _, err := s.find(name, positions.ID); err != nil {
		return nil, err
	}
	if len(positions.Items) == 0 {
		return nil, api.Errorf(api.CodeInvalid, "the request names no partition")
	}
	offsets := map[streamlog.Partition]int64{}
	for _, at := range positions.Items {
		p := streamlog.Partition{Stream: name, Index: at.Partition}
		if _, twice := offsets[p]; twice {
			return nil, api.Errorf(api.CodeInvalid, "the request names %s twice", p)
		}
		r, err := s.Log.Range(p)
		if err == nil && (at.Offset < 0 || at.Offset > r.End) {
			err = fmt.Errorf("%w: %s starts at %d and ends at %d", streamlog.ErrOutOfRange, p, r.Start, r.End)
		}
		if err != nil {
			return nil, apiError(err)
		}
		offsets[p] = at.Offset
	}
	return offsets, nil
}

// Truncate deletes the records before some positions.
func (s *Service) Truncate(ctx context.Context, name string, before streams.Positions) (streams.Info, error) {
	offsets, err := s.resolve(name, before)
	if err == nil {
		err = s.Log.DeleteRecords(ctx, offsets)
	}
	return s.changed(name, err)
}

// maxSearches is the number of partitions that a request searches at once, because each may wait for the bucket.
const maxSearches = 8

// OffsetsAt returns, for each partition, the offset of the first record whose timestamp is t or later, or its end.
func (s *Service) OffsetsAt(ctx context.Context, name string, t int64) (streams.Positions, error) {
	info, err := s.Describe(name) // before the search, so that a record that arrives meanwhile is not skipped
	out := streams.Positions{ID: info.ID, Items: make([]streams.Position, len(info.Ranges))}
	searches, ctx := errgroup.WithContext(ctx)
	searches.SetLimit(maxSearches)
	for i, r := range info.Ranges {
		searches.Go(func() error {
			if err := ctx.Err(); err != nil {
				return err
			}
			reader := s.Log.NewReader()
			defer reader.Close()
			found, err := reader.FirstAt(streamlog.Partition{Stream: name, Index: r.Partition}, t)
			if found.Offset < 0 {
				found.Offset = r.End
			}
			out.Items[i] = streams.Position{Partition: r.Partition, Offset: found.Offset}
			return err
		})
	}
	return out, cmp.Or(err, apiError(searches.Wait()))
}

// Backup writes a backup of all streams.
func (s *Service) Backup(ctx context.Context, to io.Writer) error {
	return apiError(s.Log.Backup(ctx, to))
}
