package file

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/format/parquet"
	"github.com/weirflow/weir/operator"
)

// parquetColumn is a column that a field or a condition wants.
type parquetColumn struct {
	name  string
	index int // in the footer

	// Of the field, if there is one.
	field field
	fill  filler
	text  bool // it takes texts or bytes as they are
	utf8  bool // which must be UTF-8
	tell  misfit

	tests []*columnTest
	keyed bool // rows are deleted by its values

	values *parquet.Column
	behind int64           // rows that were passed over, and not yet in values
	now    *parquet.Values // of a stretch, where there are tests
	some   parquet.Values  // the chosen ones

	entries *parquet.Slices // the dictionary that shared is made of
	shared  []string
}

// catchUp passes over the rows that nobody wanted.
func (c *parquetColumn) catchUp() error {
	n := c.behind
	c.behind = 0
	return c.values.Skip(n)
}

// rows is how many rows the page in hand has, where some are left of the row group.
func (c *parquetColumn) rows(left int64) (int, error) {
	if err := c.catchUp(); err != nil {
		return 0, err
	}
	n, err := c.values.Left()
	if n == 0 && err == nil {
		err = fmt.Errorf("%w: the column %q ends %d rows too early", parquet.ErrDamaged, c.name, left)
	}
	return n, err
}

// filler sets n fields of the records at p, which are stride bytes apart, to the values of a column.
type filler func(v *parquet.Values, n int, p unsafe.Pointer, stride uintptr)

// misfit tells of a value that its field cannot hold: the i-th of those that a filler has in hand.
type misfit func(i int, f *field, value any)

// unfitValue is such a value, and the row of the records in hand that has it.
type unfitValue struct {
	row      int
	raw, why string
}

func (c *parquetRows) misfit(i int, f *field, value any) {
	raw := fmt.Sprint(value)
	why := fmt.Sprintf("a %s cannot represent the value exactly", f.typ)
	if f.typ.Kind() == reflect.String { // LogicalTypes.md, "STRING"
		why = "the string is not valid UTF-8, which Parquet requires; use a field of type []byte to read it unchanged"
	}
	c.unfit = append(c.unfit, unfitValue{i, strings.Clone(raw[:min(len(raw), operator.MaxBadRaw)]), fmt.Sprintf("column %q: %s", f.name, why)})
}

// setAside hands over the records with values that did not fit, of those at p, and returns how many are left.
func (c *parquetRows) setAside(p unsafe.Pointer, records int) (good int, err error) {
	slices.SortStableFunc(c.unfit, func(a, b unfitValue) int { return a.row - b.row })
	unfit := c.unfit
	c.unfit = c.unfit[:0]
	for i := range records {
		if len(unfit) == 0 || unfit[0].row != i {
			if good < i {
				c.record.Set(c.record.At(p, good), c.record.At(p, i))
			}
			good++
			continue
		}
		row := c.row + int64(i)
		if c.tested {
			row = c.row + int64(c.chosen[i]) - int64(c.seen)
		}
		if err := c.env.bad(c.place(row+1), []byte(unfit[0].raw), unfit[0].why); err != nil {
			return good, err
		}
		for len(unfit) > 0 && unfit[0].row == i { // the row may have another one
			unfit = unfit[1:]
		}
	}
	c.record.Clear(c.record.At(p, good), records-good)
	return good, nil
}

// match finds the columns that the fields want, and which of the optional fields have a column.
func (c *parquetRows) match(names []string, fields []field) error {
	taken, some := make([]string, len(names)), false
	for _, field := range fields {
		i := c.column(names, field.name)
		if field.pointer {
			c.optional = append(c.optional, wanted{Name: field.name, Optional: true, Had: i >= 0 || c.isPartition(field.name)})
		}
		if i < 0 {
			if c.fix(field) || field.pointer {
				continue
			}
			return refused(c.d.Path, "has no column %q for the field %s; its columns are %q; map the column with a `parquet:\"...\"` tag, or make the field a pointer if some files lack the column",
				field.name, field.goName, names)
		}
		s := &c.footer.Columns[i]
		switch {
		case taken[i] != "":
			return refused(c.d.Path, "has one column %q that matches both of the fields %s and %s; map their columns with `parquet:\"...\"` tags", s.Name, taken[i], field.goName)
		case !s.Flat:
			return refused(c.d.Path, "has nested values (lists or groups) in the column %q, which are not supported; exclude %s with the tag `parquet:\"-\"`", s.Name, field.goName)
		}
		taken[i] = field.goName
		some = true
		if s.Meaning == parquet.Null {
			continue // pandas writes a column of Nones so
		}
		if err := c.want(i, field); err != nil {
			return err
		}
	}
	if !some && !c.d.Named {
		return refused(c.d.Path, "has the columns %q, but none of them matches a field; map them with `parquet:\"...\"` tags", names)
	}
	return nil
}

// want has column i read into a field.
func (c *parquetRows) want(i int, f field) error {
	s := &c.footer.Columns[i]
	if f.typ == durationType {
		s = c.footer.Span(i)
	}
	col := &parquetColumn{name: s.Name, index: i, field: f, tell: c.misfit}
	if col.fill = fillerOf(&col.field, s, c.misfit); col.fill == nil {
		return mismatch(c.d.Path, &f, s)
	}
	plain := f.typ.Kind() == reflect.String && s.Physical == parquet.Bytes && s.Meaning != parquet.Decimal
	// LogicalTypes.md, "STRING"
	col.text = plain || f.typ == bytesType
	col.utf8 = plain && s.Meaning == parquet.Text
	return c.add(col)
}

func (c *parquetRows) add(col *parquetColumn) (err error) {
	c.columns = append(c.columns, col)
	if col.values, err = c.footer.Column(c.in, col.index); err == nil {
		col.values.Use(c.buffers)
		if col.text {
			col.values.InPlace() // The strings are copied while their part of the page is in the cache.
		}
	}
	return err
}

// goTypes are those that a column may have, as they are advised.
var goTypes = []reflect.Type{
	reflect.TypeFor[bool](),
	reflect.TypeFor[int8](), reflect.TypeFor[int16](), reflect.TypeFor[int32](), reflect.TypeFor[int64](),
	reflect.TypeFor[uint8](), reflect.TypeFor[uint16](), reflect.TypeFor[uint32](), reflect.TypeFor[uint64](),
	reflect.TypeFor[float32](), reflect.TypeFor[float64](),
	timeType, durationType, reflect.TypeFor[string](), bytesType, reflect.TypeFor[[16]byte](),
}

// mismatch says which types the field of a column may have.
func mismatch(path string, f *field, s *parquet.Schema) error {
	var fit []string
	for _, typ := range goTypes {
		if fillerOf(&field{typ: typ}, s, nil) != nil {
			fit = append(fit, goName(typ))
		}
	}
	advice := "exclude it with the tag `parquet:\"-\"`"
	if len(fit) > 0 {
		advice = "make it " + strings.Join(fit, " or ")
	}
	return refused(path, "has the column %q of type %s, which the field %s of type %s cannot hold; %s", s.Name, s.Type(), f.goName, goName(f.typ), advice)
}

// goName is the name of a type as it is written in programs.
func goName(t reflect.Type) string { return strings.Replace(t.String(), "]uint8", "]byte", 1) }

var (
	durationType = reflect.TypeFor[time.Duration]()
	ticksType    = reflect.TypeFor[flow.Time]()
)
