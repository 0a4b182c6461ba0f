package file

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"

	"github.com/weirflow/weir/checkpoint/store/object"
	"github.com/weirflow/weir/internal/base/lazyregexp"
	"github.com/weirflow/weir/internal/format/parquet"
	"github.com/weirflow/weir/table"
)

// mixedFormat is the format of a [MixedTable].
const mixedFormat = "mixed"

// Layout says how a data file of a [MixedTable] is stored.
type Layout struct {
	// Format is "parquet", "orc" or "text".
	Format string
	// Parameters are the URL parameters of the file's bucket: "?region=…", or "".
	Parameters string
	// Columns are the table's columns other than the partition columns, in order. Text files have them by position, and
	// so do ORC files whose columns are named _col0, _col1 and so on. Other files have them by name.
	Columns []string
	// ByPosition makes all ORC files have them by position.
	ByPosition bool
	// Text describes a text file.
	Text Delimited
}

// MixedTable is like [ParquetTable], but each file may have another format and be in another store. It is for this module's
// Hive connector. name identifies the table in plans, and layout receives the [Find.Note] of a file.
func MixedTable(name string, schema table.Schema, layout func(note []byte) (*Layout, error), opts ...ColumnOption) *Table {
	t := ParquetTable(name, schema, opts...)
	t.format = mixedFormat
	t.set.layout = layout
	t.set.sql = true
	t.set.delimited = true
	t.set.view = func(_ context.Context, note []byte) (*parquet.View, error) {
		l, err := layout(note)
		if err != nil {
			return nil, err
		}
		v := &parquet.View{Names: map[string]string{}, IntegersAsText: true} // It hides a stored copy of a partition column.
		for _, name := range l.Columns {
			v.Names[strings.ToLower(name)] = name
		}
		return v, nil
	}
	return t
}

func planMixed(fsys fileSystem, f found, set *settings) ([]extent, error) {
	switch l, err := set.layout(f.note); {
	case err != nil:
		return nil, err
	case l.Format == "parquet":
		return planRowGroups(fsys, f, set)
	case l.Format == "orc":
		return planStripes(fsys, f, set)
	case l.Text.HeaderLines > 0:
		return planWhole(fsys, f, set)
	}
	return planBytes(fsys, f, set)
}

func openMixed(in *input, d splitData, env *environment, columns []table.Column, pushDown func(*pushdown)) (cursor[table.Chunk], error) {
	l, err := env.set.layout(d.Note)
	if err != nil {
		return nil, err
	}
	switch l.Format {
	case "parquet":
		c, err := openParquetTable(in, d, env, columns)
		if err != nil {
			return nil, err
		}
		pushDown(&c.pushdown)
		return c, nil
	case "orc":
		c, err := openMixedORC(in, d, l, columns)
		if err != nil {
			return nil, err
		}
		pushDown(&c.pushdown)
		return c, nil
	}
	c, err := openDelimited(in, d, env, l, columns)
	if err != nil {
		return nil, err
	}
	pushDown(&c.pushdown)
	return c, nil
}

// partitionVector returns the value that all rows of a file have in a partition column, or nil for another column.
func partitionVector(d *splitData, c table.Column) (*constant, error) {
	text, ok := d.Values[c.Name]
	if !ok {
		return nil, nil
	}
	v := table.NewVector(c.Type.Kind.Store(), 1)
	if text == nil {
		v.SetNull(0, 1)
	} else if err := v.SetText(c.Type, 0, *text); err != nil {
		return nil, refused(d.Path, "has the partition value %q in the column %q: %v", *text, c.Name, err)
	}
	return newConstant(v), nil
}

// placeholderName matches the names that Hive 1 gives to the columns of ORC files.
var placeholderName = lazyregexp.New(`^_col\d+$`)

func openMixedORC(in *input, d splitData, l *Layout, columns []table.Column) (*orcChunks, error) {
	c, err := openORC(in, d, true)
	if err != nil {
		return nil, err
	}
	c.pushdown = newPushdown(len(columns))
	if c.file.Rows == 0 {
		c.names = nil
	} else if l.ByPosition || !slices.ContainsFunc(c.names, func(name string) bool { return !placeholderName.MatchString(name) }) {
		c.names = l.Columns[:min(len(l.Columns), len(c.names))]
	}
	for _, want := range columns {
		fixed, err := partitionVector(&d, want)
		if err != nil {
			return nil, err
		}
		i := column(c.names, want.Name)
		if fixed != nil {
			i = -1
		} else if i >= 0 && !readsORCAs(c.file.Columns[i].Type, want.Type) {
			return nil, refused(d.Path, "has the column %q of type %s, but the table has it as %s; rewrite the partition, or do not select the column",
				want.Name, c.file.Columns[i].Type.Declaration(), want.Type.Declaration())
		}
		if err := c.add(want, i); err != nil {
			return nil, err
		}
		if fixed != nil {
			c.of[len(c.of)-1].fixed = fixed
		}
	}
	return c, nil
}

// readsORCAs reports whether a table's column of the type want holds the values of an ORC column.
func readsORCAs(stored, want table.Type) bool {
	switch stored.Kind {
	case table.Decimal: // The decimals of Hive 0.11 have no precision.
		return want.Kind == table.Decimal && (stored.Digits == 0 || stored.Scale == want.Scale && stored.Digits <= want.Digits)
	case table.Timestamp, table.Instant:
		return want.Kind == table.Timestamp || want.Kind == table.Instant
	}
	return holdsType(want, stored)
}

// stores is the local file system together with the buckets in which a [MixedTable] has files.
type stores struct {
	fileSystem
	ctx    context.Context
	layout func(note []byte) (*Layout, error)

	mu      sync.Mutex
	buckets map[string]fileSystem
}

// maxStores bounds the buckets of a table.
const maxStores = 256

// of returns the file system of a file.
func (s *stores) of(f found) (fileSystem, error) {
	if !object.IsURL(f.path) {
		return s.fileSystem, nil
	}
	l, err := s.layout(f.note)
	if err != nil {
		return nil, err
	}
	root, _, _, err := object.Split(f.path)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	b := s.buckets[root+l.Parameters]
	if b == nil {
		if len(s.buckets) == maxStores {
			return nil, refused(f.path, "belongs to a table with files in more than %d buckets; select fewer partitions", maxStores)
		}
		// A policy is checked for this directory now, and for each object when it is read.
		if b, err = reach(s.ctx, nil, f.path[:strings.LastIndexByte(f.path, '/')]+l.Parameters); err != nil {
			return nil, err
		} else if s.buckets == nil {
			s.buckets = map[string]fileSystem{}
		}
		s.buckets[root+l.Parameters] = b
	}
	return during(s.ctx, b), nil
}

func (s *stores) close() (err error) {
	for _, b := range s.buckets {
		err = errors.Join(err, leave(b))
	}
	clear(s.buckets)
	return err
}
