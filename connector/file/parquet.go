package file

import (
	"errors"
	"fmt"
	"io/fs"
	"reflect"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/layout"
	"github.com/weirflow/weir/operator"
)

// Parquet reads Parquet files into structs. A column is mapped to the field with the tag `parquet:"name"` or with the
// same name, compared case-insensitively. Only columns that have a field are read. A field without a column is an error
// unless it is a pointer. Fields must not be nested. For null, a pointer field is nil and any other field is zero.
// Types are mapped as follows:
//
//   - A numeric field accepts narrower numeric types, and a float64 accepts all integer types. It can therefore read a
//     column that pandas writes as integers in some files, and as floats in files with missing values.
//   - A decimal is read into a string with all its digits, into a float64 as its text would be in CSV, or into an int64
//     if it has no fractional digits.
//   - time.Time accepts timestamps and dates, sdk.Time accepts timestamps, and time.Duration and string accept times of
//     day.
//   - A UUID is read into a string, a [16]byte or a []byte.
//   - bool, string and []byte accept the corresponding Parquet types.
//
// A record is a bad record if a field cannot hold its value, such as an integer that a float64 cannot represent exactly
// or a string that is not valid UTF-8.
//
// The fewer fields a struct has, the less data is read. [Select] and [Where] add projection and predicate pushdown,
// which apply before records are built. Short strings and pointer targets of neighbouring records share allocations of
// up to 512 bytes.
//
// A large file is split into ranges of row groups.
func Parquet[T any](path string, opts ...ParquetOption) operator.Source[T] {
	var set settings
	for _, o := range opts {
		o.parquet(&set)
	}
	s := newSource[T]("parquet", path, set)
	s.plan = planRowGroups
	fields, err := fieldsOf[T]("Parquet", "parquet")
	chosen := fields
	if err == nil {
		chosen, err = chooseFields(fields, &set)
	}
	if s.err == nil {
		s.err = err
	}
	record := layout.Of(reflect.TypeFor[T]())
	s.open = func(in *input, d splitData, env *environment) (cursor[T], error) {
		rows, err := openParquet(in, d, env, record, fields, chosen)
		if err != nil {
			return nil, err
		}
		return parquetCursor[T]{rows}, nil
	}
	return s
}

// parquetCursor gives the records of a split their type.
type parquetCursor[T any] struct{ *parquetRows }

func (c parquetCursor[T]) read(into *operator.Records[T], max int) (bool, error) {
	return c.parquetRows.read(&flow.RowsOf(&into.Batch).Values, max)
}

// planRowGroups makes splits of runs of row groups with about SplitSize bytes.
func planRowGroups(fsys fileSystem, f found, set *settings) ([]extent, error) {
	return planGroups(fsys, f, set, func(in inFile) (sizes []int64, _ error) {
		footer, err := set.footers.read(in, f.path, f.size, true)
		if err != nil {
			return nil, err
		}
		for _, g := range footer.Groups {
			sizes = append(sizes, g.Bytes)
		}
		return sizes, nil
	})
}

// planGroups splits a file whose footer has the sizes of its row groups or stripes.
func planGroups(fsys fileSystem, f found, set *settings, sizesOf func(inFile) ([]int64, error)) ([]extent, error) {
	if f.size < 2*set.splitSize {
		// Its footer need not be read here; the reader takes what row groups there are.
		return []extent{{0, allGroups, f.size}}, nil
	}
	in, err := openFound(fsys, f)
	if f.named && errors.Is(err, fs.ErrNotExist) {
		return nil, missingDataFile(f.path)
	}
	if err != nil {
		return nil, external(true, fmt.Errorf("file: opening %s to list its row groups: %w", f.path, err))
	}
	defer in.Close()
	sizes, err := sizesOf(in)
	if err != nil {
		// The reader finds the same, and tells it.
		return []extent{{0, allGroups, f.size}}, nil
	}
	var parts []extent
	p := extent{}
	for i, size := range sizes {
		p.end, p.work = int64(i+1), p.work+max(size, 1)
		if p.work >= set.splitSize {
			parts = append(parts, p)
			p = extent{start: p.end, end: p.end}
		}
	}
	if p.end > p.start {
		parts = append(parts, p)
	}
	return parts, nil
}

// allGroups is the end of a split that takes all row groups of its file.
const allGroups = int64(1) << 31
