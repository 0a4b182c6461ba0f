package stream

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/engine/streamuse"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/operator/discovery"
	"github.com/weirflow/weir/table"
)

// SourceOptions configure a [Source]. The zero value reads all retained records, and then follows new ones.
type SourceOptions struct {
	Connection

	// StartAt starts each partition at its first record with that timestamp or a later one. StartAgo is the same for a
	// time before the job's first start. StartLatest skips the existing records. At most one may be set, and a job that
	// resumes ignores them.
	StartAt     time.Time
	StartAgo    time.Duration
	StartLatest bool

	// Bounded ends the source with the records that the stream has when the job first starts.
	Bounded bool
	// AsOf makes the source bounded, and selects an earlier version of the stream.
	AsOf Version
	// Unordered lets a bounded source read parts of a partition in parallel. The result must not depend on their order.
	Unordered bool
}

// Version selects what a stream contained at one moment, apart from the records that have been deleted since. Sources
// with the same version see the same checkpoints of a job that writes to their streams.
type Version struct {
	// Time selects the records that were appended up to that time, whatever their timestamps.
	Time time.Time
	// Checkpoint selects the records that were present when a job had committed that checkpoint. Job may be empty if
	// only one job has written to the stream. weir stream describe lists both.
	Checkpoint uint64
	Job        string
}

func (v Version) request() streams.VersionRequest {
	r := streams.VersionRequest{Checkpoint: v.Checkpoint, Job: v.Job}
	if !v.Time.IsZero() {
		r.TimeMillis = max(v.Time.UnixMilli(), 1)
	}
	return r
}

// Source reads a stream. The timestamp of each record becomes its event time.
func Source[T any](name string, decode Decoder[T], o SourceOptions) operator.Source[T] {
	o.Bounded = o.Bounded || o.AsOf != Version{}
	return &source[T]{sourceConfig{name: name, SourceOptions: o}, decode}
}

type sourceConfig struct {
	name string
	SourceOptions
	// after is where the archive of the stream with the ID afterID ends, if the source continues it.
	after   table.Position
	afterID string
}

type source[T any] struct {
	sourceConfig
	decode Decoder[T]
}

// Validate checks the options before the job runs.
func (s *source[T]) Validate() error {
	switch at, ago := !s.StartAt.IsZero(), s.StartAgo != 0; {
	case s.name == "" || s.decode == nil:
		return errors.New("stream: a source needs the name of a stream, and a decoder such as stream.JSON")
	case at && ago || s.StartLatest && (at || ago) || s.StartAgo < 0:
		return errors.New("stream: set at most one of StartAt, a positive StartAgo and StartLatest")
	}
	return nil
}

func (s *source[T]) Reader(ctx *operator.ReaderContext) (operator.Reader[T], error) {
	r, err := newReader(&s.sourceConfig, ctx)
	if err != nil {
		return nil, err
	}
	return &decodingReader[T]{r, s.decode}, nil
}

// end describes where the source ends.
func (s *sourceConfig) end() string {
	switch {
	case s.AsOf.Checkpoint != 0:
		return strings.TrimSpace(fmt.Sprintf("checkpoint %d %s", s.AsOf.Checkpoint, s.AsOf.Job))
	case !s.AsOf.Time.IsZero():
		return s.AsOf.Time.UTC().Format(time.RFC3339Nano)
	case s.Bounded:
		return "latest"
	}
	return "unbounded"
}

func (s *sourceConfig) Info() operator.SourceInfo {
	info := operator.SourceInfo{
		Kind: "stream", Attrs: []graph.Attr{{Key: "stream", Value: s.name, Role: graph.Reads}, {Key: "end", Value: s.end()}}, Unbounded: !s.Bounded,
	}
	if !s.Bounded || !s.Unordered {
		info.Assign = operator.AssignSpread
	}
	return info
}

func (s *sourceConfig) Enumerator() (operator.Enumerator, error) {
	opened, err := s.open()
	if err != nil {
		return nil, err
	}
	return &enumerator{session: opened, config: s}, nil
}

// position is the stored form of a split. Its Start is the offset of the next record.
type position struct {
	Stream string `json:"stream"`
	ID     string `json:"id"`
	Pin    string `json:"pin,omitempty"`
	streams.Split
}

func (p position) encode(id string) operator.Split {
	data, _ := json.Marshal(p) // it has only strings and numbers
	return operator.Split{ID: id, Data: data, Size: max(p.End-p.Start, 0)}
}

// discoveryInterval is how often an unbounded source looks for new partitions.
const discoveryInterval = 15 * time.Second

type enumerator struct {
	*session
	config *sourceConfig
	state  enumeratorState
}

// enumeratorState is zero until the first discovery.
type enumeratorState struct {
	Stream     string `json:"stream"`
	ID         string `json:"id"`
	End        string `json:"end"`
	Partitions int32  `json:"partitions"`
}

func (e *enumerator) Discover(ctx context.Context) (d operator.Discovery, err error) {
	defer func() { streamuse.Note(e.state.ID) }()
	switch {
	case e.state.ID == "":
		err = e.retry(ctx, discovery.From(ctx).Log, 2*requestTimeout, func(ctx context.Context, c *client.Client) (err error) {
			d.Splits, err = e.firstSplits(ctx, c)
			return err
		})
	case !e.config.Bounded:
		// The readers report an outage, or a stream that has been replaced.
		_ = e.try(ctx, firstContactLimit, func(ctx context.Context, c *client.Client) error {
			info, err := describe(ctx, c, e.config.name, e.state.ID)
			for ; err == nil && e.state.Partitions < info.Partitions; e.state.Partitions++ {
				d.Splits = append(d.Splits, e.split(streams.Split{Partition: e.state.Partitions, End: -1}, ""))
			}
			return err
		})
	}
	d.Done = e.config.Bounded
	d.After = discoveryInterval
	return d, err
}

func (e *enumerator) split(s streams.Split, pin string) operator.Split {
	id := fmt.Sprintf("%s/%d", e.state.Stream, s.Partition)
	if s.End >= 0 {
		id += fmt.Sprintf("@%d", s.Start)
	}
	return position{e.state.Stream, e.state.ID, pin, s}.encode(id)
}

// firstSplits also pins the version for an unbounded source, so that retention does not overtake it before its first read.
func (e *enumerator) firstSplits(ctx context.Context, c *client.Client) (splits []operator.Split, err error) {
	info, err := c.Stream(ctx, e.config.name)
	if err != nil {
		return nil, err
	}
	starts, err := e.config.starts(ctx, c, info)
	if err != nil {
		return nil, err
	}
	version, err := c.PinStreamVersion(ctx, info.Name, e.config.AsOf.request())
	if err != nil {
		return nil, err
	}
	if version.ID != info.ID {
		return nil, fmt.Errorf("stream %q has just been created again", info.Name)
	}
	if e.config.after != nil { // Retention may have advanced before the pin.
		if info, err = describe(ctx, c, info.Name, info.ID); err == nil {
			_, err = e.config.archiveEnds(info)
		}
		if err != nil {
			return nil, err
		}
	}
	e.state = enumeratorState{info.Name, info.ID, e.config.end(), info.Partitions}
	var ranges []streams.Split
	for _, s := range version.Splits {
		s.Start = max(s.Start, starts[s.Partition])
		if n := len(ranges); n > 0 && ranges[n-1].Partition == s.Partition && (!e.config.Unordered || !e.config.Bounded) {
			ranges[n-1].End = s.End
		} else if s.Start < s.End {
			ranges = append(ranges, s)
		}
	}
	if !e.config.Bounded {
		ranges = unboundedRanges(info, ranges, starts)
		version.Pin = ""
	}
	for _, s := range ranges {
		splits = append(splits, e.split(s, version.Pin))
	}
	return splits, nil
}

// unboundedRanges starts each partition with its history, or else at its end.
func unboundedRanges(info streams.Info, history []streams.Split, starts map[int32]int64) (all []streams.Split) {
	for _, r := range info.Ranges {
		s := streams.Split{Partition: r.Partition, Start: max(r.End-r.Unstable, starts[r.Partition]), End: -1}
		if len(history) > 0 && history[0].Partition == r.Partition {
			s.Start = history[0].Start
			history = history[1:]
		}
		all = append(all, s)
	}
	return all
}

// starts returns the offsets before which records are skipped.
func (s *sourceConfig) starts(ctx context.Context, c *client.Client, info streams.Info) (map[int32]int64, error) {
	if s.after != nil {
		return s.archiveEnds(info)
	}
	starts, at := map[int32]int64{}, s.StartAt
	if s.StartLatest {
		for _, r := range info.Ranges {
			starts[r.Partition] = r.End - r.Unstable
		}
	}
	if s.StartAgo > 0 {
		at = time.Now().Add(-s.StartAgo)
	}
	if at.IsZero() {
		return starts, nil
	}
	found, err := c.StreamOffsets(ctx, s.name, at)
	for _, p := range found.Items {
		starts[p.Partition] = p.Offset
	}
	return starts, err
}

func (*enumerator) Finished([]string) {}

func (e *enumerator) Snapshot() ([]byte, error) { return json.Marshal(e.state) }

func (e *enumerator) Restore(data []byte) error {
	switch err := json.Unmarshal(data, &e.state); {
	case err != nil:
		return fmt.Errorf("stream: decoding the state of the source: %w", err)
	case e.state.Stream != e.config.name: // the engine has required consent to drop the positions
		e.state = enumeratorState{}
	case e.state.End != e.config.end():
		return flow.CodeStateUnusable.Wrap(permanent("the end of the source of stream %q has changed from %s to %s", e.config.name,
			e.state.End, e.config.end()),
			flow.StartFresh.Remedy().Prefix("change it back, or "))
	}
	return nil
}
