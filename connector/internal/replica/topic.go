package replica

import (
	"context"
	"fmt"
	"slices"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/lazyregexp"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// WriterHeader names the header by which a job recognises its own messages.
const WriterHeader = "weir"

// Topics is the writer of a target that has a topic or a stream for each table.
type Topics interface {
	// Create creates a topic if it does not exist. One with keyed messages is compacted. It is called before each
	// reload, after which the writer must use the present settings of the topic.
	Create(name string, keyed bool) error
	// Write gives the messages the [WriterHeader], unless writer is "".
	Write(name, writer string, messages []connector.Message) error
	Idle() error
	Prepare(b flow.Barrier) ([]byte, error)
	// Empty returns the committable of a checkpoint without messages, or nil if the sink has no committer.
	Empty() ([]byte, error)
	Tick(now flow.Time) error
	Close() error
}

// TopicReader is what the source of a replication asks a target that has topics.
type TopicReader interface {
	// Ranges returns the offsets of each partition in order, or nil if the topic does not exist.
	Ranges(ctx context.Context, name string) ([]Range, error)
	// Read passes the committed messages of a range to visit, which does not keep them.
	Read(ctx context.Context, name string, r Range, visit func(key, value, writer []byte) error) error
	// Limit returns the largest size of a key and a value together, or the default if the topic cannot be described.
	Limit(ctx context.Context, name string) int
}

// Range is the offsets of a partition from Start and before End.
type Range struct {
	Partition  int32
	Start, End int64
}

type topicTarget struct {
	TopicReader
	encoderOf func(*Table) (Encoder, error)
}

// Encoder converts a row of a chunk to a message.
type Encoder interface {
	Encode(c *table.Chunk, row int) (connector.Message, error)
}

var (
	notInTopic = lazyregexp.New(`[^A-Za-z0-9._-]`)
	topicName  = lazyregexp.New(`^[A-Za-z0-9._-]{1,249}$`)
)

// NewTopicTarget returns a target whose Writer calls open, and which lacks Info and Committer.
func NewTopicTarget(encoderOf func(*Table) (Encoder, error), reader TopicReader, open func(*operator.WriterContext) (Topics, error)) *Target {
	_, err := encoderOf(&Table{Target: Name{Table: "t"}, Columns: []Column{{Name: "k", Type: table.Text.Of()}, {Name: "v", Type: table.Text.Of()}},
		Key: []int{0}})
	return &Target{Err: err, Names: [2]string{"{table}", "{schema}.{table}"}, CaseSensitive: true,
		topics: &topicTarget{reader, encoderOf}, Accepts: acceptsParsed,
		Escape: func(name string) string { return notInTopic.ReplaceAllString(name, "_") },
		Type: func(_ string, c Column) table.Type {
			return textUnless(c.Type, c.Type.Kind != table.Decimal || c.Type.Digits > 0)
		},
		Widens: Widens,
		Check: func(t *Table) error {
			if !topicName.MatchString(t.Target.String()) {
				return fmt.Errorf("its name in the target, %s, must have at most 249 letters, digits, dots, underscores and hyphens", t.Target)
			}
			_, err := encoderOf(t)
			return err
		},
		Writer: func(j *Job, task *operator.WriterContext) (operator.Writer[Record], error) {
			to, err := open(task)
			if err != nil {
				return nil, err
			}
			return &topicWriter{Topics: to, converter: newConverter(j, task.Log), encoderOf: encoderOf, tables: map[int32]*topic{}}, nil
		}}
}

// textUnless returns a type if a target can store it, and otherwise text, which holds any value.
func textUnless(t table.Type, storable bool) table.Type {
	if storable {
		return t
	}
	return table.Text.Of()
}

// topicWriter encodes each row as a message, and each deletion as a tombstone.
type topicWriter struct {
	Topics
	*converter
	encoderOf func(*Table) (Encoder, error)
	tables    map[int32]*topic
	// pending are the topics that have rows.
	pending  []*topic
	values   []Value // of those rows
	messages []connector.Message
	// received indicates records since the last checkpoint.
	received bool
}

// Prepare returns a committable even if the records were only definitions, because the audit counts them with it.
func (w *topicWriter) Prepare(b flow.Barrier) ([]byte, error) {
	data, err := w.Topics.Prepare(b)
	if err == nil && data == nil && w.received {
		data, err = w.Empty()
	}
	w.received = false
	return data, err
}

type topic struct {
	table   *Table
	encoder Encoder
	rows    [][]Value
	deleted []bool
}

func (w *topicWriter) Write(b *flow.Batch[Record]) error {
	w.received = true
	for i := range b.Values {
		r := &b.Values[i]
		if r.Op >= truncate {
			if err := w.control(r); err != nil {
				return err
			}
			continue
		}
		t := w.tables[r.Table]
		if len(t.rows) == 0 {
			w.pending = append(w.pending, t)
		}
		start := len(w.values)
		w.values = append(w.values, make([]Value, len(t.table.Columns))...)
		if _, err := decodeRow(w.values[start:], r.Data); err != nil {
			return err
		}
		t.rows, t.deleted = append(t.rows, w.values[start:]), append(t.deleted, r.Op == Delete)
	}
	return w.flush()
}

func (w *topicWriter) control(r *Record) error {
	if err := w.flush(); err != nil {
		return err
	}
	known := w.tables[r.Table]
	if r.Op == erase {
		w.messages = append(w.messages[:0], connector.Message{Key: slices.Clone(r.Data)})
		return w.job.explain(known.table, w.Topics.Write(known.table.Target.String(), "", w.messages))
	}
	if r.Op == forget {
		delete(w.tables, r.Table)
		return nil
	}
	t, err := r.definition()
	if err != nil {
		return err
	}
	if r.Op == define && (known == nil || known.table.Load != t.Load) {
		if err := w.Create(t.Target.String(), len(t.Key) > 0); err != nil {
			return err
		}
	}
	encoder, err := w.encoderOf(t)
	w.tables[r.Table] = &topic{table: t, encoder: encoder}
	return err
}

func (w *topicWriter) flush() error {
	for _, t := range w.pending {
		c, err := w.chunk(t.table, t.rows)
		if err != nil {
			return err
		}
		c.Gone = t.deleted
		w.messages = w.messages[:0]
		for i := range c.Rows {
			m, err := t.encoder.Encode(c, i)
			if err != nil {
				return fmt.Errorf("encoding a row of table %s: %w", t.table.Source, err)
			}
			w.messages = append(w.messages, m)
		}
		if err := w.Topics.Write(t.table.Target.String(), t.table.Writer, w.messages); err != nil {
			return w.job.explain(t.table, err)
		}
		t.rows = nil
		t.deleted = nil
	}
	w.pending = w.pending[:0]
	clear(w.values)
	w.values = w.values[:0]
	return nil
}
