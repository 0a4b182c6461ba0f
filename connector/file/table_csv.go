package file

import (
	"reflect"
	"slices"
	"unsafe"

	"github.com/weirflow/weir/internal/format/csv"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// csvChunks reads CSV into chunks. A record only stands for its row, whose values go to the vectors of their columns.
type csvChunks struct {
	*csvCursor[uint64]
	head    *head
	columns []table.Column
	vectors []table.Vector
	rows    operator.Records[uint64]
}

// openCSV reads the header of a file. The cursor has no table if the file has no rows.
func (t *Table) openCSV(in *input, d splitData, env *environment) (*csvChunks, error) {
	env = &environment{set: env.set, ctx: env.ctx, quotes: !env.set.noQuotes}
	c := &csvChunks{csvCursor: &csvCursor[uint64]{in: in, env: env, single: env.set.singleLine, keepEmpty: !t.options.skipEmpty}}
	c.header = func(f *finder, l *lines) (_ *head, err error) {
		if c.head, err = t.options.tableHeader(f, l, t.expectedNames(d.Path)); c.head != nil {
			c.fields = textFields(c.head.names)
		}
		return c.head, err
	}
	return c, c.begin(d)
}

// expectedNames returns the columns that the header of a file is likely to have.
func (t *Table) expectedNames(path string) []string {
	if t.options.declared != nil {
		keys, _ := partitionsOf(path)
		return slices.DeleteFunc((&table.Schema{Columns: t.options.declared}).Names(), func(name string) bool {
			return column(keys, name) >= 0 && (t.options.hive == nil || *t.options.hive) || t.options.filename && name == filenameColumn
		})
	}
	if t.variants == nil {
		return nil
	}
	return t.variants[0].names
}

// bind selects the columns that are read.
func (c *csvChunks) bind(t *Table, columns []table.Column) {
	c.columns = columns
	c.vectors = make([]table.Vector, len(columns))
	c.reuse = !slices.ContainsFunc(columns, func(of table.Column) bool { return of.Type.Kind.Store() == table.InTexts })
	byColumns := &csvColumns{csvChunks: c}
	c.usualRows = byColumns.readRows
	clear(c.table.set1)
	clear(c.table.empty)
	clear(c.table.fields)
	for i, of := range columns {
		at := column(c.table.names, of.Name)
		if at < 0 || c.table.set1[at] != nil && c.table.names[at] != of.Name {
			continue
		}
		parser := &cellParser{typ: of.Type, check: t.nestedCheck(of.Type), inferred: !t.declared && !t.overridden[of.Name],
			layouts: t.layouts[of.Name], numerals: numerals{decimal: t.set.decimal}}
		c.table.set1[at] = c.setter(&c.vectors[i], parser)
		byColumns.add(at, &c.vectors[i], parser)
		if of.Type.Kind == table.Text && !slices.Contains(t.set.nulls, "") {
			c.table.empty[at] = func(p unsafe.Pointer, _ string) error {
				c.vectors[i].Nulls[c.row(p)] = false
				return nil
			}
		}
	}
}

// wanted returns no fields: the table compares the columns itself.
func (c *csvChunks) wanted() []wanted { return nil }

// textFields are such that any column fits.
func textFields(names []string) []field {
	fields := make([]field, len(names))
	for i, n := range names {
		fields[i] = field{name: n, goName: n, typ: reflect.TypeFor[string](), pointer: true}
	}
	return fields
}

// row is the number of the row whose record is at p.
func (c *csvChunks) row(p unsafe.Pointer) int {
	return int((uintptr(p) - uintptr(unsafe.Pointer(unsafe.SliceData(c.rows.Values)))) / unsafe.Sizeof(uint64(0)))
}

func (c *csvChunks) setter(v *table.Vector, parser *cellParser) setter {
	values := &c.table.values
	if parser.typ.Kind == table.Text {
		return func(p unsafe.Pointer, s string) error {
			row := c.row(p)
			v.Texts[row], v.Nulls[row] = s, s == "" || values.nulls != nil && values.null(s)
			return nil
		}
	}
	return func(p unsafe.Pointer, s string) error {
		row := c.row(p)
		s = csv.TrimBlanks(s)
		if v.Nulls[row] = s == "" || values.nulls != nil && values.null(s); v.Nulls[row] {
			return nil
		}
		return parser.set(v, row, s)
	}
}

func (c *csvChunks) read(into *operator.Records[table.Chunk], _ int) (bool, error) {
	if cap(c.rows.Values) < rowsPerChunk {
		c.rows.Values = make([]uint64, 0, rowsPerChunk)
	}
	c.rows.Values = c.rows.Values[:0]
	c.vectors = c.lent.begin(c.vectors, c.columns, rowsPerChunk)
	done, err := c.csvCursor.read(&c.rows, rowsPerChunk)
	into.Values = c.lent.appendChunk(into.Values, c.vectors, len(c.rows.Values))
	return done, err
}
