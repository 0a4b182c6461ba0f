package file

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"reflect"
	"slices"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/layout"
	"github.com/weirflow/weir/internal/base/unpack"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// Finder is a file enumerator: it replaces the directory listing and determines which files a source reads. It is for
// connectors of table formats whose metadata lists the data files. Its methods are called from one goroutine.
type Finder interface {
	// Find returns files that it has not returned before, in the order in which they are to be read.
	Find(ctx context.Context) (Finds, error)
	// Snapshot and Restore preserve across restarts which files have been returned.
	Snapshot() ([]byte, error)
	Restore(data []byte) error
	Close() error
}

// Finds is a listing: the result of one call of [Finder.Find].
type Finds struct {
	Files []Find
	// After is how long to wait before the next call; 0 means that all files have been found.
	After time.Duration
}

// Find is a data file of a table.
type Find struct {
	// Path is the path of the file in the form that [Parquet] accepts, without URL parameters.
	Path     string
	Size     int64
	Modified time.Time
	// Values holds, as strings, the partition values: columns that the file does not store because all of its rows have
	// the same value. nil means null. The finder must evaluate [Where] predicates on these columns.
	Values map[string]*string
	// Note is metadata that the finder needs when the file is read; see [ViewedBy]. It may be nil.
	Note []byte
}

// FoundBy makes a source read the files that a [Finder] enumerates. The source's path gives their location and
// determines which bucket is opened. Columns that a file lacks are null. The source is bounded unless endless is set.
func FoundBy(finder func() (Finder, error), endless bool) ColumnOption {
	return func(s *settings) {
		s.finder = finder
		s.endless = endless
	}
}

// FoundRepeatedly lets the [Finder] return a file more than once, each time with a different [Find.Note].
func FoundRepeatedly() ColumnOption { return func(s *settings) { s.repeated = true } }

// find asks the finder for more, if it has some and there is room.
func (e *enumerator) find(ctx context.Context) (operator.Discovery, error) {
	if e.found == nil {
		var err error
		if e.found, err = e.set.finder(); err != nil {
			return operator.Discovery{}, err
		}
		if e.saved != nil {
			if err := e.found.Restore(e.saved); err != nil {
				return operator.Discovery{}, err
			}
		}
	}
	after := time.Duration(0)
	if !e.listed && len(e.rest) == 0 {
		f, err := e.found.Find(ctx)
		if err != nil {
			return operator.Discovery{}, err
		}
		for _, f := range f.Files {
			e.rest = append(e.rest, found{path: f.Path, size: f.Size, modTime: f.Modified.UnixNano(), named: true, values: f.Values, note: f.Note})
		}
		e.packed = nil
		e.listed = f.After == 0
		after = f.After
	}
	d, err := e.more(ctx)
	d.Done = d.Done && e.listed
	if !e.listed && len(e.rest) == 0 {
		d.After = max(after, time.Millisecond)
	}
	return d, err
}

// fixed is a column that all rows of a file have the same value of.
type fixed struct {
	field field
	set   setter
	text  string
}

// fix sets a field to the file's partition value. It reports false if the file belongs to no table, so that a column
// that it lacks is not null.
func (c *parquetRows) fix(f field) bool {
	if text, _ := c.partitionValue(f.name); text != nil {
		values := &values{}
		set := values.setterOf(f)
		if *text == "" && f.pointer && f.text() { // Unlike in CSV, an empty string is not null.
			set = present(f)
		}
		c.fixed = append(c.fixed, fixed{field: f, set: set, text: *text})
	}
	return c.d.Named
}

// partitionValue returns the value that all rows of the file have in a column, and whether it is a partition column.
func (c *parquetRows) partitionValue(name string) (text *string, ok bool) {
	names := slices.Sorted(maps.Keys(c.d.Values))
	if i := c.column(names, name); i >= 0 {
		return c.d.Values[names[i]], true
	}
	return nil, false
}

// isPartition reports whether a column has the same value in all rows of the file.
func (c *parquetRows) isPartition(name string) bool {
	_, ok := c.partitionValue(name)
	return ok
}

// missingDataFile returns the error for a file that a table's metadata references, but that does not exist.
func missingDataFile(path string) error {
	return external(false, flow.CodePositionLost.Wrap(fmt.Errorf("%w: the data file %s is part of the table version that is being read, "+
		"but no longer exists, probably because of VACUUM or snapshot expiry", ErrVanished, path),
		flow.StartFresh.Remedy().Suffix(" to read the current version, and give the table a retention period that is longer than the "+
			"job's lag")))
}

// resizedDataFile returns the error for a file whose size is not the one in its table's metadata.
func resizedDataFile(path string, recorded, actual int64) error {
	return external(false, fmt.Errorf("%w: the data file %s has %d bytes, but the table's metadata records %d, so the file was "+
		"overwritten or copied incompletely; restore the file, or register it in the table again", ErrChanged, path, actual, recorded))
}

// setFixed sets the fields of n records at p that have the same value in all rows.
func (c *parquetRows) setFixed(into *layout.Slice, from, n int) error {
	for _, f := range c.fixed {
		for i := range n {
			if err := f.set(c.record.At(into.Data, from+i), f.text); err != nil {
				return refused(c.d.Path, "has the partition value %q in the column %q, which the field %s cannot hold: %v", f.text, f.field.name, f.field.goName, err)
			}
		}
	}
	return nil
}

// ParquetSchema returns the schema of the files that [ParquetSink] writes for structs of type t. A column for which
// package table has no exact type, such as an unsigned integer, is returned without a type.
func ParquetSchema(t reflect.Type) (table.Schema, error) {
	fields, err := fieldsOfType(t, "Parquet", "parquet")
	if err != nil {
		return table.Schema{}, err
	}
	var s table.Schema
	for _, f := range fields {
		s.Columns = append(s.Columns, table.Column{Name: f.name, Type: table.Type{Kind: tableKind(f.typ)}, Optional: f.pointer})
	}
	return s, nil
}

func tableKind(t reflect.Type) table.Kind {
	switch {
	case isUUID(t):
		return table.UUID
	case t == timeType:
		return table.Instant
	case t == bytesType:
		return table.Bytes
	}
	return map[reflect.Kind]table.Kind{reflect.Bool: table.Bool, reflect.Int16: table.Int16, reflect.Int32: table.Int32, reflect.Int64: table.Int64,
		reflect.Float32: table.Float32, reflect.Float64: table.Float64, reflect.String: table.Text}[kindOf(t)]
}

// Written is a file that a sink's writer has pre-committed.
type Written struct {
	Name    string // relative to the sink's directory, with forward slashes
	Size    int64
	Records int64
}

// WrittenBy reports whether a file name was generated by the sink of the given operator, in this run of the job or an
// earlier one. It applies only to sinks without a [Prefix].
func WrittenBy(name string, job flow.JobID, op flow.OperatorID) bool {
	id, _, ok := parseAnyFinal(path.Base(name), defaultPrefix)
	return ok && id == sinkID(job, op)
}

// WrittenIn lists the files in the pre-commit data of a sink's writers. It is for a committer that lets the sink's own
// committer publish the files and then registers them elsewhere.
func WrittenIn(data [][]byte) ([]Written, error) {
	var files []Written
	for _, b := range data {
		var p prepared
		if err := unpack.Unmarshal(b, &p); err != nil {
			return nil, fmt.Errorf("file: decoding the pre-commit data: %w", err)
		}
		if len(p.Open) > 0 {
			return nil, errors.New("file: some pre-committed files are still open")
		}
		for _, part := range p.Parts {
			files = append(files, Written{Name: part.Final, Size: part.Size, Records: part.Records})
		}
	}
	return files, nil
}
