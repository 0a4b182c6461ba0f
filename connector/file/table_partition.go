package file

import (
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// nullPartition is the directory of the rows whose partition value is NULL, as Hive names it.
const nullPartition = "__HIVE_DEFAULT_PARTITION__"

// partitionsOf returns the keys and values of the directories name=value in a path, whose last element is ignored.
func partitionsOf(path string) (keys, values []string) {
	unescape := func(s string) string {
		if plain, err := url.PathUnescape(s); err == nil && utf8.ValidString(plain) {
			return plain
		}
		return s
	}
	elements := strings.Split(filepath.ToSlash(path), "/")
	for _, dir := range elements[:len(elements)-1] {
		if key, value, ok := strings.Cut(dir, "="); ok && key != "" {
			keys, values = append(keys, unescape(key)), append(values, unescape(value))
		}
	}
	return keys, values
}

// addPartitions adds a column for each partition key that the files do not store. The directories that the table's path
// spells out are the same for all rows, and count only on request.
func (t *Table) addPartitions(files []found) {
	o := t.options
	if o.hive != nil && !*o.hive {
		return
	}
	fixed := t.shownPath + "/"
	if i := strings.IndexAny(fixed, "*?["); i >= 0 {
		fixed = fixed[:i]
	}
	spelled, _ := partitionsOf(fixed)
	if o.hive != nil || o.declared != nil {
		spelled = nil
	}
	stored := t.schema.Names()
	guesses := map[string]*guessed{}
	for _, f := range files {
		keys, values := partitionsOf(f.path)
		for i := len(spelled); i < len(keys); i++ {
			if column(stored, keys[i]) >= 0 {
				continue
			}
			if guesses[keys[i]] == nil {
				guesses[keys[i]] = &guessed{}
				t.schema.Columns = append(t.schema.Columns, table.Column{Name: keys[i], Optional: true})
			}
			if values[i] != nullPartition {
				guesses[keys[i]].see(cellKind(values[i], values[i]), values[i])
			}
		}
	}
	for i := len(stored); i < len(t.schema.Columns); i++ {
		t.schema.Columns[i].Type = guesses[t.schema.Columns[i].Name].typ()
	}
}

// isConstant reports whether a column has one value in each file, which the file's path determines.
func (t *Table) isConstant(name string) bool {
	return t.schema.Find(name) >= t.stored && name != table.SplitColumn && name != table.RowColumn
}

// constant returns a vector with the value of such a column.
func (t *Table) constant(path, name string) (table.Vector, error) {
	typ := t.schema.Columns[t.schema.Find(name)].Type
	v := table.NewVector(typ.Kind.Store(), 1)
	keys, values := partitionsOf(path)
	slices.Reverse(keys) // The innermost directory counts.
	slices.Reverse(values)
	switch i := column(keys, name); {
	case name == table.FileColumn, t.options.filename && name == filenameColumn:
		v.Texts[0] = path
	case i < 0 || values[i] == nullPartition:
		v.SetNull(0, 1)
	default:
		if err := v.SetText(typ, 0, values[i]); err != nil {
			return v, refused(path, "has an invalid value of the partition column %q: %v", name, err)
		}
	}
	return v, nil
}

const filenameColumn = "filename"

// excludes reports whether the conditions of predicates over constant columns rule out a file.
func (t *Table) excludes(path string, predicates []table.Predicate) bool {
	for _, p := range predicates {
		for _, c := range p.Conditions {
			v, err := t.constant(path, c.Column)
			if err != nil {
				return false // The scan reports it.
			}
			value := v.Value(t.schema.Columns[t.schema.Find(c.Column)].Type, 0)
			if !c.MayMatch(table.ColumnStatistics{Min: value, Max: value, NullsKnown: true, Nulls: int64(len(v.Nulls))}, 1) {
				return true
			}
		}
	}
	return false
}

// filtersOut is like excludes, but evaluates the row filters, which only a reader can do.
func (t *Table) filtersOut(path string, predicates []table.Predicate) bool {
	return slices.ContainsFunc(predicates, func(p table.Predicate) bool {
		row := table.Chunk{Rows: 1}
		for _, name := range p.Columns {
			v, err := t.constant(path, name)
			row.Columns = append(row.Columns, v)
			if err != nil {
				return false
			}
		}
		passed, err := p.NewFilter()(&row)
		return err == nil && len(passed) == 0 // The caller evaluates the predicate again, and reports an error.
	})
}

// addComputed makes a source of the stored columns return the given columns, and skip the files that the predicates
// rule out.
func (t *Table) addComputed(s *source[table.Chunk], columns []string, predicates []table.Predicate) {
	plan, open := s.plan, s.open
	s.plan = func(fsys fileSystem, f found, set *settings) ([]extent, error) {
		if t.excludes(f.path, predicates) {
			return nil, nil
		}
		return plan(fsys, f, set)
	}
	s.open = func(in *input, d splitData, env *environment) (_ cursor[table.Chunk], err error) {
		if t.filtersOut(d.Path, predicates) {
			return skippedSplit(d.Path), nil
		}
		c := &computedCursor{constants: make([]*constant, len(columns)), rowColumn: -1, output: make([]table.Vector, len(columns))}
		for i, name := range columns {
			switch {
			case t.isStored(name):
			case name == table.RowColumn:
				c.rowColumn = i
			case name == table.SplitColumn:
				const offsetBits = 40
				file, _ := slices.BinarySearch(t.places, placeOf(d.Path))
				c.constants[i] = newConstant(table.Vector{Integers: []int64{int64(file)<<offsetBits + d.Start}})
			default:
				v, err := t.constant(d.Path, name)
				c.constants[i] = newConstant(v)
				if err != nil {
					return nil, err
				}
			}
		}
		if c.cursor, err = open(in, d, env); err != nil {
			return nil, err
		}
		return c, nil
	}
}

// computedCursor inserts the columns that a file does not store.
type computedCursor struct {
	cursor[table.Chunk]
	constants []*constant // by output column
	rowColumn int
	output    []table.Vector // reused for lent chunks, of which a read returns at most one
}

func (c *computedCursor) read(into *operator.Records[table.Chunk], max int) (bool, error) {
	next := c.position().Line // Each row advances it by at least 1.
	done, err := c.cursor.read(into, max)
	for i := range into.Values {
		chunk := &into.Values[i]
		stored := chunk.Columns
		chunk.Columns = c.output
		if !chunk.Lent {
			chunk.Columns = make([]table.Vector, len(c.constants))
		}
		for j, constant := range c.constants {
			switch to := &chunk.Columns[j]; {
			case constant != nil:
				*to = constant.repeat(chunk.Rows, chunk.Lent)
			case j == c.rowColumn:
				to.Integers = slices.Grow(to.Integers[:0], chunk.Rows)[:chunk.Rows]
				for row := range to.Integers {
					to.Integers[row] = next + int64(row)
				}
			default:
				*to, stored = stored[0], stored[1:]
			}
		}
		next += int64(chunk.Rows)
	}
	return done, err
}

// skippedSplit is the cursor of a file that is not read. Its value is the file's path.
type skippedSplit string

func (skippedSplit) read(*operator.Records[table.Chunk], int) (bool, error) { return true, nil }
func (skippedSplit) position() position                                     { return position{} }
func (s skippedSplit) where() string                                        { return string(s) }
func (skippedSplit) close() error                                           { return nil }
