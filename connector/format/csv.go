package format

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/weirflow/weir/internal/format/jsonrow"
	"github.com/weirflow/weir/table"
)

// csvCodec stores a row as one CSV record without a header. It does not use encoding/csv, which cannot distinguish NULL
// from a quoted empty string.
type csvCodec struct {
	delimiter, null string
	quote           string // "" if fields are never quoted
	delimiterOption string
}

func openCSV(o *options) codec {
	c := &csvCodec{delimiter: cmp.Or(o.get("field-delimiter"), ","), quote: cmp.Or(o.get("quote-character"), `"`),
		null: o.get("null-literal"), delimiterOption: o.name("field-delimiter")}
	if unescaped, err := strconv.Unquote(`"` + c.delimiter + `"`); err == nil { // such as \t
		c.delimiter = unescaped
	}
	if o.flag("disable-quote-character") {
		c.quote = ""
	} else if len(c.quote) != 1 || strings.Contains(c.delimiter, c.quote) {
		o.fail("quote-character", "must be one ASCII character that is not the delimiter")
	}
	return c
}

// cut removes the first field from a record. rest begins with the delimiter, or is empty.
func (c *csvCodec) cut(record string) (field, rest string, quoted bool, err error) {
	if c.quote == "" || !strings.HasPrefix(record, c.quote) {
		if field, _, _ = strings.Cut(record, c.delimiter); strings.Contains(field, "\n") {
			err = errors.New("it has several lines, but a message must have one CSV record")
		}
		return field, record[len(field):], false, err
	}
	for rest = record; strings.HasPrefix(rest, c.quote); {
		if _, rest, quoted = strings.Cut(rest[1:], c.quote); !quoted {
			return "", "", false, errors.New("a quoted field does not end")
		}
	}
	if rest != "" && !strings.HasPrefix(rest, c.delimiter) {
		err = fmt.Errorf("a quoted field is followed by %.10q; check '%s'", rest, c.delimiterOption)
	}
	return strings.ReplaceAll(record[1:len(record)-len(rest)-1], c.quote+c.quote, c.quote), rest, true, err
}

func (c *csvCodec) decoder(_ context.Context, all, read []table.Column) (decodeFunc, error) {
	targets := make([]int, len(all))
	for i := range all {
		targets[i] = slices.Index(names(read), all[i].Name)
	}
	return func(data []byte, into []table.Vector, row int) error {
		record := strings.TrimRight(strings.TrimPrefix(asString(data), "\ufeff"), "\r\n")
		if record == "" && len(all) > 1 {
			return jsonrow.ErrBlank
		} else if !utf8.ValidString(record) {
			return errors.New("it is not valid UTF-8")
		}
		for i, target := range targets {
			field, rest, quoted, err := c.cut(record)
			if err == nil && (rest == "") != (i == len(all)-1) {
				err = fmt.Errorf("it does not have %d fields that are separated by %q; check the columns and '%s'", len(all), c.delimiter, c.delimiterOption)
			}
			if err == nil && target >= 0 {
				err = c.set(&all[i], &into[target], row, field, quoted)
			}
			record = strings.TrimPrefix(rest, c.delimiter)
			if err != nil {
				return err
			}
		}
		return nil
	}, nil
}

func (c *csvCodec) set(column *table.Column, v *table.Vector, row int, field string, quoted bool) error {
	t := column.Type
	if field == c.null && !quoted || field == "" && t.Kind != table.Text {
		return setNull(column, v, row)
	}
	v.Nulls[row] = false
	if t.Kind == table.Timestamp { // An offset is applied, as in JSON.
		t.Kind = table.Instant
	}
	if err := v.SetText(t, row, field); err != nil {
		return fmt.Errorf("column %q: %w", column.Name, err)
	}
	return nil
}

func (c *csvCodec) encoder(all []table.Column) (encodeFunc, error) {
	special := c.delimiter + c.quote + "\r\n\ufeff"
	return func(b []byte, from []table.Vector, row int) ([]byte, error) {
		for i := range all {
			if i > 0 {
				b = append(b, c.delimiter...)
			}
			if from[i].Null(row) {
				b = append(b, c.null...)
				continue
			}
			switch text := from[i].Text(all[i].Type, row); {
			case text != c.null && !strings.ContainsAny(text, special):
				b = append(b, text...)
			case c.quote == "":
				return nil, fmt.Errorf("column %q: %.40q needs quotes, which the table's options disable", all[i].Name, text)
			default:
				b = append(append(append(b, c.quote...), strings.ReplaceAll(text, c.quote, c.quote+c.quote)...), c.quote...)
			}
		}
		return b, nil
	}, nil
}
