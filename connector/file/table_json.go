package file

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"

	"github.com/weirflow/weir/flow/jsonvalue"
	"github.com/weirflow/weir/internal/format/jsonrow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// jsonChunks reads JSON objects into chunks.
type jsonChunks struct {
	*lines
	decoder *jsonrow.Decoder
	columns []table.Column
	vectors []table.Vector
	// complete fails the scan at a key that is not a column, because the query expects to read all values.
	complete bool
	// declared indicates that the user has named the columns, and may have misspelt one.
	declared bool
}

func openJSONLines(in *input, d splitData, env *environment) (*lines, error) {
	return openLines(in, d, &environment{set: env.set, ctx: env.ctx, json: true, documents: true})
}

func (t *Table) openJSON(in *input, d splitData, env *environment, columns []table.Column) (cursor[table.Chunk], error) {
	l, err := openJSONLines(in, d, env)
	if err != nil {
		return nil, err
	}
	l.lent = env.vectors
	decoder := jsonrow.Inferred
	if t.declared {
		decoder = jsonrow.Declared
	}
	c := &jsonChunks{lines: l, columns: columns, declared: t.declared, complete: !t.declared && len(columns) == t.stored,
		decoder: decoder(&table.Schema{Columns: t.schema.Columns[:t.stored]}, (&table.Schema{Columns: columns}).Names())}
	if t.declared {
		c.decoder.ReadTimes(t.options.epochUnit, "json.timestamp-unit")
	}
	if t.checkNested {
		c.decoder.CheckNested()
	}
	return c, nil
}

func (c *jsonChunks) read(into *operator.Records[table.Chunk], _ int) (bool, error) {
	rows := 0
	c.vectors = c.lent.begin(c.vectors, c.columns, rowsPerChunk)
	defer func() { into.Values = c.lent.appendChunk(into.Values, c.vectors, rows) }()
	if c.declared {
		defer c.decoder.RemarkMissing(c.env.ctx.Metrics, c.env.ctx.Log)
	}
	for range rowsPerChunk {
		line, more, done, err := c.next()
		if err != nil || !more {
			return done, err
		}
		reason := c.misread(line)
		if reason == "" {
			switch err := c.decoder.Decode(line, c.vectors, rows); {
			case err == nil && (!c.complete && !c.env.set.strict || c.decoder.UnknownKey() == ""):
				rows++
			case err == nil && c.complete:
				return false, refused(c.where(), "has the key %.40q, which the sampled records lack: "+
					"set sample_size = -1 to infer the columns from all records, or declare them", c.decoder.UnknownKey())
			case err == nil:
				reason = fmt.Sprintf("the key %.40q is not a column, and known_fields_only is set", c.decoder.UnknownKey())
			case !errors.Is(err, jsonrow.ErrBlank):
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

// describeJSON infers the columns from the keys of the first records, in the order of their first occurrence.
func (t *Table) describeJSON(s *sampler) error {
	var names []string
	types := map[string]*memberGuess{}
	see := func(key string, value []byte) {
		if types[key] == nil && (len(names) == maxColumns || key == "") {
			t.warn("%s has an empty key or more than %d different keys, and not all are columns; declare those that you need", t.shownPath, maxColumns)
			return
		}
		if types[key] == nil {
			names = append(names, key)
			types[key] = &memberGuess{}
		}
		if types[key].kind == 0 && value[0] == '"' && t.options.declared == nil {
			if text, _ := jsonvalue.TextOf(value); fittingFormats(dateFormats, text) != nil {
				t.warn("%s: the column %q is read as text; if %q is a date, convert it with to_date", t.shownPath, key, text)
			}
		}
		if value[0] != 'n' {
			types[key].add(value)
		}
	}
	err := s.each(func(in *input, d splitData, env *environment) error {
		l, err := openJSONLines(in, d, env)
		if err != nil {
			return err
		}
		for done := false; !done && err == nil && l.line < int64(s.rows) && s.ctx.Err() == nil; {
			var line []byte
			line, _, done, err = l.next()
			jsonvalue.EachMember(line, see)
		}
		return errors.Join(err, l.close())
	})
	if err == nil && len(names) == 0 && t.options.declared == nil {
		err = refused(s.files[0].path, "has no JSON object in its first lines")
	}
	for _, name := range names {
		t.schema.Columns = append(t.schema.Columns, table.Column{Name: name, Type: types[name].typ(), Optional: true})
		if reason := types[name].whyText(); reason != "" && t.options.declared == nil {
			t.warn("%s: the column %q is read as %s, because %s", t.shownPath, name, types[name].typ(), reason)
		}
	}
	return err
}

// memberGuess collects what the sampled values of a JSON key say about its type.
type memberGuess struct {
	guessed
	numbers, quotedNumbers, strings occurrences
}

func (g *memberGuess) add(value []byte) {
	kind := jsonKind(value)
	g.see(kind, stringOf(value))
	switch text, quoted := jsonvalue.TextOf(value); {
	case !quoted && kind != table.JSON && kind != table.Bool:
		g.numbers.add(stringOf(value))
	case !quoted:
	case g.strings.count == 0 && numberKind(text) != 0 && cellKind(text, text) != table.Text:
		g.quotedNumbers.add(text)
	default:
		g.strings.add(text)
	}
}

// whyText explains why a key whose values look like numbers has no numeric type, or returns "".
func (g *memberGuess) whyText() string {
	switch {
	case g.numbers.count > 0 && g.strings.count > 0:
		return fmt.Sprintf("of the value %.40q; convert the numbers with try_cast", g.strings.example)
	case g.quotedNumbers.count > 0 && g.strings.count == 0:
		return fmt.Sprintf("it has numbers in strings, such as %.40q; cast it, or declare its type", g.quotedNumbers.example)
	}
	return ""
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
	return cmp.Or(numberKind(stringOf(value)), table.Text)
}
