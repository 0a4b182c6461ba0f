package parquet

import (
	"fmt"
	"io"
	"slices"
)

// Copier copies rows of a file to a [Writer], leaf by leaf, without assembling nested values. Timestamps are converted to
// microseconds, because a Writer cannot write INT96.
type Copier struct {
	// Fields is the schema of the copies. A Writer may have more fields after them.
	Fields []Field

	footer *Footer
	leaves []leafCopy
	group  int   // the next row group
	left   int64 // rows of the current one
}

// leafCopy copies the entries of a leaf to a column of the writer.
type leafCopy struct {
	*leafReader
	column   int
	levelMap levelMap
	// nulls makes it write only the entries up to the end of the level map's path, as nulls.
	nulls bool
}

// Copier returns a copier of some top-level fields of the file; see [Footer.Field].
func (f *Footer) Copier(r io.ReaderAt, fields []Field) *Copier {
	c := &Copier{Fields: copiedFields(fields), footer: f}
	c.addLeaves(r, fields, levelMap{definitions: []int32{0}})
	return c
}

func (c *Copier) addLeaves(r io.ReaderAt, fields []Field, parent levelMap) {
	for i := range fields {
		f := &fields[i]
		at := parent.within(f, f)
		c.addLeaves(r, f.Fields, at)
		if f.Fields == nil {
			c.leaves = append(c.leaves, leafCopy{leafReader: c.footer.leafReader(r, f, at.highest()), column: len(c.leaves), levelMap: at})
		}
	}
}

func copiedFields(fields []Field) []Field {
	fields = slices.Clone(fields)
	for i := range fields {
		f := &fields[i]
		f.leaf, f.Fields = 0, copiedFields(f.Fields)
		switch {
		case f.Physical == Int96, f.Meaning == Timestamp:
			f.Physical = Int64
			f.Meaning = Timestamp
			f.Unit = Micros
		case f.Meaning == Map && f.isCollection(): // Older writers annotate the entry too.
			f.Fields[0].Meaning = Plain
		}
	}
	return fields
}

// Copy reads the next len(keep) rows, and writes those for which keep is true.
func (c *Copier) Copy(to *Writer, keep []bool) error {
	for len(keep) > 0 {
		if c.left == 0 {
			if err := c.nextGroup(); err != nil {
				return err
			}
			continue
		}
		n := min(int64(len(keep)), c.left)
		for i := range c.leaves {
			l := &c.leaves[i]
			err := l.copyRows(to.Columns[l.column], keep[:n])
			if err == nil && n == c.left {
				err = l.checkEnd(c.group - 1)
			}
			if err != nil {
				return err
			}
		}
		keep = keep[n:]
		c.left -= n
	}
	return nil
}

func (c *Copier) nextGroup() error {
	if c.group == len(c.footer.Groups) {
		return fmt.Errorf("%w: its row groups have fewer rows than its footer says", ErrDamaged)
	}
	c.group, c.left = c.group+1, c.footer.Groups[c.group].Rows
	for i := 0; i < len(c.leaves) && c.left > 0; i++ {
		if err := c.leaves[i].open(c.group - 1); err != nil {
			return err
		}
	}
	return nil
}

func (l *leafCopy) copyRows(to *ColumnWriter, keep []bool) (err error) {
	write := func(at levels) error { return l.copyEntry(to, at) }
	for i := 0; i < len(keep) && err == nil; i++ {
		if keep[i] {
			err = l.eachEntry(write)
		} else {
			err = l.eachEntry(nil)
		}
	}
	return err
}

func (l *leafCopy) copyEntry(to *ColumnWriter, at levels) error {
	if at.repetition > l.levelMap.repetition {
		return nil
	}
	definitions := l.levelMap.definitions
	definition := definitions[min(int(at.definition), len(definitions)-1)]
	if definition == nullInRequired {
		return fmt.Errorf("%w: %q has a null in a required field", ErrIncompatible, l.schema.Name)
	}
	to.addLevels(levels{uint32(definition), at.repetition})
	if l.nulls || at.definition < l.highest.definition {
		return to.Null()
	}
	return to.CopyValue(l.schema, &l.values, l.taken)
}

// CopyValue adds value i of a column with the schema from. It widens int32 and float values if c has the wider type.
func (c *ColumnWriter) CopyValue(from *Schema, v *Values, i int) error {
	if v.At != nil {
		i = int(v.At[i])
	}
	switch from.Physical {
	case Bool:
		return c.Bool(v.Bools[i])
	case Int32:
		if c.schema.Physical == Int64 {
			return c.Int64(int64(v.Int32s[i]))
		}
		return c.Int32(v.Int32s[i])
	case Int64:
		if from.Meaning == Timestamp && c.schema.Unit == Micros {
			return c.Int64(from.Unit.InMicros(v.Int64s[i]))
		}
		return c.Int64(v.Int64s[i])
	case Int96:
		return c.Int64(int64(v.Moments[i].Day)*86_400e6 + v.Moments[i].Nanos/1000)
	case Float:
		if c.schema.Physical == Double {
			return c.Double(float64(v.Floats[i]))
		}
		return c.Float(v.Floats[i])
	case Double:
		return c.Double(v.Doubles[i])
	}
	return c.Text(v.Texts[i])
}

// InMicros converts a number of units to microseconds, rounding down.
func (u Unit) InMicros(n int64) int64 {
	switch u {
	case Millis:
		return n * 1000
	case Nanos:
		return n/1000 + (n%1000)>>63
	}
	return n
}

// ScanRows is the largest number of rows that [Footer.Scan] reads at a time.
const ScanRows = 4096

// Scan reads flat columns side by side, some rows at a time. each finds the next n values of each column in values.
func (f *Footer) Scan(columns []*Column, values []*Values, each func(n int) error) error {
	for g := range f.Groups {
		for _, c := range columns {
			if err := c.Open(g); err != nil {
				return err
			}
		}
		for left := f.Groups[g].Rows; left > 0; {
			n := int(min(left, ScanRows))
			for _, c := range columns {
				some, err := c.Left()
				if err != nil {
					return err
				}
				n = min(n, some)
			}
			if n == 0 {
				return fmt.Errorf("%w: a column ends %d rows too early", ErrDamaged, left)
			}
			for i, c := range columns {
				var err error
				if values[i], err = c.Take(n); err != nil {
					return err
				}
			}
			if err := each(n); err != nil {
				return err
			}
			left -= int64(n)
		}
	}
	return nil
}
