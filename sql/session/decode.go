package session

import (
	"bytes"
	"fmt"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/internal/jsonrow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/table"
)

// declaredNames maps the names of a table's columns that were declared with capital letters to that spelling.
func declaredNames(t *parse.CreateTable) map[string]string {
	all := map[string]string{}
	for _, c := range t.Columns {
		if c.Written != "" {
			all[c.Name] = c.Written
		}
	}
	return all
}

// messageTable is a table whose rows are the JSON objects in a connector's messages.
type messageTable struct {
	schema   table.Schema
	messages operator.Source[connector.Message]
}

// Schema implements [connector.Table].
func (t *messageTable) Schema() table.Schema { return t.schema }

// Scan implements [connector.Table].
func (t *messageTable) Scan(columns []string) operator.Source[table.Chunk] {
	type messages = operator.Records[connector.Message]
	return connector.Convert(t.messages, func(ctx *operator.ReaderContext) func(*messages, *operator.Records[table.Chunk]) error {
		d := jsonrow.Declared(&t.schema, columns)
		return func(read *messages, into *operator.Records[table.Chunk]) error {
			d.Begin(len(read.Values))
			for i := range read.Values {
				if err := decodeMessage(ctx, d, &read.Values[i]); err != nil {
					return err
				}
			}
			into.Values = d.End(into.Values)
			return nil
		}
	})
}

// decodeMessage appends the row of a message, or applies the source's policy for bad records.
func decodeMessage(ctx *operator.ReaderContext, d *jsonrow.Decoder, m *connector.Message) error {
	err := d.Append(m.Value)
	if err == nil {
		return nil
	}
	raw := bytes.Clone(m.Value[:min(len(m.Value), operator.MaxBadRaw)])
	where := "a message"
	if m.Topic != "" {
		where = fmt.Sprintf("partition %d of %q, offset %d", m.Partition, m.Topic, m.Offset)
	}
	return ctx.Bad(operator.BadRecord{Operator: ctx.Name, Where: where, Reason: err.Error(), Time: m.Time, Raw: raw})
}
