package replica

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/klauspost/compress/s2"
	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

const (
	// segmentBytes is the size of the rows of all tables that the writer holds, and then stages as one file.
	segmentBytes = 4 << 20
	// inlineBytes is the size up to which the last segment is stored in the checkpoint's manifest.
	inlineBytes = 16 << 10
	// keptBytes is the size of the buffer that the writer keeps for a table between segments.
	keptBytes = 64 << 10
)

// prepared is what the writer hands to the committer.
type prepared struct {
	Job      string       `msgpack:"job"`
	Operator string       `msgpack:"operator"`
	Attempt  flow.Attempt `msgpack:"attempt"`
	Records  int64        `msgpack:"records"`
	// Resync is the value of that option.
	Resync   string        `msgpack:"resync,omitempty"`
	Segments []segment     `msgpack:"segments,omitempty"`
	Tables   []stagedTable `msgpack:"tables,omitempty"`
}

// segment has compressed runs, in a file or inline.
type segment struct {
	File   *checkpoint.File `msgpack:"file,omitempty"`
	Inline []byte           `msgpack:"inline,omitempty"`
}

// stagedTable is what a checkpoint changes in one table.
type stagedTable struct {
	ID int32 `msgpack:"id"`
	// Versions are the definitions, as JSON. The first is that before the checkpoint, unless New is set.
	Versions [][]byte `msgpack:"versions"`
	New      bool     `msgpack:"new,omitempty"`
	// Truncate indicates that the table was truncated before the first run.
	Truncate bool            `msgpack:"truncate,omitempty"`
	Runs     []run           `msgpack:"runs,omitempty"`
	Removals []stagedRemoval `msgpack:"removals,omitempty"`
}

// run is consecutive rows of a table, each after its [Op]. They have one definition, and come either from a snapshot or from
// the log.
type run struct {
	Version  int  `msgpack:"version"`
	Snapshot bool `msgpack:"snapshot,omitempty"`
	Segment  int  `msgpack:"segment"`
	Offset   int  `msgpack:"offset"`
	Size     int  `msgpack:"size"`
}

// tableBuffer is a table in the writer.
type tableBuffer struct {
	stagedTable
	changed, forgotten bool
	// open are the runs in rows. Their offsets refer to it.
	open []run
	rows []byte
}

type stageWriter struct {
	task     *operator.WriterContext
	resync   string
	tables   map[int32]*tableBuffer
	buffered int
	segments []segment
	records  int64
	packed   []byte
}

// NewStageWriter returns the writer of a target whose committer comes from this package.
func NewStageWriter(j *Job, task *operator.WriterContext) (operator.Writer[Record], error) {
	if task.Staging == nil {
		return nil, errors.New("this run has no storage in which to stage rows until their checkpoint completes")
	}
	return &stageWriter{task: task, resync: j.Resync, tables: map[int32]*tableBuffer{}}, nil
}

func (w *stageWriter) Write(b *flow.Batch[Record]) error {
	w.records += int64(len(b.Values))
	var t *tableBuffer
	bytes := 0
	for i := range b.Values {
		r := &b.Values[i]
		if t == nil || t.ID != r.Table {
			if t = w.tables[r.Table]; t == nil {
				t = &tableBuffer{stagedTable: stagedTable{ID: r.Table, New: r.Op == define}}
				w.tables[r.Table] = t
			}
		}
		if r.Op >= truncate {
			t.control(r)
			continue
		}
		version := len(t.Versions) - 1
		snapshot := r.Op >= Copy
		if n := len(t.open); n == 0 || t.open[n-1].Version != version || t.open[n-1].Snapshot != snapshot {
			t.open = append(t.open, run{Version: version, Snapshot: snapshot, Offset: len(t.rows)})
			t.changed = true
		}
		t.rows = append(append(t.rows, byte(r.Op)), r.Data...)
		t.open[len(t.open)-1].Size += 1 + len(r.Data)
		bytes += 1 + len(r.Data)
	}
	w.task.Metrics.Bytes.Add(int64(bytes))
	w.buffered += bytes
	if w.buffered < segmentBytes {
		return nil
	}
	return w.flush(false)
}

func (t *tableBuffer) control(r *Record) {
	switch r.Op {
	case truncate:
		t.Truncate = true
		t.changed = true
		t.Runs = nil
		t.open = t.open[:0]
		t.rows = t.rows[:0]
	case define:
		t.Versions = append(t.Versions, slices.Clone(r.Data))
		t.changed = true
	case remove:
		t.Removals = append(t.Removals, stagedRemoval{len(t.Versions) - 1, slices.Clone(r.Data)})
	case declare:
		if len(t.Versions) == 0 { // Otherwise the source has reconnected.
			t.Versions = [][]byte{slices.Clone(r.Data)}
		}
	default:
		t.forgotten = true
	}
}

// flush turns the open runs into a segment.
func (w *stageWriter) flush(last bool) error {
	data := w.packed[:0]
	for _, id := range slices.Sorted(maps.Keys(w.tables)) {
		t := w.tables[id]
		for _, r := range t.open {
			rows := t.rows[r.Offset : r.Offset+r.Size]
			data = slices.Grow(data, s2.MaxEncodedLen(len(rows)))
			r.Segment, r.Offset, r.Size = len(w.segments), len(data), len(s2.Encode(data[len(data):cap(data)], rows))
			data, t.Runs = data[:r.Offset+r.Size], append(t.Runs, r)
		}
		t.open = t.open[:0]
		t.rows = t.rows[:0]
		if cap(t.rows) > keptBytes {
			t.rows = nil
		}
	}
	w.buffered = 0
	w.packed = data
	if last || cap(data) > 2*segmentBytes {
		w.packed = nil
	}
	switch {
	case len(data) == 0:
		return nil
	case last && len(data) <= inlineBytes:
		w.segments = append(w.segments, segment{Inline: data})
		return nil
	}
	file, err := w.stage(data)
	if err != nil {
		return fmt.Errorf("staging rows: %w", err)
	}
	w.segments = append(w.segments, segment{File: &file})
	return nil
}

func (w *stageWriter) stage(data []byte) (checkpoint.File, error) {
	file, err := w.task.Staging.Create(w.task.Context, "replication")
	if err != nil {
		return checkpoint.File{}, err
	}
	defer file.Abort()
	if _, err := file.Write(data); err != nil {
		return checkpoint.File{}, err
	}
	return file.Commit()
}

func (w *stageWriter) Prepare(flow.Barrier) ([]byte, error) {
	if w.records == 0 {
		return nil, nil
	}
	if err := w.flush(true); err != nil {
		return nil, err
	}
	p := prepared{Job: string(w.task.Job), Operator: string(w.task.Operator), Attempt: w.task.Attempt, Records: w.records,
		Resync: w.resync, Segments: w.segments}
	for _, id := range slices.Sorted(maps.Keys(w.tables)) {
		t := w.tables[id]
		if t.changed {
			p.Tables = append(p.Tables, t.stagedTable)
			t.changed = false
			t.stagedTable = stagedTable{ID: id, Versions: t.Versions[len(t.Versions)-1:]}
		}
		if t.forgotten {
			delete(w.tables, id)
		}
	}
	w.records = 0
	w.segments = nil
	return msgpack.Marshal(&p)
}

func (*stageWriter) Idle() error          { return nil }
func (*stageWriter) Tick(flow.Time) error { return nil }
func (*stageWriter) Close() error         { return nil }
