package physical

import (
	"fmt"
	"slices"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// Resolver finds what a stored plan refers to by name.
type Resolver struct {
	// Table opens a table.
	Table func(*parse.Table) (logical.Table, error)
	// Function returns a user-defined function, or nil if there is none with this name.
	Function func(name string) *logical.Function
}

// InferredTable is a table whose column types may be inferred from its data, and so may change as files are added.
type InferredTable interface {
	// Pin returns the table with the types that were inferred for some columns earlier.
	Pin(columns []table.Column) logical.Table
}

// storedTable is the table of a decoded scan until it is resolved. It has only the columns that the scan reads.
type storedTable struct {
	columns []table.Column
}

func (t *storedTable) Schema() table.Schema { return table.Schema{Columns: t.columns} }

// Resolve binds a decoded plan to the current tables and functions, so that it can run. It rejects a table that has
// changed in a way that the plan's operators, or the rows in their state, cannot handle.
func (p *Plan) Resolve(r Resolver) error {
	for _, o := range p.Operators {
		if scan := o.Scan(); scan != nil {
			if err := o.resolveTable(scan, r); err != nil {
				return err
			}
		}
	}
	// Encoding visits every call, so it finds the user-defined functions of any operator.
	var functions []*logical.Function
	c := &coder{onFunction: func(f *logical.Function) { functions = append(functions, f) }}
	planMessage(c, p, nil)
	if c.err != nil {
		return c.err
	}
	for _, f := range functions {
		if err := resolveFunction(f, r); err != nil {
			return err
		}
	}
	return nil
}

// Scan returns the table that a TableScan or a TableLookup reads, and otherwise nil.
func (o *Operator) Scan() *logical.Scan {
	if lookup, ok := o.Node.(*logical.TableLookup); ok {
		return lookup.Table
	}
	scan, _ := o.Node.(*logical.Scan)
	return scan
}

func (o *Operator) resolveTable(scan *logical.Scan, r Resolver) error {
	stored, ok := scan.Table.(*storedTable)
	if !ok {
		return nil
	}
	t, err := r.Table(scan.From)
	if err != nil {
		return err
	}
	read := slices.Clone(stored.columns)
	for _, p := range scan.Predicates {
		read = append(read, p.Columns...)
	}
	if inferred, ok := t.(InferredTable); ok {
		t = inferred.Pin(read)
	}
	name := scan.TableName()
	schema := t.Schema()
	projection := make([]int, len(read))
	for i, was := range read {
		at := schema.Find(was.Name)
		switch {
		case at < 0:
			return fmt.Errorf("table %s no longer has the column %q", name, was.Name)
		case !schema.Columns[at].Type.Equal(was.Type):
			return fmt.Errorf("column %q of table %s has changed its type from %s to %s", was.Name, name, was.Type, schema.Columns[at].Type)
		case schema.Columns[at].Optional && !was.Optional:
			return fmt.Errorf("column %q of table %s was NOT NULL, and is nullable now", was.Name, name)
		}
		projection[i] = at
	}
	for _, p := range scan.Predicates {
		for i, was := range p.Columns {
			p.Columns[i].Name = schema.Columns[schema.Find(was.Name)].Name
		}
		if p.Support == table.Exact && logical.ProviderOf(t).Supports(p.Describe()) != table.Exact {
			return fmt.Errorf("table %s has changed its format or connector, and no longer evaluates the filter %s", name, p.Expr)
		}
	}
	switch now := logical.ProviderOf(t).Properties(); {
	case now.Unbounded && !o.Unbounded:
		return fmt.Errorf("table %s was bounded, and is unbounded now", name)
	case now.Retracting && !o.Retracting():
		return fmt.Errorf("table %s was append-only, and has updates now", name)
	}
	scan.Table = t
	scan.Projection = projection[:len(stored.columns)]
	return nil
}

func resolveFunction(f *logical.Function, r Resolver) error {
	var now *logical.Function
	if r.Function != nil {
		now = r.Function(f.Name)
	}
	same := func(a, b table.Column) bool { return a.Type.String() == b.Type.String() && a.Optional == b.Optional }
	if now == nil {
		return fmt.Errorf("function %s is no longer registered", f.Name)
	}
	for _, o := range append([]*logical.Function{now}, now.Overloads...) {
		if o.Aggregate == f.Aggregate && same(o.Result, f.Result) && slices.EqualFunc(o.Args, f.Args, same) {
			if f != o {
				f.Impl = o.Impl
			}
			return nil
		}
	}
	return fmt.Errorf("function %s has changed its signature", f.Name)
}
