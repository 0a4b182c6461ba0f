package logical

import (
	"fmt"
	"strings"

	"github.com/weirflow/weir/internal/base/lazyregexp"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// Scan reads a table.
type Scan struct {
	parse.Place
	Name  string
	Table Table
	// Projection holds the indexes, in the table's schema, of the columns that are read.
	Projection []int
	// From is the reference by which the table is resolved again for a stored plan.
	From *parse.Table
	// Predicates and Limit are pushed down to the table. Limit is 0 if all rows are needed.
	Predicates []ScanPredicate
	Limit      int64
}

// Values is a list of rows whose expressions refer to no columns.
type Values struct {
	Rows   [][]Expr
	Schema []table.Column
}

// Columns returns the columns that are read.
func (n *Scan) Columns() []table.Column {
	s := n.Table.Schema()
	out := make([]table.Column, len(n.Projection))
	for i, at := range n.Projection {
		out[i] = s.Columns[at]
	}
	return out
}

// Columns returns the schema of the rows.
func (n *Values) Columns() []table.Column { return n.Schema }

func (*Scan) Children() []*Node   { return nil }
func (*Values) Children() []*Node { return nil }

// TableName returns the name of the table as the user has written it.
func (n *Scan) TableName() string { return WrittenName(n.Name) }

// hiddenSchemas matches [ConnectorSchema], and the schema @id/columns by which a database's stored query refers to a relation.
var hiddenSchemas = lazyregexp.New(`^(` + ConnectorSchema + `\.)?(@\d+/\d+\.)?`)

// WrittenName returns the qualified name of a table without the schemas that users do not write. Messages and plans show it.
func WrittenName(parts ...string) string {
	return hiddenSchemas.ReplaceAllString(strings.Join(parts, "."), "")
}

// ConnectorSchema is the hidden schema in which the view of a CREATE TABLE finds the table that its connector reads.
// Stored plans contain its name.
const ConnectorSchema = "connector"

// Describe implements [Node].
func (n *Scan) Describe() string {
	return "Scan " + n.TableName() + " columns=[" + strings.Join((&table.Schema{Columns: n.Columns()}).Names(), ", ") + "]" +
		n.describePushdown()
}

// Describe implements [Node].
func (n *Values) Describe() string { return fmt.Sprintf("Values rows=%d", len(n.Rows)) }

// Table is a table of a catalog.
type Table interface{ Schema() table.Schema }

// Provider is the part of connector.TableProvider that planning needs. A table that is not a Provider is bounded, has
// no statistics and supports no predicates.
type Provider interface {
	Table
	Properties() table.Properties
	Statistics(columns ...string) table.Statistics
	Supports(p table.Predicate) table.Support
}

// ProviderOf returns the Provider of a table.
func ProviderOf(t Table) Provider {
	if p, ok := t.(Provider); ok {
		return p
	}
	return Opaque{t}
}

// Opaque is the Provider of a table of which only the schema is known.
type Opaque struct{ Table }

// Properties describes a bounded table.
func (Opaque) Properties() table.Properties { return table.Properties{} }

// Statistics returns no estimates.
func (Opaque) Statistics(...string) table.Statistics { return table.Statistics{} }

// Supports rejects every predicate.
func (Opaque) Supports(table.Predicate) table.Support { return table.Unsupported }

// Properties returns the properties of the table.
func (n *Scan) Properties() table.Properties { return ProviderOf(n.Table).Properties() }

// Supports reports how the table applies a predicate.
func (n *Scan) Supports(p table.Predicate) table.Support { return ProviderOf(n.Table).Supports(p) }

// Statistics returns the table's estimates, with one element of Columns for each column of the scan.
func (n *Scan) Statistics() table.Statistics {
	read := table.Schema{Columns: n.Columns()}
	s := ProviderOf(n.Table).Statistics(read.Names()...)
	if len(s.Columns) != len(read.Columns) {
		s.Columns = make([]table.ColumnStatistics, len(read.Columns))
	}
	return s
}

// HasUnboundedInput reports whether a plan reads an unbounded table.
func HasUnboundedInput(n Node) bool {
	if _, ok := n.(*TemporalFilter); ok { // The clock is an unbounded input.
		return true
	}
	if s, ok := n.(*Scan); ok {
		return s.Properties().Unbounded
	}
	for _, in := range n.Children() {
		if HasUnboundedInput(*in) {
			return true
		}
	}
	return false
}
