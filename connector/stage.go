package connector

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/connector/internal/resync"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/codec"
	"github.com/weirflow/weir/internal/base/unpack"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/shuffle/spill"
)

const (
	stageBlock = 128 << 10 // bytes from which a block is ended
	rollStaged = 256 << 20 // bytes from which another file is begun
	keepNewest = 16 << 20  // bytes of rows with keys that are held back, for newer ones to replace them
)

// prepared is what a writer hands to the committer; docs/format/connector.md describes it.
type prepared struct {
	Job      string       `msgpack:"job"`
	Operator string       `msgpack:"operator"`
	Attempt  flow.Attempt `msgpack:"attempt"`
	Subtask  int          `msgpack:"subtask"`
	// Records is how many there were, with those that a newer one has replaced.
	Records int64        `msgpack:"records"`
	Files   []stagedRows `msgpack:"files,omitempty"`
	// Parts is of writers that stage by themselves: an array of what they hand over.
	Parts msgpack.RawMessage `msgpack:"parts,omitempty"`
	// Complete is set in the first data of a changelog sink's writer that has received the whole result.
	Complete resync.Completeness `msgpack:"complete,omitempty"`
}

type stagedRows struct {
	File    checkpoint.File `msgpack:"file"`
	Records int64           `msgpack:"records"`
}

func prepare(ctx *operator.WriterContext, p prepared) ([]byte, error) {
	p.Job = string(ctx.Job)
	p.Operator = string(ctx.Operator)
	p.Attempt = ctx.Attempt
	p.Subtask = ctx.Subtask
	return msgpack.Marshal(&p)
}

// stager is the task's side of a sink that writes rows when their epoch is committed. It keeps them beside the job's checkpoint.
type stager struct {
	kind   string
	task   *operator.WriterContext
	form   *rowForm
	file   operator.StagedWriter // nil until there is a row
	blocks spill.BlockWriter
	body   []byte
	packed []byte
	size   int64 // of file
	rows   int64 // in file
	ready  []stagedRows
	newest batch // rows with keys that are in no file yet, the last one of each
	given  int64 // rows of the epoch, with those that were replaced
	// complete marks the next pre-commit data, which are then sent even without rows.
	complete resync.Completeness
}

func newStager(kind string, ctx *operator.WriterContext, form *rowForm) (*stager, error) {
	if ctx.Staging == nil {
		return nil, errors.New(kind + ": this run has no storage in which to stage rows until their checkpoint completes")
	}
	return &stager{kind: kind, task: ctx, form: form, blocks: spill.BlockWriter{Compression: spill.S2}}, nil
}

const staging = "%s: staging rows: %w"

func (w *stager) write(rows *flow.Rows) error {
	w.given += int64(rows.Values.Len)
	if w.form.key == nil {
		return w.stage(rows)
	}
	for i := range rows.Values.Len {
		w.newest.add(w.form, rows, i, w.form.keyOf(rows, i))
	}
	if w.newest.size < keepNewest {
		return nil
	}
	return w.stageNewest()
}

// stageNewest stages the rows that were held back.
func (w *stager) stageNewest() error {
	l, all := w.form.layout, &w.newest.Rows
	for from := 0; from < all.Values.Len; from += stageRows {
		part := all.Part(l, from, min(from+stageRows, all.Values.Len))
		if err := w.stage(&part); err != nil {
			return err
		}
	}
	w.newest = batch{}
	return nil
}

// stageRows is how many rows are staged at a time.
const stageRows = 1024

func (w *stager) stage(rows *flow.Rows) (err error) {
	if rows.Values.Len == 0 {
		return nil
	}
	if err := w.begin(); err != nil {
		return fmt.Errorf(staging, w.kind, err)
	}
	before := len(w.body)
	if w.body, err = appendRows(w.body, w.form.codec, rows); err != nil {
		w.body = w.body[:before]
		return &flow.Failure{Domain: flow.DomainUser, Cause: fmt.Errorf(staging, w.kind, err)}
	}
	w.rows += int64(rows.Values.Len)
	if len(w.body) < stageBlock {
		return nil
	}
	if err = w.flush(); err == nil && w.size >= rollStaged {
		err = w.end()
	}
	if err != nil {
		return fmt.Errorf(staging, w.kind, err)
	}
	return nil
}

// begin makes sure that there is a file. Its first block says what the rows look like.
func (w *stager) begin() (err error) {
	if w.file != nil {
		return nil
	}
	if w.file, err = w.task.Staging.Create(w.task.Context, fmt.Sprintf("%s-%s-%d", w.kind, w.task.Operator, w.task.Subtask)); err != nil {
		return err
	}
	w.size, w.rows = 0, 0
	schema := w.form.codec.Schema()
	if w.body, err = msgpack.Marshal(&schema); err == nil {
		err = w.flush()
	}
	return err
}

func (w *stager) flush() (err error) {
	if len(w.body) == 0 {
		return nil
	}
	if w.packed, err = w.blocks.Append(w.packed[:0], w.body); err != nil {
		return err
	}
	w.body = w.body[:0]
	if cap(w.packed) > 16*stageBlock { // a huge row must not be paid for to the end
		defer func() { w.body, w.packed = nil, nil }()
	}
	return w.put(w.packed)
}

func (w *stager) put(data []byte) error {
	n, err := w.file.Write(data)
	w.size += int64(n)
	return err
}

// end makes the file part of the epoch.
func (w *stager) end() error {
	if w.file == nil {
		return nil
	}
	if err := w.flush(); err != nil {
		return err
	}
	if err := w.put(spill.AppendEnd(nil, w.rows)); err != nil {
		return err
	}
	f, err := w.file.Commit()
	if err != nil {
		return err
	}
	w.ready = append(w.ready, stagedRows{f, w.rows})
	w.file = nil
	return nil
}

// Prepare ends the epoch's files.
func (w *stager) Prepare(b flow.Barrier) ([]byte, error) {
	if err := w.stageNewest(); err != nil {
		return nil, err
	}
	if err := w.end(); err != nil {
		return nil, fmt.Errorf(staging, w.kind, err)
	}
	if len(w.ready) == 0 && w.complete == 0 {
		return nil, nil
	}
	p := prepared{Records: w.given, Files: w.ready, Complete: w.complete.At(b)}
	w.ready = nil
	w.given = 0
	w.complete = 0
	return prepare(w.task, p)
}

func (*stager) Idle() error          { return nil }
func (*stager) Tick(flow.Time) error { return nil }

// Close drops what is in no epoch.
func (w *stager) Close() error {
	if w.file != nil {
		w.file.Abort()
		w.file = nil
	}
	return nil
}

// appendRows appends rows as an array, and their times, of which there are as many or none.
func appendRows(dst []byte, c *codec.Type, rows *flow.Rows) (_ []byte, err error) {
	defer func() {
		if r := recover(); r != nil {
			e, ok := r.(*codec.EncodeError)
			if !ok {
				panic(r) // a user's marshaler has panicked
			}
			err = e
		}
	}()
	dst = c.AppendValues(dst, rows.Values.Data, rows.Values.Len)
	dst = binary.AppendUvarint(dst, uint64(len(rows.Times)))
	for _, t := range rows.Times {
		dst = binary.AppendVarint(dst, int64(t))
	}
	return dst, nil
}

// readStaged calls each for runs of a staged file's rows, which are lent.
func readStaged(ctx context.Context, staging operator.Staging, f stagedRows, form *rowForm, each func(*flow.Rows) error) (err error) {
	defer func() {
		if err != nil {
			err = flow.During(fmt.Sprintf("reading the staged file %q", f.File.Blob), err)
		}
	}()
	if staging == nil {
		return errors.New("this run has no checkpoint storage to read staged rows from")
	}
	file, err := staging.Open(ctx, f.File)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	in := bufio.NewReaderSize(file, stageBlock)
	blocks := spill.NewBlockReader(in)
	head, _, err := blocks.Next()
	if err != nil {
		return damaged(err)
	}
	var schema codec.Schema
	if err := unpack.Unmarshal(head, &schema); err != nil {
		return damaged(err)
	}
	// The program may have been changed since.
	as, err := form.codec.Reading(schema, codec.ForValue)
	if err != nil {
		return &flow.Failure{Domain: flow.DomainUser, Cause: fmt.Errorf("its rows were staged by a version of the program whose row type cannot be read as %v: %w", form.row, err)}
	}
	for count := int64(0); ; {
		body, want, err := blocks.Next()
		switch {
		case err != nil:
			return damaged(err)
		case body == nil && (want != count || want != f.Records):
			return damaged(fmt.Errorf("it has %d rows, expected %d", count, f.Records))
		case body == nil:
			_, err = io.Copy(io.Discard, in) // a wrong sum is told at the end
			return err
		}
		for len(body) > 0 {
			var rows flow.Rows
			if body, err = parseRows(body, as, &rows); err != nil {
				return damaged(err)
			}
			count += int64(rows.Values.Len)
			if err := each(&rows); err != nil {
				return err
			}
		}
	}
}

func parseRows(body []byte, c *codec.Type, rows *flow.Rows) ([]byte, error) {
	body, err := c.DecodeValues(body, &rows.Values)
	if err != nil {
		return nil, err
	}
	times, n := binary.Uvarint(body)
	if n <= 0 || times != 0 && times != uint64(rows.Values.Len) || rows.Values.Len == 0 {
		return nil, fmt.Errorf("%d rows with %d timestamps", rows.Values.Len, times)
	}
	body = body[n:]
	for range times {
		t, n := binary.Varint(body)
		if n <= 0 {
			return nil, io.ErrUnexpectedEOF
		}
		rows.Times = append(rows.Times, flow.Time(t))
		body = body[n:]
	}
	return body, nil
}

// damaged is the error of a file that is not what was written.
func damaged(err error) error {
	if errors.Is(err, checkpoint.ErrCorrupt) || errors.Is(err, spill.ErrCorrupt) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF) {
		return &flow.Failure{Domain: flow.DomainExternal, Cause: fmt.Errorf("the file is corrupt; check the checkpoint storage, and resume from the previous checkpoint: %w", err)}
	}
	return err
}
