package lake

import (
	"fmt"
	"strconv"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// Defined is a table that SQL reads.
type Defined struct {
	Of    table.Schema
	Bytes int64 // the total size of its files
	// Read creates the source for the given columns.
	Read func(columns table.Schema) operator.Source[table.Chunk]
}

// Schema implements connector.Table.
func (d *Defined) Schema() table.Schema { return d.Of }

// Size returns the number of bytes to read, for the SQL planner.
func (d *Defined) Size() int64 { return d.Bytes }

// Scan implements connector.Table. The source requires all of the columns: a column that has since been dropped from
// the table is an error.
func (d *Defined) Scan(names []string) operator.Source[table.Chunk] {
	var s table.Schema
	for _, name := range names {
		s.Columns = append(s.Columns, table.Column{Name: name, Type: d.Of.Columns[d.Of.Find(name)].Type})
	}
	return d.Read(s)
}

// Add adds a column if its type is in kinds or is a decimal in the notation of Iceberg and Delta Lake. Columns of other
// types are skipped.
func (d *Defined) Add(name, typ string, kinds map[string]table.Kind) {
	t := kinds[typ].Of()
	if n, _ := fmt.Sscanf(typ, "decimal(%d,%d)", &t.Digits, &t.Scale); n == 2 {
		t.Kind = table.Decimal
	}
	if t.Kind != 0 {
		d.Of.Columns = append(d.Of.Columns, table.Column{Name: name, Type: t, Optional: true})
	}
}

// Chosen selects the version of a table to read, and whether to follow it.
type Chosen struct {
	// Number is the snapshot id or version number; nil if none is specified.
	Number *int64
	Time   time.Time
	Follow time.Duration
}

// Choose parses the options at and follow, and the option named by number.
func Choose(d *connector.Definition, number string) (m Chosen, err error) {
	if text := d.Option(number); text != "" {
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil || n < 0 {
			return m, &connector.OptionError{Option: number, Reason: fmt.Sprintf("is %q, but must be a number", text)}
		}
		m.Number = &n
	}
	if text := d.Option("at"); text != "" {
		v := table.NewVector(table.InIntegers, 1)
		if v.SetText(table.Instant.Of(), 0, text) != nil {
			return m, &connector.OptionError{Option: "at", Reason: fmt.Sprintf("is %q, but must be a timestamp such as '2026-05-06 07:00:00+02'", text)}
		}
		if m.Time = time.UnixMicro(v.Integers[0]); m.Number != nil {
			return m, &connector.OptionError{Option: "at", Reason: "and " + number + " are mutually exclusive; remove one of them"}
		}
	}
	m.Follow, err = d.Duration("follow")
	return m, err
}

// TypeName returns the name of a column's type from names, or the name of a decimal type with a declared precision. It
// returns "" if the type has no name.
func TypeName(t table.Type, names map[table.Kind]string) string {
	if t.Kind == table.Decimal && t.Digits > 0 {
		return fmt.Sprintf("decimal(%d,%d)", t.Digits, t.Scale)
	}
	return names[t.Kind]
}
