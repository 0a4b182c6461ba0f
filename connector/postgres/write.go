package postgres

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"
	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/connector/internal/resync"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/unpack"
	"github.com/weirflow/weir/operator"
)

const (
	// copyHeader begins COPY's binary form; no flags, no extension.
	copyHeader = "PGCOPY\n\xff\r\n\x00\x00\x00\x00\x00\x00\x00\x00\x00"
	// copyTrailer ends it: a row of -1 columns.
	copyTrailer = "\xff\xff"

	flushBytes = 64 << 10
	rollStaged = 256 << 20
	// connectWait is how long a connection may take to come about.
	connectWait = 15 * time.Second
)

// prepared is what a writer hands to the committer: msgpack, see
// docs/format/postgres.md.
type prepared struct {
	Job      string       `msgpack:"job"`
	Operator string       `msgpack:"operator"`
	Attempt  flow.Attempt `msgpack:"attempt"`
	Subtask  int          `msgpack:"subtask"`
	Columns  []string     `msgpack:"columns"`
	Files    []rowFile    `msgpack:"files"`
	// Complete is set in the first data of a changelog sink's writer that has received the whole result.
	Complete resync.Completeness `msgpack:"complete,omitempty"`
}

type rowFile struct {
	File checkpoint.File `msgpack:"file"`
	Rows int64           `msgpack:"rows"`
	// Types are the values', in the order of the columns. Older files have none: theirs are the table's.
	Types []uint32 `msgpack:"types,omitempty"`
	// Changes says that rows have one more column, behind the others: whether the row with their key is to be deleted. Of Gone
	// rows it is.
	Changes bool  `msgpack:"changes,omitempty"`
	Gone    int64 `msgpack:"gone,omitempty"`
	// Replaced are records without a row, since the next one has replaced theirs.
	Replaced int64 `msgpack:"replaced,omitempty"`
}

// writer is the task's side of a sink. It turns records into rows of the table's own
// types: the database has been asked for them when the writer was made.
type writer[T any] struct {
	*sink[T]
	task  *operator.WriterContext
	types *pgtype.Map
	takes []column
	file  operator.StagedWriter // nil until there is a row
	buf   []byte
	asks  []question // about values in buf
	judge judge
	pool  *writerPool
	size  int64 // of file
	rows  int64 // in file
	gone  int64 // of them
	// replaced are records that have no row in the file.
	replaced int64
	count    int64 // all, for errors
	// skipped is how many records the table did not take, and the job went on.
	skipped int64
	looked  time.Time // when the table was looked at again
	ready   []rowFile
	load    recordsOf[T]
	// complete marks the next pre-commit data, which are then sent even without rows.
	complete resync.Completeness
}

func newWriter[T any](s *sink[T], ctx *operator.WriterContext) (operator.Writer[T], error) {
	w := &writer[T]{sink: s, task: ctx, load: func(values []T) reflect.Value { return reflect.ValueOf(values) }}
	if s.records != nil {
		w.load = s.records()
	}
	if s.changes {
		w.complete = resync.CompletenessOf(ctx)
	}
	w.judge.connect = func(ctx context.Context) (*pgx.Conn, error) { return w.connect(ctx, "writer") }
	w.pool = joinPool(ctx.Job, s.url)
	if err := w.look(); err != nil {
		w.pool.leave()
		return nil, err
	}
	return w, nil
}

// look asks the server what the table's columns take.
func (w *writer[T]) look() error {
	return w.pool.use(w.task.Context, func(slot **pgx.Conn) error {
		hangUp(*slot) // An idle connection may be broken. The new one is not kept, because most writers need no other.
		*slot = nil
		return w.inspect()
	})
}

func (w *writer[T]) inspect() error {
	c, cancel := context.WithTimeout(w.task.Context, connectWait)
	defer cancel()
	conn, err := w.connect(c, "writer")
	if err != nil {
		return err
	}
	defer hangUp(conn)
	fields, in, err := w.describe(c, conn, w.sink.columns())
	if err == nil {
		w.types = conn.TypeMap()
		if err = w.fit(fields, in); err == nil {
			err = w.castable(c, conn, w.fields, w.takes)
		}
	}
	if _, ok := errors.AsType[*flow.Failure](err); ok || err == nil {
		return err // a field's, which says all
	}
	return w.failure("inspecting table "+quoted(w.table)+" and its columns", err)
}

// fit takes what the server says of the columns.
func (w *writer[T]) fit(of []pgconn.FieldDescription, in []catalogued) (err error) {
	w.takes = make([]column, len(w.fields))
	for i, f := range w.fields {
		if w.takes[i], err = columnOf(of[i], in[i], w.types, w.record.FieldByIndex(f.Index).Type); err != nil {
			return w.unfit(f, err)
		}
		// What has no key could never be found again.
		w.takes[i].full = w.takes[i].full || w.changes && slices.Contains(w.keys, f.Column)
	}
	return nil
}

// staged are the types of the values in staged files.
func (w *writer[T]) staged() []uint32 {
	types := make([]uint32, len(w.takes))
	for i := range w.takes {
		types[i] = w.takes[i].staged
	}
	return types
}

func (w *writer[T]) Write(b *flow.Batch[T]) error {
	var bytes int64
	records := w.load(b.Values)
	for i := range b.Values {
		v := records.Index(i)
		if w.changes && i+1 < len(b.Values) && w.follows(v, records.Index(i+1)) {
			if err := w.begin(); err != nil {
				return err
			}
			w.replaced++
			continue
		}
		n, err := w.add(v)
		if r, ok := errors.AsType[*rejectedValue](err); ok {
			err = w.reject(r, fmt.Appendf(nil, "%+v", b.Values[i]), b.Time(i))
			w.count++
		}
		if err != nil {
			return operator.AtRecord(i, err)
		}
		bytes += int64(n)
		if len(w.buf) >= flushBytes {
			if err := w.flush(); err != nil {
				return err
			}
			if w.size >= rollStaged {
				if err := w.end(); err != nil {
					return err
				}
			}
		}
	}
	w.task.Metrics.Bytes.Add(bytes)
	return nil
}

// kindOf is what has happened to the row of a record.
func kindOf(record reflect.Value) flow.ChangeKind { return flow.ChangeKind(record.Field(1).Uint()) }

// follows reports whether a change is a row as it was before the next one, which replaces it anyway.
func (w *writer[T]) follows(v, next reflect.Value) bool {
	if kindOf(v) != flow.UpdatedFrom || kindOf(next) != flow.UpdatedTo {
		return false
	}
	for _, f := range w.fields {
		if a := v.FieldByIndex(f.Index); slices.Contains(w.keys, f.Column) && !(a.Comparable() && a.Equal(next.FieldByIndex(f.Index))) {
			return false
		}
	}
	return true
}

// add puts a row into the file, and gives its length.
func (w *writer[T]) add(v reflect.Value) (int, error) {
	if err := w.begin(); err != nil {
		return 0, err
	}
	before, asks := len(w.buf), len(w.asks)
	err := w.append(v)
	if err != nil {
		// Somebody may have changed the column since, or added the label to its enum.
		w.buf = w.buf[:before]
		w.asks = w.asks[:asks]
		if w.skipped > 0 && time.Since(w.looked) < time.Second {
			return 0, err // there may be many
		}
		if err := w.lookAgain(); err != nil {
			return 0, err
		}
		before, asks = len(w.buf), len(w.asks)
		err = w.append(v)
	}
	if err != nil {
		w.buf = w.buf[:before]
		w.asks = w.asks[:asks]
		return 0, err
	}
	w.rows++
	w.count++
	if w.changes && !kindOf(v).There() {
		w.gone++
	}
	return len(w.buf) - before, nil
}

// begin makes sure that there is a file.
func (w *writer[T]) begin() (err error) {
	if w.file != nil {
		return nil
	}
	name := fmt.Sprintf("postgres-%s-%d", w.task.Operator, w.task.Subtask)
	if w.file, err = w.task.Staging.Create(w.task.Context, name); err != nil {
		return fmt.Errorf("postgres: staging for table %s: %w", quoted(w.table), err)
	}
	w.buf = append(w.buf[:0], copyHeader...)
	w.size = 0
	w.rows = 0
	w.gone = 0
	w.replaced = 0
	return nil
}

// lookAgain asks for the columns anew. Where they have other types, it goes on in another file: one has
// the same types from its beginning to its end.
func (w *writer[T]) lookAgain() error {
	w.looked = time.Now()
	old, types := w.takes, w.staged()
	if err := w.look(); err != nil {
		return err
	}
	if slices.Equal(types, w.staged()) {
		return nil
	}
	now := w.takes
	w.takes = old
	err := w.end()
	w.takes = now
	if err != nil {
		return err
	}
	return w.begin()
}

// append appends a row.
func (w *writer[T]) append(v reflect.Value) error {
	gone, n := false, len(w.fields)
	if w.changes {
		gone = !kindOf(v).There()
		n++
	}
	start := len(w.buf)
	w.buf = binary.BigEndian.AppendUint16(w.buf, uint16(n))
	for i, f := range w.fields {
		at := len(w.buf)
		w.buf = append(w.buf, 0xff, 0xff, 0xff, 0xff) // NULL
		if gone && !slices.Contains(w.keys, f.Column) {
			continue // it may not even be known
		}
		c := &w.takes[i]
		value, err := c.value(v.FieldByIndex(f.Index))
		var buf []byte
		if err == nil {
			buf, err = w.types.Encode(c.staged, pgtype.BinaryFormatCode, value, w.buf)
		}
		ask := false
		switch {
		case err != nil:
		case buf != nil:
			ask, err = c.check(buf[at+4:])
		case c.full:
			err = errNull
		}
		if err != nil {
			return &rejectedValue{question{record: w.count + 1, column: i}, err}
		}
		if buf == nil {
			continue
		}
		w.buf = buf
		binary.BigEndian.PutUint32(w.buf[at:], uint32(len(w.buf)-at-4))
		if ask {
			w.asks = append(w.asks, question{w.count + 1, i, start, at + 4, len(w.buf)})
		}
	}
	if w.changes {
		w.buf = append(w.buf, 0, 0, 0, 1, 0)
		if gone {
			w.buf[len(w.buf)-1] = 1
		}
	}
	return nil
}

func (w *writer[T]) flush() error {
	for len(w.asks) > 0 {
		err := w.pool.use(w.task.Context, func(slot **pgx.Conn) error {
			w.judge.conn = *slot
			defer func() { *slot, w.judge.conn = w.judge.conn, nil }()
			return w.judge.ask(w.task.Context, w.asks, w.takes, w.buf)
		})
		r, ok := errors.AsType[*rejectedValue](err)
		if ok {
			if err := w.reject(r, slices.Clone(w.buf[r.from:r.to]), flow.MinTime); err != nil {
				return err
			}
			w.cut(r.row)
			continue
		}
		if err != nil {
			return w.failure("checking whether table "+quoted(w.table)+" accepts a value", err)
		}
		w.asks = w.asks[:0]
	}
	n, err := w.file.Write(w.buf)
	w.size += int64(n)
	w.buf = w.buf[:0]
	if cap(w.buf) > 16*flushBytes {
		w.buf = nil // a huge row must not be paid for to the end
	}
	if err != nil {
		return fmt.Errorf("postgres: staging for table %s: %w", quoted(w.table), err)
	}
	return nil
}

// end makes the file part of the epoch.
func (w *writer[T]) end() error {
	if w.file == nil {
		return nil
	}
	w.buf = append(w.buf, copyTrailer...)
	if err := w.flush(); err != nil {
		return err
	}
	f, err := w.file.Commit()
	if err != nil {
		return fmt.Errorf("postgres: staging for table %s: %w", quoted(w.table), err)
	}
	w.ready = append(w.ready, rowFile{File: f, Rows: w.rows, Types: w.staged(), Changes: w.changes, Gone: w.gone, Replaced: w.replaced})
	w.file = nil
	return nil
}

// Idle has nothing to do: what is staged shows only after a commit.
func (*writer[T]) Idle() error { return nil }

// Prepare ends the epoch's files.
func (w *writer[T]) Prepare(b flow.Barrier) ([]byte, error) {
	if err := w.end(); err != nil {
		return nil, err
	}
	if len(w.ready) == 0 && w.complete == 0 {
		return nil, nil
	}
	p := prepared{Job: string(w.task.Job), Operator: string(w.task.Operator), Attempt: w.task.Attempt, Subtask: w.task.Subtask,
		Columns: w.sink.columns(), Files: w.ready, Complete: w.complete.At(b)}
	data, err := msgpack.Marshal(&p)
	if err != nil {
		return nil, fmt.Errorf("postgres: preparing %s: %w", b, err)
	}
	w.ready = nil
	w.complete = 0
	return data, nil
}

func (*writer[T]) Tick(flow.Time) error { return nil }

// Close drops what is in no epoch.
func (w *writer[T]) Close() error {
	if w.file != nil {
		w.file.Abort()
		w.file = nil
	}
	if w.pool != nil {
		w.pool.leave()
		w.pool = nil
	}
	return nil
}

func decode(data []byte) (prepared, error) {
	var p prepared
	if len(data) == 0 {
		return p, nil
	}
	if err := unpack.Unmarshal(data, &p); err != nil {
		return p, fmt.Errorf("cannot decode the pre-commit data: %w", err)
	}
	if len(p.Columns) == 0 {
		return p, errors.New("the pre-commit data names no columns")
	}
	return p, nil
}
