package replica

import (
	"fmt"
	"regexp"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// Topics is the writer of a target that has a topic or a stream for each table.
type Topics interface {
	// Create creates a topic if it does not exist. One with keyed messages is compacted.
	Create(name string, keyed bool) error
	Write(name string, messages []connector.Message) error
	Idle() error
	Prepare(b flow.Barrier) ([]byte, error)
	Tick(now flow.Time) error
	Close() error
}

// Encoder converts a row of a chunk to a message.
type Encoder interface {
	Encode(c *table.Chunk, row int) (connector.Message, error)
}

var (
	notInTopic = regexp.MustCompile(`[^A-Za-z0-9._-]`)
	topicName  = regexp.MustCompile(`^[A-Za-z0-9._-]{1,249}$`)
)

// NewTopicTarget returns a target whose Writer calls open, and which lacks Info and Committer.
func NewTopicTarget(encoderOf func(*Table) (Encoder, error), open func(*operator.WriterContext) (Topics, error)) *Target {
	_, err := encoderOf(&Table{Target: Name{Table: "t"}, Columns: []Column{{Name: "k", Type: table.Text.Of()}, {Name: "v", Type: table.Text.Of()}},
		Key: []int{0}})
	return &Target{Err: err, Names: [2]string{"{table}", "{schema}.{table}"}, Topic: true, CaseSensitive: true,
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
	messages []connector.Message
}

type topic struct {
	table   *Table
	encoder Encoder
	rows    [][]Value
	deleted []bool
	values  []Value
}

func (w *topicWriter) Write(b *flow.Batch[Record]) error {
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
		start := len(t.values)
		t.values = append(t.values, make([]Value, len(t.table.Columns))...)
		if _, err := decodeRow(t.values[start:], r.Data); err != nil {
			return err
		}
		t.rows, t.deleted = append(t.rows, t.values[start:]), append(t.deleted, r.Op == Delete)
	}
	return w.flush()
}

func (w *topicWriter) control(r *Record) error {
	if err := w.flush(); err != nil {
		return err
	}
	if r.Op == forget {
		delete(w.tables, r.Table)
		return nil
	}
	t, err := r.definition()
	if err != nil {
		return err
	}
	if w.tables[r.Table] == nil && r.Op == define {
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
		if err := w.Topics.Write(t.table.Target.String(), w.messages); err != nil {
			return w.job.explain(t.table, err)
		}
		t.rows = nil
		t.deleted = nil
		t.values = nil
	}
	w.pending = w.pending[:0]
	return nil
}

// WithoutAudit hides that a committer can count its records, because definitions are records that become no messages.
func WithoutAudit(c interface {
	operator.Committer
	operator.Recoverer
},
) operator.Committer {
	return struct {
		operator.Committer
		operator.Recoverer
	}{c, c}
}
