package lake

import (
	"fmt"
	"strconv"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// Defined is a table as SQL reads it.
type Defined struct {
	Of    table.Schema
	Bytes int64 // of its files
	// Read makes the source of some columns.
	Read func(columns table.Schema) operator.Source[table.Chunk]
}

// Schema implements connector.Table.
func (d *Defined) Schema() table.Schema { return d.Of }

// Size tells SQL how much there is to read.
func (d *Defined) Size() int64 { return d.Bytes }

// Scan implements connector.Table. None of the columns is optional to the source: one that the table has lost since is an error.
func (d *Defined) Scan(names []string) operator.Source[table.Chunk] {
	var s table.Schema
	for _, name := range names {
		s.Columns = append(s.Columns, table.Column{Name: name, Type: d.Of.Columns[d.Of.Find(name)].Type})
	}
	return d.Read(s)
}

// Add adds a column if its type is one of the kinds, or a decimal as Iceberg and Delta Lake write it. Others are left out.
func (d *Defined) Add(name, typ string, kinds map[string]table.Kind) {
	t := kinds[typ].Of()
	if n, _ := fmt.Sscanf(typ, "decimal(%d,%d)", &t.Digits, &t.Scale); n == 2 {
		t.Kind = table.Decimal
	}
	if t.Kind != 0 {
		d.Of.Columns = append(d.Of.Columns, table.Column{Name: name, Type: t, Optional: true})
	}
}

// Chosen says which rows of a table are read.
type Chosen struct {
	// Number is that of a snapshot or a version; nil where none is given.
	Number *int64
	Time   time.Time
	Follow time.Duration
}

// Choose reads the options at and follow, and the one that has the number.
func Choose(d *connector.Definition, number string) (m Chosen, err error) {
	if text := d.Option(number); text != "" {
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil || n < 0 {
			return m, &connector.OptionError{Option: number, Reason: fmt.Sprintf("is %q, and must be a number", text)}
		}
		m.Number = &n
	}
	if text := d.Option("at"); text != "" {
		v := table.NewVector(table.InIntegers, 1)
		if v.SetText(table.Instant.Of(), 0, text) != nil {
			return m, &connector.OptionError{Option: "at", Reason: fmt.Sprintf("is %q, and must be a time such as '2026-05-06 07:00:00+02'", text)}
		}
		if m.Time = time.UnixMicro(v.Integers[0]); m.Number != nil {
			return m, &connector.OptionError{Option: "at", Reason: "and " + number + " both say what is read; leave one of them out"}
		}
	}
	m.Follow, err = d.Duration("follow")
	return m, err
}

// TypeName is that of a column's type among the names of kinds, or of a decimal that says how many digits it has; "" where there is none.
func TypeName(t table.Type, names map[table.Kind]string) string {
	if t.Kind == table.Decimal && t.Digits > 0 {
		return fmt.Sprintf("decimal(%d,%d)", t.Digits, t.Scale)
	}
	return names[t.Kind]
}
