package file

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/weirflow/weir/flow/jsonvalue"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// jsonChunks reads JSON Lines into chunks.
type jsonChunks struct {
	*lines
	columns []table.Column
	members *jsonvalue.Members
	values  [][]byte
}

func openJSONTable(in *input, d splitData, env *environment, columns []table.Column) (*jsonChunks, error) {
	env = &environment{set: env.set, ctx: env.ctx, json: true}
	l, err := openLines(in, d, env)
	if err != nil {
		return nil, err
	}
	if oneArray(l.begins) {
		return nil, errors.Join(refused(d.Path, "is a single JSON array, but JSON Lines requires one value per line: convert it, for example with jq -c '.[]'"), l.close())
	}
	c := &jsonChunks{lines: l, columns: columns, values: make([][]byte, len(columns))}
	names := make([]string, len(columns))
	for i := range columns {
		names[i] = columns[i].Name
	}
	c.members = jsonvalue.MembersOf(names...)
	return c, nil
}

func (c *jsonChunks) read(into *operator.Records[table.Chunk], _ int) (bool, error) {
	vectors := make([]table.Vector, len(c.columns))
	for i := range vectors {
		vectors[i] = table.NewVector(c.columns[i].Type.Kind.Store(), rowsPerChunk)
		vectors[i].Nulls = make([]bool, rowsPerChunk)
	}
	n := 0
	for range rowsPerChunk {
		line, more, done, err := c.next()
		if err != nil || !more {
			into.Values = appendChunk(into.Values, vectors, n)
			return done, err
		}
		if line = bytes.Trim(line, " \t\r"); len(line) == 0 {
			continue
		}
		if err := c.row(line, vectors, n); err != nil {
			if err := c.env.bad(c.where(), line, err.Error()); err != nil {
				return false, err
			}
			continue
		}
		n++
	}
	into.Values = appendChunk(into.Values, vectors, n)
	return false, nil
}

// row reads a line as row i of the vectors.
func (c *jsonChunks) row(line []byte, vectors []table.Vector, i int) error {
	if reason := c.misread(line); reason != "" {
		return errors.New(reason)
	}
	if !c.members.Find(line, c.values) {
		return errors.New("it is not a JSON object")
	}
	for j, value := range c.values {
		v := &vectors[j]
		if v.Nulls[i] = value == nil || value[0] == 'n'; v.Nulls[i] {
			continue
		}
		err := setJSON(v, c.columns[j].Type.Kind, i, value)
		if err != nil && c.columns[j].Type.Kind == table.Decimal { // which may have been asked for
			return fmt.Errorf("column %q: %w", c.columns[j].Name, err)
		}
		if err != nil {
			return fmt.Errorf("column %q: %w; the type of this column was inferred from the first records of the files", c.columns[j].Name, err)
		}
	}
	return nil
}

// setJSON sets a value, which is not null.
func setJSON(v *table.Vector, kind table.Kind, i int, value []byte) (err error) {
	text := stringOf(value)
	switch kind {
	case table.Int64:
		if n := digits(text); n >= 0 {
			v.Integers[i] = n
			return nil
		}
		if v.Integers[i], err = strconv.ParseInt(text, 10, 64); err != nil {
			return unlike(text, "an integer of 64 bits", err)
		}
	case table.Float64:
		if v.Floats[i], err = strconv.ParseFloat(text, 64); err != nil || value[0] == '"' {
			return unlike(text, "a number", err)
		}
	case table.Decimal:
		if s, ok := jsonvalue.TextOf(value); ok {
			text = s
		}
		if v.Numbers[i], err = table.ParseNumber(text); err != nil {
			return err
		}
	case table.Bool:
		if v.Bools[i] = value[0] == 't'; !v.Bools[i] && value[0] != 'f' {
			return unlike(text, "true or false", nil)
		}
	case table.JSON:
		v.Texts[i] = text
	case table.Date, table.Timestamp, table.Instant:
		s, ok := jsonvalue.TextOf(value)
		if ok {
			v.Integers[i], ok = micros(kind, s)
		}
		if !ok {
			return fmt.Errorf("%s is not a valid %s", operator.Excerpt(text, 40), kind)
		}
	default:
		if value[0] != '"' { // where some records have texts, and others numbers
			v.Texts[i] = text
			return nil
		}
		s, ok := jsonvalue.TextOf(value)
		if !ok {
			return errors.New("the string cannot be decoded")
		}
		v.Texts[i] = s
	}
	return nil
}

// findJSON finds the columns by the keys of the first records, in the order in which they come.
func findJSON(set *settings, files []found) (table.Schema, error) {
	var names []string
	types := map[string]*guessed{}
	err := sampleFiles(set, files, func(in *input, d splitData, env *environment, rows int) error {
		c, err := openJSONTable(in, d, env, nil)
		if err != nil {
			return errors.Join(err, in.Close())
		}
		defer in.Close()
		for done := false; !done && rows > 0; {
			var line []byte
			var more bool
			if line, more, done, err = c.next(); err != nil {
				return errors.Join(err, c.close())
			}
			if !more {
				continue
			}
			rows--
			jsonvalue.EachMember(line, func(key string, value []byte) {
				t := types[key]
				if t == nil && len(names) < maxColumns {
					t = &guessed{}
					names, types[key] = append(names, key), t
				}
				if t != nil && value[0] != 'n' {
					t.see(jsonKind(value))
				}
			})
		}
		return c.close()
	})
	if err == nil && len(names) == 0 {
		err = refused(files[0].path, "has no JSON object in its first lines")
	}
	var s table.Schema
	for _, n := range names {
		s.Columns = append(s.Columns, types[n].column(n))
	}
	return s, err
}

// maxColumns bounds the columns that are found where each record has keys of its own.
const maxColumns = 2000

func jsonKind(value []byte) table.Kind {
	switch value[0] {
	case '"':
		s, _ := jsonvalue.TextOf(value)
		return textKind(s)
	case 't', 'f':
		return table.Bool
	case '{', '[':
		return table.JSON
	}
	if strings.ContainsAny(stringOf(value), ".eE") {
		return table.Float64
	}
	if _, err := strconv.ParseInt(stringOf(value), 10, 64); err != nil {
		if large(stringOf(value)) {
			return table.Decimal
		}
		return table.Float64
	}
	return table.Int64
}
