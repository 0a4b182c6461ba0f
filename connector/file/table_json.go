package file

import (
	"bytes"
	"errors"
	"strconv"
	"strings"

	"github.com/weirflow/weir/flow/jsonvalue"
	"github.com/weirflow/weir/internal/jsonrow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// jsonChunks reads JSON Lines into chunks.
type jsonChunks struct {
	*lines
	decoder *jsonrow.Decoder
}

func (t *Table) decoder(columns []string) *jsonrow.Decoder {
	if t.declared {
		return jsonrow.Declared(&t.schema, columns)
	}
	return jsonrow.Inferred(&t.schema, columns)
}

func openJSONTable(in *input, d splitData, env *environment, decoder *jsonrow.Decoder) (*jsonChunks, error) {
	env = &environment{set: env.set, ctx: env.ctx, json: true}
	l, err := openLines(in, d, env)
	if err != nil {
		return nil, err
	}
	if oneArray(l.begins) {
		return nil, errors.Join(refused(d.Path, "is a single JSON array, but JSON Lines requires one value per line: "+
			"convert it, for example with jq -c '.[]'"), l.close())
	}
	return &jsonChunks{lines: l, decoder: decoder}, nil
}

func (c *jsonChunks) read(into *operator.Records[table.Chunk], _ int) (bool, error) {
	c.decoder.Begin(rowsPerChunk)
	defer func() { into.Values = c.decoder.End(into.Values) }()
	for range rowsPerChunk {
		line, more, done, err := c.next()
		if err != nil || !more {
			return done, err
		}
		reason := c.misread(line)
		if reason == "" {
			if err := c.decoder.Append(line); err != nil {
				reason = err.Error()
			}
		}
		if reason != "" {
			if err := c.env.bad(c.where(), bytes.Trim(line, " \t\r"), reason); err != nil {
				return false, err
			}
		}
	}
	return false, nil
}

// findJSON infers the columns from the keys of the first records, in the order of their first occurrence.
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

// maxColumns bounds the number of inferred columns if every record has different keys.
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
