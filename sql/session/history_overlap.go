package session

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"iter"
	"log/slog"
	"maps"
	"math"
	"slices"
	"strconv"

	"github.com/zeebo/xxh3"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/format"
	"github.com/weirflow/weir/connector/hybrid"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// historyBatch is the record of a hybrid source that skips the overlap. Rows are compared by all their columns, but
// messages are decoded in full only until their split has passed the history.
type historyBatch struct {
	// Either the chunk or the messages hold the rows. The messages are valid until the next read.
	chunk    table.Chunk
	messages []connector.Message
	// allColumns is true if the chunk has all columns of the table, and not only the requested ones.
	allColumns bool
	// identified holds the indexes of the rows or messages that were compared, and archived flags all of them.
	identified []int32
	archived   []bool
	// err is the reason why the messages could not be compared, such as the outage of a schema registry.
	err error
}

const overlapRemedy = "start the job from scratch with an explicit boundary: 'history.until' = 'timestamp', " +
	"or a start position such as 'scan.startup.mode' together with 'history.overlap' = 'none'"

// withoutOverlap returns a source of the files, and then of the rows of the stream that are not in the files.
func (h *historyTable) withoutOverlap(columns []string) operator.Source[table.Chunk] {
	schema := h.Schema()
	var stream operator.Source[historyBatch]
	if h.messages != nil {
		stream = messageBatches(h.messages.messages)
	} else {
		stream = chunkBatches(h.TableProvider.Source(table.ScanRequest{Columns: schema.Names()}), true)
	}
	batches := sequence(chunkBatches(h.readFiles(columns, nil), false), stream).SkipOverlap(hybrid.Overlap[historyBatch]{
		Identify: h.newIdentifier, Probe: h.probe, OutOfOrder: h.outOfOrder, Remedy: overlapRemedy,
		Skip: func(b *historyBatch, archived []bool) {
			b.archived = make([]bool, max(b.chunk.Rows, len(b.messages)))
			for i, row := range b.identified {
				b.archived[row] = archived[i]
			}
		},
	})
	type records = operator.Records[historyBatch]
	logged := &loggedSource{batches, h.notices}
	return connector.Convert(logged, func(ctx *operator.ReaderContext) func(*records, *operator.Records[table.Chunk]) error {
		d := h.messages.decoder(ctx.Context, columns)
		return func(read *records, into *operator.Records[table.Chunk]) (err error) {
			for i := 0; i < len(read.Values) && err == nil; i++ {
				if b := &read.Values[i]; b.messages != nil {
					into.Values, err = b.appendDecoded(ctx, d, into.Values)
				} else {
					into.Values = append(into.Values, b.project(&schema, columns))
				}
			}
			return err
		}
	})
}

// loggedSource replaces the log of a source's readers. The log of a local SQL job is not shown.
type loggedSource struct {
	*hybrid.Source[historyBatch]
	log *slog.Logger
}

// Reader implements [operator.Source].
func (s *loggedSource) Reader(ctx *operator.ReaderContext) (operator.Reader[historyBatch], error) {
	with := *ctx
	with.Log = s.log
	return s.Source.Reader(&with)
}

// notices returns a logger whose messages become notices of the session.
func (n *Session) notices(subject string) *slog.Logger {
	return slog.New(slog.NewTextHandler(noticeWriter{n, subject}, &slog.HandlerOptions{
		ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
			if a.Key == slog.TimeKey || a.Key == slog.LevelKey {
				return slog.Attr{}
			}
			return a
		}}))
}

type noticeWriter struct {
	session *Session
	subject string
}

func (w noticeWriter) Write(line []byte) (int, error) {
	w.session.say("%s: %s", w.subject, bytes.TrimSpace(bytes.TrimPrefix(line, []byte("msg="))))
	return len(line), nil
}

// appendDecoded appends the chunk of the messages. Archived rows stay in it unselected, so that they advance the
// watermark as they would without a history.
func (b *historyBatch) appendDecoded(ctx *operator.ReaderContext, d *format.Decoder, chunks []table.Chunk) ([]table.Chunk, error) {
	if b.err != nil {
		return chunks, b.err
	}
	c, err := d.DecodeFor(ctx, b.messages, nil)
	if c.Rows == 0 {
		return chunks, err
	}
	if b.archived != nil {
		c.Chosen = []int32{}
		for row, message := range d.Origins() {
			if !b.archived[message] {
				c.Chosen = append(c.Chosen, int32(row))
			}
		}
	}
	return append(chunks, c), nil
}

// project returns the requested columns of the chunk, with the archived rows unselected.
func (b *historyBatch) project(s *table.Schema, columns []string) table.Chunk {
	c := b.chunk
	if b.allColumns {
		c.Columns = make([]table.Vector, len(columns))
		for i, name := range columns {
			c.Columns[i] = b.chunk.Columns[s.Find(name)]
		}
	}
	if b.archived != nil {
		c.Chosen = []int32{}
		for row := range selectedRows(&b.chunk) {
			if !b.archived[row] {
				c.Chosen = append(c.Chosen, int32(row))
			}
		}
	}
	return c
}

func chunkBatches(from operator.Source[table.Chunk], allColumns bool) operator.Source[historyBatch] {
	return connector.Convert(from,
		func(*operator.ReaderContext) func(*operator.Records[table.Chunk], *operator.Records[historyBatch]) error {
			return func(read *operator.Records[table.Chunk], into *operator.Records[historyBatch]) error {
				for _, c := range read.Values {
					into.Values = append(into.Values, historyBatch{chunk: c, allColumns: allColumns})
				}
				return nil
			}
		})
}

func messageBatches(from operator.Source[connector.Message]) operator.Source[historyBatch] {
	type messages = operator.Records[connector.Message]
	return connector.Convert(from, func(*operator.ReaderContext) func(*messages, *operator.Records[historyBatch]) error {
		return func(read *messages, into *operator.Records[historyBatch]) error {
			into.Values = append(into.Values, historyBatch{messages: read.Values})
			return nil
		}
	})
}

// probe returns a source of all columns of the files. It skips the row groups that have no row after the given time.
func (h *historyTable) probe(after flow.Time) operator.Source[historyBatch] {
	schema, stored := h.Schema(), h.files.Schema()
	var predicates []table.Predicate
	if c, ok := h.eventTime.(*logical.Column); ok && after != flow.MinTime {
		column := stored.Columns[stored.Find(schema.Columns[c.Index].Name)]
		if p, err := table.PredicateOf(table.Greater(column.Name, after.Std().UTC()), column.Type); err == nil { // else it is a string
			predicates = append(predicates, p)
		}
	}
	return chunkBatches(h.readFiles(schema.Names(), predicates), true)
}

// newIdentifier implements the field Identify of [hybrid.Overlap]. It passes over a message that cannot be decoded,
// which is then handled like any other bad record.
func (h *historyTable) newIdentifier() func(*historyBatch, []hybrid.Row) []hybrid.Row {
	schema := h.Schema()
	d := h.messages.decoder(context.Background(), schema.Names())
	var eventTime func(*table.Chunk) (table.Chunk, error)
	if h.eventTime != nil {
		eventTime, _ = exec.Computed(&logical.Project{Items: []logical.Item{{Expr: h.eventTime}}}) // The query reports an error.
	}
	var key []byte
	return func(b *historyBatch, rows []hybrid.Row) []hybrid.Row {
		c := b.allRows(d)
		var times *table.Vector
		if eventTime != nil && c.Rows > 0 {
			if computed, err := eventTime(&c); err == nil {
				times = &computed.Columns[0]
			}
		}
		for row := range selectedRows(&c) {
			key = appendRowKey(key[:0], schema.Columns, &c, row)
			r := hybrid.Row{Time: flow.MinTime, Hash: xxh3.Hash(key)}
			if times != nil && !times.Null(row) {
				r.Time = flow.Time(times.Integers[row])
			}
			rows = append(rows, r)
		}
		return rows
	}
}

// allRows returns the rows of the batch with all columns, and sets identified.
func (b *historyBatch) allRows(d *format.Decoder) table.Chunk {
	if b.messages == nil {
		for row := range selectedRows(&b.chunk) {
			b.identified = append(b.identified, int32(row))
		}
		return b.chunk
	}
	c, err := d.Decode(b.messages, func(operator.BadRecord) error { return nil })
	b.identified = append(b.identified, d.Origins()[:c.Rows]...)
	b.err = err
	return c
}

// appendRowKey appends the values of a row, as far as every file format preserves them: CSV does not distinguish NULL
// from an empty string, and writers reformat JSON. Checkpoints hold hashes of these bytes, so they must not change.
func appendRowKey(key []byte, columns []table.Column, c *table.Chunk, row int) []byte {
	word := binary.LittleEndian.AppendUint64
	for i := range columns {
		v, kind := &c.Columns[i], columns[i].Type.Kind
		if kind == table.JSON && !v.Null(row) {
			key = appendJSONKey(key, v.Texts[row])
			continue
		}
		if v.Null(row) || kind.Store() == table.InTexts && v.Texts[row] == "" {
			key = append(key, 0)
			continue
		}
		key = append(key, 1)
		switch kind.Store() {
		case table.InBools:
			if v.Bools[row] {
				key[len(key)-1] = 2
			}
		case table.InIntegers:
			key = word(key, uint64(v.Integers[row]))
		case table.InFloats:
			if f := v.Floats[row]; math.IsNaN(f) || f == 0 {
				key = word(key, 0)
			} else {
				key = word(key, math.Float64bits(f))
			}
		case table.InTexts:
			key = append(word(key, uint64(len(v.Texts[row]))), v.Texts[row]...)
		case table.InNumbers:
			n := v.Numbers[row].Plain()
			key = word(word(word(key, uint64(n.High)), n.Low), uint64(n.Scale))
		case table.InIntervals:
			key = word(key, uint64(v.Intervals[row].Order()))
		}
	}
	return key
}

// appendJSONKey appends a JSON document, regardless of its white space, key order, escapes and spelling of numbers.
func appendJSONKey(key []byte, document string) []byte {
	var v any
	if json.Unmarshal([]byte(document), &v) != nil {
		v = document
	}
	if v == nil || v == "" {
		return append(key, 0)
	}
	return appendJSONValue(key, v)
}

// appendJSONValue leaves out members that are null, because a Parquet struct does not distinguish them from absent ones.
func appendJSONValue(key []byte, v any) []byte {
	switch v := v.(type) {
	case map[string]any:
		key = append(key, '{')
		for _, name := range slices.Sorted(maps.Keys(v)) {
			if v[name] != nil {
				key = appendJSONValue(strconv.AppendQuote(key, name), v[name])
			}
		}
		return append(key, '}')
	case []any:
		key = append(key, '[')
		for _, element := range v {
			key = appendJSONValue(key, element)
		}
		return append(key, ']')
	case string:
		return strconv.AppendQuote(key, v)
	}
	return fmt.Appendf(key, "%v,", v)
}

// selectedRows yields the indexes of the selected rows of a chunk.
func selectedRows(c *table.Chunk) iter.Seq[int] {
	return func(yield func(int) bool) {
		for i := range c.Len() {
			if c.Chosen != nil {
				i = int(c.Chosen[i])
			}
			if !yield(i) {
				return
			}
		}
	}
}
