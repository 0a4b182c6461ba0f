package dataflow

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/weirflow/weir/database/internal/zset"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// Input is a stored relation as a job reads it: an unbounded table, whose changes the job's owner pushes.
type Input struct {
	Relation uint32
	Columns  table.Schema
	// Key is the unique key, if Unique is set.
	Key                []int
	Unique, AppendOnly bool
	// Primary is the primary key of a table or a source, or nil.
	Primary []int
	// Padded has the columns that were declared as char(n).
	Padded []int

	job *Job
}

// Schema implements [logical.Table].
func (in *Input) Schema() table.Schema { return in.Columns }

// Properties implements [logical.Provider].
func (in *Input) Properties() table.Properties {
	return table.Properties{Unbounded: true, Retracting: !in.AppendOnly}
}

// Statistics implements [logical.Provider].
func (*Input) Statistics(...string) table.Statistics { return table.Statistics{} }

// Supports implements [logical.Provider].
func (*Input) Supports(table.Predicate) table.Support { return table.Unsupported }

// UniqueKey implements [physical.KeyedTable].
func (in *Input) UniqueKey() ([]int, bool) { return in.Key, in.Unique }

// PrimaryKey implements [bind.PrimaryKeyTable].
func (in *Input) PrimaryKey() []int { return in.Primary }

// PaddedColumns implements [bind.PaddedTable].
func (in *Input) PaddedColumns() []int { return in.Padded }

// Source adds a feed to the job.
func (in *Input) Source(r table.ScanRequest) operator.Source[table.Chunk] {
	f := &feed{input: in, queue: make(chan item, 4), assigned: make(chan struct{}), passed: make(chan struct{}, 1), watermark: flow.MinTime}
	for _, name := range r.Columns {
		f.columns = append(f.columns, in.Columns.Find(name))
	}
	in.job.feeds = append(in.job.feeds, f)
	return f
}

// item is a block or some chunks with the watermark after them, or a request to report that the items before it were emitted.
type item struct {
	block     string
	chunks    []table.Chunk
	watermark flow.Time
	drain     bool
}

// feed is the source of one scan. It has a single split, whose position is a checkpoint of the database.
type feed struct {
	input   *Input
	columns []int
	queue   chan item
	// passed receives a value for each drain request, and for each snapshot of the split.
	passed chan struct{}
	// position is what the next snapshot stores.
	position atomic.Uint64

	// assigned is closed once restored and wake are set.
	assigned chan struct{}
	restored bool
	wake     func()

	pushed    bool      // since the last drain; it belongs to the job's owner
	watermark flow.Time // It belongs to the task.
}

const feedSplit = "changes"

// Info implements [operator.Source].
func (f *feed) Info() operator.SourceInfo {
	return operator.SourceInfo{Kind: "relation", Unbounded: true, Assign: operator.AssignSpread, Snapshot: f.input.job.Snapshot}
}

// Enumerator implements [operator.Source].
func (*feed) Enumerator() (operator.Enumerator, error) { return &feedEnumerator{}, nil }

// Reader implements [operator.Source].
func (f *feed) Reader(ctx *operator.ReaderContext) (operator.Reader[table.Chunk], error) {
	return &feedReader{feed: f, wake: ctx.Wake, rows: zset.NewDecoder(logical.ColumnTypes(f.input.Columns.Columns), f.columns)}, nil
}

// WatermarkGenerator implements [exec.WatermarkSource].
func (f *feed) WatermarkGenerator() operator.WatermarkGenerator { return f }

// Observe implements [operator.WatermarkGenerator].
func (*feed) Observe([]flow.Time) {}

// Watermark implements [operator.WatermarkGenerator].
func (f *feed) Watermark() flow.Time { return f.watermark }

type feedEnumerator struct{ found bool }

func (e *feedEnumerator) Discover(context.Context) (d operator.Discovery, _ error) {
	d.Done = true
	if !e.found {
		e.found = true
		d.Splits = []operator.Split{{ID: feedSplit}}
	}
	return d, nil
}

func (*feedEnumerator) Finished([]string)         {}
func (*feedEnumerator) Snapshot() ([]byte, error) { return []byte{1}, nil }
func (e *feedEnumerator) Restore([]byte) error    { e.found = true; return nil }
func (*feedEnumerator) Close() error              { return nil }

// ErrRetraction is the cause of the failure of a job that was planned for an append-only input, and receives a retraction.
var ErrRetraction = errors.New("an input that was append-only has retracted a row")

func retractionFailure() error {
	return &flow.Failure{Domain: flow.DomainUser, Message: ErrRetraction.Error(), Cause: ErrRetraction}
}

type feedReader struct {
	feed  *feed
	wake  func()
	owner bool
	rows  *zset.Decoder
	// current is what is left of an item, and entry what is left of the weight of its last entry.
	current item
	entry   zset.Entry
}

func (r *feedReader) Add(s operator.Split) error {
	f := r.feed
	if f.restored = len(s.Data) > 0; f.restored {
		position, n := binary.Uvarint(s.Data)
		if n <= 0 {
			return fmt.Errorf("the position %x is not valid", s.Data)
		}
		f.position.Store(position)
	}
	r.owner = true
	f.wake = r.wake
	r.current.watermark = flow.MinTime
	close(f.assigned)
	return nil
}

func (r *feedReader) Read(into *operator.Records[table.Chunk], _ int) (operator.Status, error) {
	for r.current.block == "" && r.entry.Weight == 0 {
		if chunks := r.current.chunks; len(chunks) > 0 {
			r.current.chunks = chunks[1:]
			into.Split = feedSplit
			into.Values = append(into.Values, project(&chunks[0], r.feed.columns))
			return operator.More, nil
		}
		if r.current.watermark > r.feed.watermark {
			// A source emits its watermark at once only if it waits. Which rows are late must not depend on timing.
			r.feed.watermark = r.current.watermark
			r.wake()
			return operator.WaitForWake, nil
		}
		select {
		case r.current = <-r.feed.queue:
			if r.current.drain {
				r.feed.passed <- struct{}{}
			}
		default:
			return operator.WaitForWake, nil
		}
	}
	// The last row of a chunk is free for an insertion, so that the halves of an update stay together.
	for retracted := false; r.rows.Len() < eval.RowsPerChunk-1 || retracted && r.rows.Len() < eval.RowsPerChunk; {
		if r.entry.Weight == 0 {
			if r.current.block == "" {
				break
			}
			r.entry, r.current.block = zset.Cut(r.current.block)
		}
		if retracted = r.entry.Weight < 0; !retracted {
			r.entry.Weight--
		} else {
			r.entry.Weight++
			if r.feed.input.AppendOnly {
				return operator.More, retractionFailure()
			}
		}
		r.rows.Add(r.entry.Row, retracted)
	}
	into.Split, into.Values = feedSplit, append(into.Values, *r.rows.Take())
	return operator.More, nil
}

func (r *feedReader) Snapshot() ([]operator.Split, error) {
	if !r.owner {
		return nil, nil
	}
	split := operator.Split{ID: feedSplit, Data: binary.AppendUvarint(nil, r.feed.position.Load())}
	r.feed.passed <- struct{}{}
	return []operator.Split{split}, nil
}

func (*feedReader) Where() string      { return "" }
func (*feedReader) Pause(string, bool) {}
func (*feedReader) Close() error       { return nil }
