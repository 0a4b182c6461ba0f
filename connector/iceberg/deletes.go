package iceberg

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/format/parquet"
)

// deletes are the rows that a snapshot has deleted of older files. All readers of a process share them, and read those of a partition when its
// first file comes.
type deletes struct {
	mu sync.Mutex
	of int64 // the snapshot
	t  *lakeTable
	// files by the key of their partition; those of the key "" are for all files.
	files map[string][]entry
	parts map[string]*deletedRows
	bytes int64
	// vectors are the deletion vectors, by the paths of their data files.
	vectors map[string]*entry
}

// deletedRows are those of a partition.
type deletedRows struct {
	positions map[string][]deletedPositions // by the data file's path in the metadata
	equal     []*deletedKeys
}

// deletedPositions are the positions in one data file that one delete file lists.
type deletedPositions struct {
	sequence int64
	rows     []int64
}

// deletedKeys tell rows by the values of some columns. A key has the sequence number of the newest deletion: it is for all files that are older.
type deletedKeys struct {
	ids    []int32
	newest map[string]int64
}

// mostDeleted bounds the memory of deleted rows.
const mostDeleted = 1 << 30

// view returns the columns and the deleted rows of a data file.
func (r *reading) view(ctx context.Context, n *note) (*parquet.View, error) {
	v := &parquet.View{Columns: n.Columns, Names: n.Names, Nested: map[string]*parquet.Mapping{}}
	for id, m := range n.Nested {
		v.Nested[n.Columns[id]] = m
	}
	cacheOf := func(of *note) *deletes {
		if n.Change != nil && of.Snapshot != n.Change.Snapshot {
			return &r.parentDeletes
		}
		return &r.deletes
	}
	if n.Change != nil && n.Change.Except != nil {
		v.Except = &parquet.View{}
		if err := cacheOf(n.Change.Except).apply(ctx, r, n.Change.Except, v.Except); err != nil {
			return nil, failed(err)
		}
	}
	return v, failed(cacheOf(n).apply(ctx, r, n, v))
}

// apply adds the deleted rows of a data file to a view.
func (d *deletes) apply(ctx context.Context, r *reading, n *note, v *parquet.View) error {
	if n.Snapshot == 0 {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.load(ctx, r, n.Snapshot); err != nil {
		return err
	}
	sp, types, values, err := d.t.parseKey(n.Partition)
	if err != nil {
		return err
	}
	for _, partition := range []string{"", values.key(sp.ID, types)} {
		rows, err := d.rows(ctx, partition)
		if err != nil {
			return err
		}
		for _, p := range rows.positions[n.Path] {
			if p.sequence >= n.Sequence { // Otherwise the file was removed and added again.
				v.Gone = append(v.Gone, p.rows...)
			}
		}
		for _, k := range rows.equal {
			deleted := func(key []byte) bool { return k.newest[string(key)] > n.Sequence }
			v.Without = append(v.Without, parquet.Without{IDs: k.ids, Deleted: d.t.withConstants(k.ids, values.identityValues(sp), deleted)})
		}
	}
	if e := d.vectors[n.Path]; e != nil && *e.Sequence >= n.Sequence { // It supersedes the position delete files.
		v.Gone, err = d.readVector(ctx, &e.File)
		return err
	}
	slices.Sort(v.Gone)
	return nil
}

// withConstants adapts a test of equality delete keys to a data file that may lack its identity partition columns. The
// reader encodes such a column as null, which is replaced by the partition value.
func (t *lakeTable) withConstants(ids []int32, constants map[int32]string, deleted func(key []byte) bool) func(key []byte) bool {
	stored := make([]parquet.Schema, len(ids))
	encoded := make([][]byte, len(ids))
	needed := 0 // the length of the key's prefix that has partition columns
	for i, id := range ids {
		var known bool
		if stored[i], known = storageOf(t.typeOf(id)); !known {
			break
		}
		if value, ok := constants[id]; ok {
			encoded[i] = parquet.AppendKey(nil, &stored[i], constantColumn(&stored[i], value), 0)
			needed = i + 1
		}
	}
	if needed == 0 {
		return deleted
	}
	var filled []byte
	return func(key []byte) bool {
		filled = filled[:0]
		for i := 0; i < needed && len(key) > 0; i++ {
			size := min(len(key), keySize(&stored[i], key))
			if size == 1 && encoded[i] != nil {
				filled = append(filled, encoded[i]...)
			} else {
				filled = append(filled, key[:size]...)
			}
			key = key[size:]
		}
		filled = append(filled, key...)
		return deleted(filled)
	}
}

// keySize returns the length of the first value in a key that [parquet.AppendKey] has encoded.
func keySize(s *parquet.Schema, key []byte) int {
	switch {
	case key[0] == 0: // null
		return 1
	case s.Meaning == parquet.Decimal || s.Physical == parquet.Bytes || s.Physical == parquet.Fixed:
		size, n := binary.Uvarint(key[1:])
		return 1 + max(n, 0) + int(min(size, uint64(len(key))))
	case s.Physical == parquet.Bool:
		return 2
	}
	return 9
}

// load finds the files with a snapshot's deletions.
func (d *deletes) load(ctx context.Context, r *reading, id int64) error {
	if d.of == id && d.files != nil {
		return nil
	}
	t, c, err := r.load(ctx)
	if err != nil {
		return failed(err)
	}
	defer c.Close() // It was only read.
	s := t.snapshot(id)
	if s == nil {
		return flow.CodePositionLost.Wrap(fmt.Errorf("iceberg: %w: snapshot %d of %s expired while it was being read", ErrConflict, id,
			t.name),
			fromScratch.Prefix("retain snapshots for longer, and "))
	}
	files := map[string][]entry{}
	vectors := map[string]*entry{}
	err = t.eachDeleteFile(ctx, s, func(e *entry, spec int) error {
		if strings.EqualFold(e.File.Format, "puffin") {
			return t.addVector(vectors, e)
		}
		if !strings.EqualFold(e.File.Format, "parquet") {
			return fmt.Errorf("%w: delete files in the format %s", ErrUnsupported, e.File.Format)
		}
		key := t.scope(e, spec)
		files[key] = append(files[key], *e)
		return nil
	})
	if err == nil {
		d.of = id
		d.t = t
		d.files = files
		d.vectors = vectors
		d.parts = map[string]*deletedRows{}
		d.bytes = 0
	}
	return err
}

// eachDeleteFile visits the delete files of a snapshot, with the ids of their partition specs.
func (t *lakeTable) eachDeleteFile(ctx context.Context, s *snapshot, visit func(e *entry, spec int) error) error {
	list, err := t.manifests(ctx, s)
	if err != nil {
		return err
	}
	for i := range list {
		m := &list[i]
		if m.Content != ofDeletes {
			continue
		}
		err := t.entries(ctx, m, func(e *entry) error {
			if e.Status == deleted {
				return nil
			}
			return visit(e, int(m.Spec))
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// scope is the key of the partition that a file with deletions is for; "" is all of the table.
func (t *lakeTable) scope(e *entry, spec int) string {
	if e.File.Content == equals && !slices.ContainsFunc(t.spec(spec).Fields, func(p partition) bool { return p.Transform != void }) {
		return ""
	}
	return e.partitionKey(spec)
}

// rows reads the deletions of a partition, once.
func (d *deletes) rows(ctx context.Context, partition string) (*deletedRows, error) {
	if rows := d.parts[partition]; rows != nil {
		return rows, nil
	}
	rows := &deletedRows{positions: map[string][]deletedPositions{}}
	if len(d.files[partition]) == 0 {
		return rows, nil
	}
	s, err := d.openStore(ctx)
	if err != nil {
		return nil, err
	}
	defer s.Close()
	var mu sync.Mutex
	group, gctx := errgroup.WithContext(ctx)
	group.SetLimit(side)
	for i := range d.files[partition] {
		e := &d.files[partition][i]
		group.Go(func() error { return d.unreadable(&e.File, d.read(gctx, s, e, rows, &mu)) })
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	d.parts[partition] = rows
	return rows, nil
}

func (d *deletes) openStore(ctx context.Context) (lake.Store, error) {
	s, _, err := lake.Open(d.t.with(ctx), d.t.root+d.t.query)
	if err != nil {
		return nil, fmt.Errorf("iceberg: opening the table %s: %w", d.t.name, err)
	}
	return s, nil
}

// unreadable explains the error of reading a delete file, which may be nil.
func (d *deletes) unreadable(f *dataFile, err error) error {
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, store.ErrNotFound):
		return flow.CodePositionLost.Wrap(fmt.Errorf("iceberg: %w: the delete file %s no longer exists, probably because snapshot %d of "+
			"%s has expired", ErrConflict, f.Path, d.of, d.t.name),
			fromScratch.Prefix("retain snapshots for longer, and "))
	case err != nil:
		return fmt.Errorf("iceberg: reading the delete file %s: %w", f.Path, err)
	}
	return nil
}

// The columns of files with positions ("Reserved Field IDs").
const (
	pathID     = 2147483546
	positionID = 2147483545
)

func (d *deletes) read(ctx context.Context, s lake.Store, e *entry, rows *deletedRows, mu *sync.Mutex) error {
	f, footer, err := lake.OpenParquet(ctx, s, d.t.path(e.File.Path), e.File.Size)
	if err != nil {
		return err
	}
	defer f.Close()
	if e.File.Content == positions {
		found := map[string][]int64{}
		err = eachRow(f, footer, []int32{pathID, positionID}, func(c []*parquet.Schema, v []*parquet.Values, row int) error {
			if len(v[0].Texts) == 0 || len(v[1].Int64s) == 0 {
				return errors.New("its columns are not file paths and positions")
			}
			at := func(v *parquet.Values) int {
				if v.At != nil {
					return int(v.At[row])
				}
				return row
			}
			path := v[0].Texts[at(v[0])]
			all, there := found[path]
			if !there {
				path = strings.Clone(path)
			}
			found[path] = append(all, v[1].Int64s[at(v[1])])
			return nil
		})
		mu.Lock()
		defer mu.Unlock()
		for path, all := range found {
			rows.positions[path] = append(rows.positions[path], deletedPositions{*e.Sequence, all})
			d.bytes += int64(8 * len(all))
			if d.bytes > mostDeleted {
				return errTooMany
			}
		}
		return err
	}
	for _, id := range e.File.EqualityIDs {
		if typ := d.t.typeOf(id); typ == "float" || typ == "double" || typ == "" || d.t.nested(id) {
			return fmt.Errorf("%w: equality deletes on the column %d of type %q", ErrUnsupported, id, typ)
		}
		if slices.ContainsFunc(d.t.Schemas, func(s schema) bool { return s.column(id) != nil && s.column(id).hasDefault() }) {
			return fmt.Errorf("%w: equality deletes on the column %d, which has an initial default value; compact the table", ErrUnsupported, id)
		}
	}
	keys := map[string]bool{}
	var key []byte
	err = eachRow(f, footer, e.File.EqualityIDs, func(c []*parquet.Schema, v []*parquet.Values, row int) error {
		key = key[:0]
		for i := range c {
			key = parquet.AppendKey(key, c[i], v[i], row)
		}
		keys[string(key)] = true
		return nil
	})
	if err != nil {
		return err
	}
	mu.Lock()
	defer mu.Unlock()
	i := slices.IndexFunc(rows.equal, func(k *deletedKeys) bool { return slices.Equal(k.ids, e.File.EqualityIDs) })
	if i < 0 {
		i = len(rows.equal)
		rows.equal = append(rows.equal, &deletedKeys{ids: e.File.EqualityIDs, newest: map[string]int64{}})
	}
	newest := rows.equal[i].newest
	for k := range keys {
		if _, there := newest[k]; !there {
			d.bytes += int64(len(k)) + 48
			if d.bytes > mostDeleted {
				return errTooMany
			}
		}
		newest[k] = max(newest[k], *e.Sequence)
	}
	return nil
}

var errTooMany = fmt.Errorf("%w: it has more deleted rows than fit in %d MB of memory; compact the table, for example with rewrite_data_files in Spark", ErrUnsupported, mostDeleted>>20)

// eachRow reads some columns of a file, which are known by their ids.
func eachRow(f io.ReaderAt, footer *parquet.Footer, ids []int32, each func(c []*parquet.Schema, v []*parquet.Values, row int) error) error {
	readers := make([]*parquet.Column, len(ids))
	schemas := make([]*parquet.Schema, len(ids))
	values := make([]*parquet.Values, len(ids))
	for i, id := range ids {
		at := slices.IndexFunc(footer.Columns, func(s parquet.Schema) bool { return s.ID == id })
		if at < 0 {
			return fmt.Errorf("%w: it has no column with the id %d", parquet.ErrDamaged, id)
		}
		var err error
		if readers[i], err = footer.Column(f, at); err != nil {
			return err
		}
		schemas[i] = &footer.Columns[at]
	}
	return footer.Scan(readers, values, func(n int) error {
		for row := range n {
			if err := each(schemas, values, row); err != nil {
				return err
			}
		}
		return nil
	})
}
