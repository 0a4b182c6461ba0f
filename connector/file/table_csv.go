package file

import (
	"errors"
	"fmt"
	"math"
	"reflect"
	"strconv"
	"strings"
	"unsafe"

	"github.com/weirflow/weir/internal/jsonrow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// csvChunks reads CSV into chunks. A record is the number of its row: the values go to the vectors of their columns.
type csvChunks struct {
	*csvCursor[uint64]
	columns []table.Column
	vectors []table.Vector
	rows    operator.Records[uint64]
}

// openCSVTable reads columns of files that have those of the schema.
func openCSVTable(in *input, d splitData, env *environment, s *table.Schema, columns []table.Column) (*csvChunks, error) {
	env = &environment{set: env.set, ctx: env.ctx, quotes: true}
	c := &csvChunks{columns: columns, vectors: make([]table.Vector, len(columns)),
		csvCursor: &csvCursor[uint64]{in: in, env: env, fields: textFields(s.Names())}}
	if err := c.begin(d); err != nil {
		return nil, err
	}
	if c.table == nil {
		return c, nil // it has no rows
	}
	c.usual = nil
	set1, empty := c.table.set1, c.table.empty
	for i := range set1 {
		set1[i], empty[i] = nil, nil
	}
	for i := range columns {
		if at := column(c.table.names, columns[i].Name); at >= 0 {
			set1[at] = c.setter(i)
			if columns[i].Type.Kind == table.Text {
				empty[at] = func(p unsafe.Pointer, _ string) error {
					c.vectors[i].Nulls[c.row(p)] = false
					return nil
				}
			}
		}
	}
	return c, nil
}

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

func (c *csvChunks) setter(i int) setter {
	v, kind := &c.vectors[i], c.columns[i].Type.Kind
	var set func(row int, s string) error
	switch kind {
	case table.Int64:
		set = func(row int, s string) (err error) {
			if len(s) > 1 && s[0] == '0' {
				return unlike(s, "an integer without leading zeros", nil)
			}
			if n := digits(s); n >= 0 {
				v.Integers[row] = n
				return nil
			}
			if v.Integers[row], err = strconv.ParseInt(s, 10, 64); err != nil {
				return unlike(s, "an integer of 64 bits", err)
			}
			return nil
		}
	case table.Float64:
		set = func(row int, s string) (err error) {
			if v.Floats[row], err = strconv.ParseFloat(s, 64); err != nil {
				return unlike(s, "a number", err)
			}
			return nil
		}
	case table.Decimal:
		set = func(row int, s string) (err error) {
			v.Numbers[row], err = table.ParseNumber(s)
			return err
		}
	case table.Bool:
		set = func(row int, s string) error {
			if v.Bools[row] = strings.EqualFold(s, "true"); !v.Bools[row] && !strings.EqualFold(s, "false") {
				return unlike(s, "true or false", nil)
			}
			return nil
		}
	case table.Date, table.Timestamp, table.Instant:
		set = func(row int, s string) (err error) {
			ok := false
			if v.Integers[row], ok = jsonrow.ExactTime(kind, s); !ok {
				return fmt.Errorf("%q is not a valid %s", operator.Excerpt(s, 40), kind)
			}
			return nil
		}
	default:
		return func(p unsafe.Pointer, s string) error {
			row := c.row(p)
			v.Texts[row], v.Nulls[row] = s, s == ""
			return nil
		}
	}
	return func(p unsafe.Pointer, s string) error {
		row := c.row(p)
		s = trimBlanks(s)
		if v.Nulls[row] = s == ""; v.Nulls[row] {
			return nil
		}
		err := set(row, s)
		if err != nil && kind != table.Decimal { // which may have been asked for
			err = fmt.Errorf("%w; the type of this column was inferred from the first records of the files", err)
		}
		return err
	}
}

func (c *csvChunks) read(into *operator.Records[table.Chunk], _ int) (bool, error) {
	if cap(c.rows.Values) < rowsPerChunk {
		c.rows.Values = make([]uint64, 0, rowsPerChunk)
	}
	c.rows.Values = c.rows.Values[:0]
	for i := range c.columns {
		c.vectors[i] = table.NewVector(c.columns[i].Type.Kind.Store(), rowsPerChunk)
		nulls := make([]bool, rowsPerChunk)
		for j := range nulls {
			nulls[j] = true // also where a file lacks the column
		}
		c.vectors[i].Nulls = nulls
	}
	done, err := c.csvCursor.read(&c.rows, rowsPerChunk)
	into.Values = appendChunk(into.Values, c.vectors, len(c.rows.Values))
	return done, err
}

// appendChunk adds a chunk of the first n rows of some vectors, if there are any.
func appendChunk(to []table.Chunk, vectors []table.Vector, n int) []table.Chunk {
	if n == 0 {
		return to
	}
	c := table.Chunk{Rows: n, Columns: make([]table.Vector, len(vectors))}
	for i := range vectors {
		c.Columns[i] = vectors[i].First(n)
	}
	return append(to, c)
}

// findCSV finds the columns by the header of the first file, and their types by the values.
func findCSV(set *settings, files []found) (table.Schema, error) {
	var s table.Schema
	var types []guessed
	err := sampleFiles(set, files, func(in *input, d splitData, env *environment, rows int) error {
		if s.Columns == nil {
			names, err := headerOf(in, d, env)
			if err != nil {
				return errors.Join(err, in.Close())
			}
			for _, n := range names {
				s.Columns = append(s.Columns, table.Column{Name: n, Type: table.Text.Of()})
			}
			types = make([]guessed, len(names))
			if _, err := in.Seek(0, 0); err != nil {
				return errors.Join(err, in.Close())
			}
		}
		c, err := openCSVTable(in, d, env, &s, s.Columns)
		if err != nil {
			return errors.Join(err, in.Close())
		}
		defer in.Close()
		for done := c.table == nil; !done && rows > 0; {
			var got operator.Records[table.Chunk]
			if done, err = c.read(&got, 0); err != nil {
				return errors.Join(err, c.close())
			}
			for _, chunk := range got.Values {
				rows -= chunk.Rows
				for i := range types {
					types[i].texts(&chunk.Columns[i])
				}
			}
		}
		return c.close()
	})
	for i := range types {
		s.Columns[i] = types[i].column(s.Columns[i].Name)
	}
	return s, err
}

func (g *guessed) texts(v *table.Vector) {
	for i, s := range v.Texts {
		if v.Null(i) || g.kind == table.Text {
			continue
		}
		switch s = trimBlanks(s); {
		case s == "":
		case strings.EqualFold(s, "true") || strings.EqualFold(s, "false"):
			g.see(table.Bool)
		default:
			_, err := strconv.ParseInt(s, 10, 64)
			switch {
			case err == nil && len(s) > 1 && s[0] == '0': // 00501 is a code, of which a number would lose the zeros
				g.see(table.Text)
				continue
			case err == nil:
				g.see(table.Int64)
				continue
			case errors.Is(err, strconv.ErrRange) && large(s):
				g.see(table.Decimal)
				continue
			}
			f, err := strconv.ParseFloat(s, 64)
			if err == nil && (s[len(s)-1] <= '9' || math.IsNaN(f) || math.IsInf(f, 0)) && !strings.ContainsAny(s, "xX_") {
				g.see(table.Float64)
				continue
			}
			g.see(textKind(s))
		}
	}
}

// large reports whether a decimal has all digits of a number that is too large for an integer: a float would lose some.
func large(s string) bool {
	_, err := table.ParseNumber(s)
	return err == nil
}

// headerOf reads the names of the columns. The separator is the one that makes most columns of them.
func headerOf(in *input, d splitData, env *environment) ([]string, error) {
	env = &environment{set: env.set, ctx: env.ctx, quotes: true}
	l, err := openLines(in, d, env)
	if err != nil {
		return nil, err
	}
	f := newFinder(nil, d.Path, &env.set.csvSettings)
	if err := f.read(l, 1); err != nil {
		return nil, err
	}
	for i := range f.text {
		if f.text[i] == "" {
			continue
		}
		var names []string
		for _, comma := range f.commas {
			if values, _ := f.row(i, comma); len(values) > len(names) {
				names = values
			}
		}
		for j, n := range names {
			names[j] = strings.Clone(strings.TrimSpace(n))
			if _, err := strconv.ParseFloat(names[j], 64); err == nil || names[j] == "" {
				return nil, refused(d.Path, "has %q in its first line, where column names are expected: add a header row", names[j])
			}
		}
		if err := f.misread(i); err != nil || names != nil {
			return names, err
		}
	}
	return nil, refused(d.Path, "has no header row")
}
