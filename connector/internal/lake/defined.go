package lake

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// Defined is a table that SQL reads.
type Defined struct {
	Of table.Schema
	// Follow is true if the rows that are appended to the table are read too.
	Follow bool
	// Estimate returns the number of rows and the total size of the files, from metadata that is in memory.
	Estimate func() table.Statistics
	// Read creates the source for a request. The table must still have all the given columns, and files whose metadata
	// rules out one of the conditions need not be opened.
	Read func(r table.ScanRequest, columns table.Schema, conditions []table.Condition) operator.Source[table.Chunk]
}

var _ connector.TableProvider = (*Defined)(nil)

// Schema implements [connector.TableProvider].
func (d *Defined) Schema() table.Schema { return d.Of }

// Properties implements [connector.TableProvider].
func (d *Defined) Properties() table.Properties { return table.Properties{Unbounded: d.Follow} }

// Statistics implements [connector.TableProvider].
func (d *Defined) Statistics(...string) table.Statistics { return d.Estimate() }

// Supports implements [connector.TableProvider]. The Parquet reader evaluates every predicate.
func (d *Defined) Supports(table.Predicate) table.Support { return table.Exact }

// Scan implements [connector.Table].
func (d *Defined) Scan(columns []string) operator.Source[table.Chunk] {
	return d.Source(table.ScanRequest{Columns: columns})
}

// Source implements [connector.TableProvider]. A column that has since been dropped from the table is an error.
func (d *Defined) Source(r table.ScanRequest) operator.Source[table.Chunk] {
	var s table.Schema
	for _, name := range r.ColumnsRead() {
		s.Columns = append(s.Columns, table.Column{Name: name, Type: d.Of.Columns[d.Of.Find(name)].Type})
	}
	var conditions []table.Condition
	for _, p := range r.Predicates {
		conditions = append(conditions, p.Conditions...)
	}
	return d.Read(r, s, conditions)
}

// Add adds a column, unless its type has no kind.
func (d *Defined) Add(name string, t table.Type) {
	if t.Kind != 0 {
		d.Of.Columns = append(d.Of.Columns, table.Column{Name: name, Type: t, Optional: true})
	}
}

// PrimitiveType returns a type that is in kinds, or is a decimal or a fixed in the notation of Iceberg and Delta Lake. Other
// types have no kind.
func PrimitiveType(name string, kinds map[string]table.Kind) table.Type {
	t := kinds[name].Of()
	if strings.HasPrefix(name, "fixed[") {
		t.Kind = table.Bytes
	}
	if n, _ := fmt.Sscanf(name, "decimal(%d,%d)", &t.Digits, &t.Scale); n == 2 {
		t.Kind = table.Decimal
	}
	return t
}

// Chosen selects the version of a table to read, and whether to follow it.
type Chosen struct {
	// Number is the snapshot id or version number; nil if none is specified.
	Number *int64
	Time   time.Time
	Follow time.Duration
}

// Number parses an option that is a snapshot id or a version number. It returns nil if the option is absent.
func Number(r *connector.OptionReader, option string) *int64 {
	if n := r.Int(option, -1, 0, math.MaxInt64); n >= 0 {
		return &n
	}
	return nil
}

// Choose parses the options at and follow, and the option named by number.
func Choose(r *connector.OptionReader, number string) Chosen {
	m := Chosen{Number: Number(r, number), Follow: r.Duration("follow")}
	if r.Option("at") == "" {
		return m
	}
	m.Time = r.Time("at").Round(time.Microsecond).Local()
	if m.Number != nil {
		r.Fail("at", "and %s are mutually exclusive; remove one of them", number)
	}
	return m
}

// TypeName returns the name of a column's type from names, or the name of a decimal type with a declared precision. It
// returns "" if the type has no name.
func TypeName(t table.Type, names map[table.Kind]string) string {
	if t.Kind == table.Decimal && t.Digits > 0 {
		return fmt.Sprintf("decimal(%d,%d)", t.Digits, t.Scale)
	}
	return names[t.Kind]
}
