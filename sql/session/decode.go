package session

import (
	"errors"
	"fmt"
	"slices"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/flow/jsonvalue"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/table"
)

// written are the names of a table's columns that have capital letters, by those that SQL knows them by.
func written(t *parse.CreateTable) map[string]string {
	all := map[string]string{}
	for _, c := range t.Columns {
		if c.Written != "" {
			all[c.Name] = c.Written
		}
	}
	return all
}

// jsonRows makes columns of messages that are JSON objects. Keys may be as the names are written, too.
func jsonRows(s *table.Schema, names []string, written map[string]string) func(*operator.ReaderContext) func(*operator.Records[connector.Message], *operator.Records[table.Chunk]) error {
	var columns []table.Column
	keys, also := slices.Clone(names), make([]int, len(names))
	for i, n := range names {
		columns = append(columns, s.Columns[s.Find(n)])
		if w := written[n]; w != "" {
			also[i], keys = len(keys), append(keys, w)
		}
	}
	return func(ctx *operator.ReaderContext) func(*operator.Records[connector.Message], *operator.Records[table.Chunk]) error {
		members, values := jsonvalue.MembersOf(keys...), make([][]byte, len(keys))
		row := func(text []byte, to []table.Vector, i int) error {
			if !members.Find(text, values) {
				return errors.New("it is no JSON object")
			}
			for j := range columns {
				v, c, value := &to[j], &columns[j], values[j]
				if value == nil && also[j] > 0 {
					value = values[also[j]]
				}
				if v.Nulls[i] = value == nil || value[0] == 'n'; v.Nulls[i] {
					if !c.Optional {
						return fmt.Errorf("column %q has no value, and is defined as NOT NULL", c.Name)
					}
					continue
				}
				if err := setValue(v, c.Type, i, value); err != nil {
					return fmt.Errorf("column %q: %w", c.Name, err)
				}
			}
			return nil
		}
		return func(read *operator.Records[connector.Message], into *operator.Records[table.Chunk]) error {
			c := table.Chunk{Columns: make([]table.Vector, len(columns))}
			for j := range columns {
				c.Columns[j] = table.NewVector(columns[j].Type.Kind.Store(), len(read.Values))
				c.Columns[j].Nulls = make([]bool, len(read.Values))
			}
			for i := range read.Values {
				text := read.Values[i].Value
				if err := row(text, c.Columns, c.Rows); err != nil {
					bad := operator.BadRecord{Operator: ctx.Name, Reason: err.Error(), Time: read.Values[i].Time, Raw: append([]byte(nil), text[:min(len(text), operator.MaxBadRaw)]...)}
					if err := ctx.Bad(bad); err != nil {
						return err
					}
					continue
				}
				c.Rows++
			}
			if c.Rows == 0 {
				return nil
			}
			for j := range c.Columns {
				c.Columns[j] = c.Columns[j].First(c.Rows)
			}
			into.Values = append(into.Values, c)
			return nil
		}
	}
}

// setValue sets a value of JSON that is not null. What is a text there means what PostgreSQL reads in it.
func setValue(v *table.Vector, t table.Type, i int, value []byte) error {
	if t.Kind == table.JSON {
		v.Texts[i] = string(value)
		return nil
	}
	if t.Kind == table.Int64 || t.Kind == table.Int32 {
		if n, ok := small(value); ok {
			v.Integers[i] = n
			return nil
		}
	}
	if value[0] != '"' {
		return v.SetText(t, i, string(value))
	}
	text, ok := jsonvalue.TextOf(value)
	if !ok {
		return errors.New("its text cannot be read")
	}
	return v.SetText(t, i, text)
}

// small reads an integer that fits into all types of the kind.
func small(value []byte) (n int64, ok bool) {
	if len(value) > 9 {
		return 0, false
	}
	for _, c := range value {
		if c < '0' || c > '9' {
			return 0, false
		}
		n = 10*n + int64(c-'0')
	}
	return n, true
}
