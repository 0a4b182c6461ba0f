package replica

import (
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"

	"github.com/weirflow/weir/table"
)

// converter handles the values that a target cannot hold. The source withholds those, but an earlier release may
// have staged some.
type converter struct {
	job    *Job
	log    *slog.Logger
	warned map[[2]string]bool // by table and column
}

func newConverter(j *Job, log *slog.Logger) *converter {
	return &converter{job: j, log: orDiscard(log), warned: map[[2]string]bool{}}
}

// bad returns an error, unless a value is to be replaced by NULL.
func (c *converter) bad(t *Table, row []Value, column int) error {
	j, of := c.job, t.Columns[column]
	if c.warned[[2]string{t.Source.String(), of.Name}] {
		return nil
	}
	text := describeValue(t, row, column)
	remedy := "correct the value, and " + j.Reloading(t.Source) + "; or " + j.Exclusion(t.Source)
	switch {
	case slices.Contains(t.Key, column):
		return failure("%s: %s", text, remedy)
	case !j.NullBadValues:
		return failure("%s: restart the job with %s to write NULL for such values; or %s", text,
			j.option("WITH ('bad-values' = 'null')", "NullBadValues"), remedy)
	}
	c.warned[[2]string{t.Source.String(), of.Name}] = true
	c.log.Warn(text + "; such values are written as NULL")
	return nil
}

func describeValue(t *Table, row []Value, column int) string {
	return fmt.Sprintf("column %q of table %s has the value %.60q, which the target cannot store%s", t.Columns[column].Name, t.Source,
		row[column].Text, describeRow(t, row))
}

func describeRow(t *Table, row []Value) string {
	var key []string
	for _, i := range t.Key {
		key = append(key, fmt.Sprintf("%s = %.60q", t.Columns[i].Name, row[i].Text))
	}
	if key == nil {
		return ""
	}
	return " (in the row with " + strings.Join(key, " and ") + ")"
}

// chunk parses rows. Its strings share the memory of their values.
func (c *converter) chunk(t *Table, rows [][]Value) (*table.Chunk, error) {
	out := &table.Chunk{Rows: len(rows), Columns: make([]table.Vector, len(t.Columns))}
	for i, column := range t.Columns {
		v := &out.Columns[i]
		*v = table.NewVector(column.Type.Kind.Store(), len(rows))
		for at, row := range rows {
			if row[i].State == Present {
				if parse(v, column.Type, at, asString(row[i].Text)) {
					continue
				}
				if err := c.bad(t, row, i); err != nil {
					return nil, err
				}
			}
			v.SetNull(at, len(rows))
		}
	}
	return out, nil
}

func parse(v *table.Vector, t table.Type, at int, text string) bool {
	var err error
	switch t.Kind {
	case table.Text:
		v.Texts[at] = text
	case table.Int64:
		v.Integers[at], err = strconv.ParseInt(text, 10, 64)
	case table.Int32:
		v.Integers[at], err = strconv.ParseInt(text, 10, 32)
	default:
		err = v.SetText(t, at, text)
	}
	return err == nil && (t.Kind != table.TimeOfDay || text < "24") // Only PostgreSQL has the time 24:00:00.
}

// Parses returns a function that reports whether a text is a value of a type. It belongs to one goroutine.
func Parses(t table.Type) func(text []byte) bool {
	v := table.NewVector(t.Kind.Store(), 1)
	return func(text []byte) bool { return isOrdinary(t, asString(text)) || parse(&v, t, 0, asString(text)) }
}

// isOrdinary recognises most valid values of a server without parsing them.
func isOrdinary(t table.Type, text string) bool {
	endsInDigit := text != "" && text[len(text)-1] <= '9'
	switch t.Kind {
	case table.Date, table.Timestamp, table.Instant:
		return endsInDigit && len(text) >= len("2006-01-02") && text[4] == '-' && text[0] != '0' &&
			text[5:7] != "00" && text[8:10] != "00" && text[8:10] <= lastDay(text[5:7])
	case table.Decimal:
		return endsInDigit && t.Digits > 0
	default:
		return false
	}
}

// lastDay returns the last day that a month has in every year.
func lastDay(month string) string {
	switch month {
	case "02":
		return "28"
	case "04", "06", "09", "11":
		return "30"
	}
	return "31"
}

// acceptsParsed is [Target.Accepts] for a target whose values a [converter] parses.
func acceptsParsed(t *Table, column int) func([]byte) bool {
	switch of := t.Columns[column].Type; of.Kind {
	case table.Text, table.Bytes, table.Bool, table.UUID, table.Int16, table.Int32, table.Int64, table.Float32, table.Float64:
		return nil
	default:
		return Parses(of)
	}
}
