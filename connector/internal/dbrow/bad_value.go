package dbrow

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unsafe"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// BadValues is the policy of a SQL table for values that their declared types cannot hold, such as infinity in a
// timestamp.
//
// The policy treats the old and the new row of a change separately, and looks at nothing but their values. A retraction
// therefore cancels exactly what was emitted for the row before: under SkipBadValues, an update that makes a row bad
// deletes the row, and an update that corrects it inserts the row.
type BadValues uint8

const (
	// FailOnBadValues fails the job. It is the default.
	FailOnBadValues BadValues = iota
	// NullBadValues reads the value as NULL.
	NullBadValues
	// SkipBadValues leaves the row out.
	SkipBadValues
)

const badValuesOption, nullColumnsOption = "bad-values", "bad-values.null-columns"

// BadValuesOf returns the policy that a table's definition selects.
func BadValuesOf(r *connector.OptionReader) BadValues {
	return map[string]BadValues{"null": NullBadValues, "skip": SkipBadValues}[r.OneOf(badValuesOption, "fail", "null", "skip")]
}

// badValue is an element of the list of a row's bad values.
type badValue struct {
	column int
	text   string
	next   *badValue
}

// Reject reports that a field of a record cannot hold a value, whose text form is given. For a program it returns the
// error that makes the row a bad record. For SQL it returns nil and marks the record, to which the [BadValues] policy
// is applied when it is converted to a chunk.
func (t *Table) Reject(record unsafe.Pointer, f Field, text []byte, cause error) error {
	if !t.SQL() {
		return fmt.Errorf("column %q: %w", f.Column, cause)
	}
	h, column := (*Held)(record), f.Index[0]
	unsafe.Slice((*unsafe.Pointer)(h.row), len(t.Declared))[column] = nil
	h.bad = &badValue{column: column, text: string(text[:min(len(text), operator.MaxBadRaw)]), next: h.bad}
	return nil
}

// handle applies the policy to the bad values of row i, and reports whether the row is skipped.
func (s *converter) handle(c *table.Chunk, i int, bad *badValue) (skip bool, err error) {
	policy, counted := s.provider.BadValues, c.Back(i) // A retracted row was counted when it was inserted.
	for v := bad; v != nil; v = v.next {
		c.Columns[v.column].SetNull(i, c.Rows)
	}
	for v := bad; v != nil; v = v.next {
		if v.column >= s.emitted && policy != SkipBadValues {
			continue
		}
		if !counted {
			counted = true
			s.task.Metrics.Bad.Add(1)
		}
		nulls := policy == NullBadValues || s.provider.Capture != nil && slices.Contains(s.provider.Capture.nulls, s.Columns[v.column].Name)
		if policy != SkipBadValues && !(nulls && s.nullable(v.column)) {
			cause := func() error {
				return &flow.Failure{Domain: flow.DomainUser,
					Cause: flow.CodeBadRecord.Wrap(errors.New(s.describe(c, i, v, bad)), s.remedies(v.column)...)}
			}
			if s.reject == nil {
				return false, cause()
			}
			s.reject(c, i, cause)
			return true, nil
		}
		if !s.warned[v.column] {
			s.warned[v.column] = true
			outcome := "Such values are read as NULL"
			if policy == SkipBadValues {
				outcome = "Such rows are skipped"
			}
			s.task.Log.Warn(s.describe(c, i, v, bad) + ". " + outcome + ", and counted as bad records")
		}
	}
	return policy == SkipBadValues, nil
}

func (s *Shape) nullable(column int) bool {
	c := &s.Columns[column]
	return c.Optional && !slices.Contains(s.provider.Of.Key, c.Name)
}

// describe names the table, the row, the column and the value v, which is one of the bad values of row i.
func (s *converter) describe(c *table.Chunk, i int, v, bad *badValue) string {
	key := s.provider.Of.Key
	if len(key) == 0 && s.provider.PrimaryKey != nil {
		ctx, cancel := context.WithTimeout(s.task.Context, estimateTimeout)
		defer cancel()
		key, _ = s.provider.PrimaryKey(ctx) // Without the key, other columns identify the row.
	}
	var identity []string
	for _, j := range s.identifying(key, v.column) {
		identity = append(identity, s.Columns[j].Name+" = "+s.literal(c, i, j, bad))
	}
	row := "a row"
	if len(identity) > 0 {
		row = "the row with " + strings.Join(identity, ", ")
	}
	column := &s.Columns[v.column]
	return fmt.Sprintf("table %s: column %q of %s has the value %s, which the type %s cannot hold",
		s.provider.Name, column.Name, row, s.literal(c, i, v.column, bad), column.Type)
}

// maxIdentifying is the number of columns by which a message identifies a row whose key is not read.
const maxIdentifying = 4

// identifying returns the columns of the key or, unless all of them are read, the first columns other than except.
func (s *Shape) identifying(key []string, except int) []int {
	var keyed, others []int
	for j, c := range s.Columns {
		if slices.Contains(key, c.Name) {
			keyed = append(keyed, j)
		}
		if j != except && len(others) < maxIdentifying {
			others = append(others, j)
		}
	}
	if len(key) > 0 && len(keyed) == len(key) {
		return keyed
	}
	return others
}

// literal formats the value of column j in row i for a message.
func (s *Shape) literal(c *table.Chunk, i, j int, bad *badValue) string {
	quote := func(text string) string {
		return "'" + operator.Excerpt(text, 100) + "'"
	}
	for v := bad; v != nil; v = v.next {
		if v.column == j {
			return quote(v.text)
		}
	}
	if c.Columns[j].Null(i) {
		return "NULL"
	}
	return quote(c.Columns[j].Text(s.Columns[j].Type, i))
}

// remedies lists the edits of the table's definition after which a column's bad value can be read.
func (s *converter) remedies(column int) []flow.Remedy {
	if s.reject != nil {
		option, effect := "'"+badValuesOption+"' = 'skip'", "leave such rows out"
		if s.nullable(column) {
			option = "'" + nullColumnsOption + "' = '" + strings.Join(append(slices.Clip(s.provider.Capture.nulls), s.Columns[column].Name), ",") + "'"
			effect = "read such values as NULL"
		}
		return []flow.Remedy{{Before: "correct or delete the row; or, to " + effect + ", ", Action: flow.SetOption, Option: option},
			{Before: "to keep such values, create another source in which the column has a wider type"}}
	}
	skip := flow.Remedy{Before: "to continue, add '" + badValuesOption + "' = 'skip' to the table's options to leave such rows out"}
	if s.nullable(column) {
		skip.Before += ", or '" + badValuesOption + "' = 'null' to read such values as NULL"
	} else if s.provider.BadValues == NullBadValues {
		skip.Before = "the column is NOT NULL or part of the primary key, so the value cannot be read as NULL. " +
			"To leave such rows out, set '" + badValuesOption + "' = 'skip'"
		if s.provider.Capture != nil {
			skip = flow.StartFresh.Remedy().Prefix("%s and ", skip.Before)
		}
	}
	if s.Columns[column].Type.Kind == table.Text {
		return []flow.Remedy{skip}
	}
	keep := flow.Remedy{Before: "to keep such values, declare the column as text"}
	if kind := s.Columns[column].Type.Kind; kind == table.Int16 || kind == table.Int32 {
		keep.Before += " or as a wider integer type"
	}
	if s.provider.Capture != nil {
		keep = flow.StartFresh.Remedy().Prefix("%s and, if the job has state, ", keep.Before)
	}
	return []flow.Remedy{skip, keep}
}

// without returns a chunk without the given rows, which are in ascending order.
func without(c table.Chunk, skipped []int) table.Chunk {
	if len(skipped) == 0 {
		return c
	}
	rows := make([]int32, 0, c.Rows-len(skipped))
	kept := table.Chunk{Rows: cap(rows)}
	for i := range c.Rows {
		if len(skipped) > 0 && skipped[0] == i {
			skipped = skipped[1:]
			continue
		}
		rows = append(rows, int32(i))
		if c.Gone != nil {
			kept.Gone = append(kept.Gone, c.Gone[i])
		}
	}
	for j := range c.Columns {
		kept.Columns = append(kept.Columns, c.Columns[j].Pick(rows))
	}
	return kept
}

// withPolicy records the policy of a changelog source in the job's graph.
type withPolicy struct {
	operator.Source[flow.Change[Held]]
	policy BadValues
}

// Info adds an attribute that keeps a job from resuming across a switch between NullBadValues and SkipBadValues, after
// which retractions would not match the rows that were emitted. Values of an attribute are compared only if one of them
// has the role [graph.Does], so a job can switch between FailOnBadValues and either of the others.
func (s withPolicy) Info() operator.SourceInfo {
	attr := graph.Attr{Key: "treatment of rows with bad values", Value: "read"}
	switch s.policy {
	case NullBadValues:
		attr.Role = graph.Does
	case SkipBadValues:
		attr.Value = "skip"
	}
	info := s.Source.Info()
	info.Attrs = append(slices.Clip(info.Attrs), attr)
	return info
}

func (s withPolicy) Validate() error {
	if v, ok := s.Source.(interface{ Validate() error }); ok {
		return v.Validate()
	}
	return nil
}
