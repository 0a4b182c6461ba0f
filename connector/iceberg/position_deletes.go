package iceberg

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"

	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/internal/format/parquet"
)

// PositionDeletes makes a [ChangeSink] commit position deletes instead of equality deletes, for engines that cannot read the
// latter, such as Snowflake and pyiceberg. Each commit then reads the key columns of the data files whose bounds include a
// changed key. It also converts the equality deletes that the table already has.
func PositionDeletes() SinkOption { return sinkOption(func(w *writing) { w.positionDeletes = true }) }

// conversion replaces all equality deletes of a new snapshot by position deletes. It is part of the commit, rather than a later
// snapshot, because a table that is written continuously would otherwise hardly ever be without equality deletes. A commit
// that conflicts is converted again, since positions are valid only for the files of its parent.
//
// A data file gets one delete file, which replaces its previous one, and is rewritten when a third of its rows are deleted. The
// cost of reading the table therefore stays proportional to its live rows.
type conversion struct {
	t *lakeTable
	// targets are the data files, by their paths, and partitions by their partition keys. The key "" has all of them.
	targets    map[string]*conversionTarget
	partitions map[string][]*conversionTarget
	equalities map[string][]entry // the equality delete files, by their scopes
	// positions has the position delete files by the only data file that they refer to. shared has the partitions with others.
	positions map[string][]entry
	shared    map[string]bool
	deleted   int // the number of positions in memory

	removed map[string]bool // paths
	added   []*newFile
	written []string
}

type conversionTarget struct {
	entry
	spec      int
	partition string
	isNew     bool    // the commit adds it
	gone      []int64 // the positions that equality deletes match
}

// maxConvertedKeys is the size of the keys, in bytes, after which they are applied before more are read.
const maxConvertedKeys = 128 << 20

// convert returns the files of a commit without its equality deletes. list has the manifests of the parent, and the new files of the
// last generation have the sequence number of s. keys, unless nil, are deleted from all files of the parent.
func (c *conversion) convert(ctx context.Context, s *snapshot, list []manifest, files []*newFile, last int, keys *deletedKeys) ([]*newFile, error) {
	for i := range list {
		err := c.t.entries(ctx, &list[i], func(e *entry) error {
			if e.Status != deleted {
				c.note(*e, int(list[i].Spec), false)
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	var kept []*newFile
	for _, f := range files {
		e := f.e
		e.Sequence = new(s.Sequence - int64(last-f.generation))
		var err error
		if _, e.types, err = c.t.specOf(f.spec); err != nil {
			return nil, err
		}
		c.note(e, f.spec, true)
		if e.File.Content == rows {
			kept = append(kept, f)
		}
	}
	if keys != nil {
		if err := c.apply(ctx, "", keys); err != nil {
			return nil, err
		}
	}
	for scope, all := range c.equalities {
		if err := c.applyFiles(ctx, scope, all); err != nil {
			return nil, err
		}
	}
	for _, path := range slices.Sorted(maps.Keys(c.targets)) {
		if err := c.finish(ctx, c.targets[path], last); err != nil {
			return nil, fmt.Errorf("deleting rows of %s: %w", path, err)
		}
	}
	for path, all := range c.positions {
		for i := 0; i < len(all) && c.targets[path] == nil; i++ { // A compaction has removed their data file.
			c.removed[all[i].File.Path] = true
		}
	}
	return append(kept, c.added...), nil
}

func newConversion(t *lakeTable) *conversion {
	return &conversion{t: t, targets: map[string]*conversionTarget{}, partitions: map[string][]*conversionTarget{},
		equalities: map[string][]entry{}, positions: map[string][]entry{}, shared: map[string]bool{}, removed: map[string]bool{}}
}

// note sorts a live file by its kind.
func (c *conversion) note(e entry, spec int, isNew bool) {
	switch scope, of := c.t.scope(&e, spec), e.File.referenced(); {
	case e.File.Content == rows:
		target := &conversionTarget{entry: e, spec: spec, partition: scope, isNew: isNew}
		c.targets[e.File.Path] = target
		c.partitions[scope], c.partitions[""] = append(c.partitions[scope], target), append(c.partitions[""], target)
	case e.File.Content == equals:
		c.equalities[scope] = append(c.equalities[scope], e)
		if !isNew {
			c.removed[e.File.Path] = true
		}
	case of != "" && strings.EqualFold(e.File.Format, "parquet"):
		c.positions[of] = append(c.positions[of], e)
	default:
		c.shared[scope] = true
	}
}

// referenced returns the only data file that a position delete file refers to, or "".
func (d *dataFile) referenced() string {
	isPath := func(b bound) bool { return b.Column == pathID }
	switch i, j := slices.IndexFunc(d.Least, isPath), slices.IndexFunc(d.Greatest, isPath); {
	case d.Content != positions:
	case d.Referenced != nil:
		return *d.Referenced
	case i >= 0 && j >= 0 && bytes.Equal(d.Least[i].Value, d.Greatest[j].Value):
		return string(d.Least[i].Value)
	}
	return ""
}

// read reads delete files until they take a number of bytes, and returns the others.
func (c *conversion) read(ctx context.Context, files []entry, limit int64) (_ *deletedRows, rest []entry, _ error) {
	d := &deletes{t: c.t}
	found := &deletedRows{positions: map[string][]deletedPositions{}}
	for ; len(files) > 0 && d.bytes < limit; files = files[1:] {
		if !strings.EqualFold(files[0].File.Format, "parquet") {
			return nil, nil, fmt.Errorf("%w: delete files in the format %s", ErrUnsupported, files[0].File.Format)
		}
		if err := d.read(ctx, c.t.Store, &files[0], found, new(sync.Mutex)); err != nil {
			return nil, nil, fmt.Errorf("reading the delete file %s: %w", files[0].File.Path, err)
		}
	}
	return found, files, nil
}

// applyFiles finds the rows that some equality delete files match.
func (c *conversion) applyFiles(ctx context.Context, scope string, files []entry) error {
	for len(files) > 0 {
		found, rest, err := c.read(ctx, files, maxConvertedKeys)
		files = rest
		if err != nil {
			return err
		}
		for _, keys := range found.equal {
			if err := c.apply(ctx, scope, keys); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *conversion) apply(ctx context.Context, scope string, keys *deletedKeys) error {
	index := newKeyIndex(keys, c.t.typeOf(keys.ids[0]))
	for _, target := range c.partitions[scope] {
		if *target.Sequence >= index.newest || !index.mayMatch(&target.File) {
			continue
		}
		before := len(target.gone)
		if err := c.match(ctx, target, keys); err != nil {
			return fmt.Errorf("finding the keys in %s: %w", target.File.Path, err)
		}
		c.deleted += len(target.gone) - before
		if 8*c.deleted > mostDeleted {
			return errTooMany
		}
	}
	return nil
}

// match adds the positions of the rows that have one of the keys.
func (c *conversion) match(ctx context.Context, target *conversionTarget, keys *deletedKeys) error {
	d := &target.File
	if !strings.EqualFold(d.Format, "parquet") {
		return fmt.Errorf("%w: data files in the format %s; rewrite the file as Parquet", ErrUnsupported, d.Format)
	}
	f, footer, err := lake.OpenParquet(ctx, c.t, c.t.path(d.Path), d.Size)
	if err != nil {
		return err
	}
	defer f.Close()
	if !slices.ContainsFunc(footer.Columns, func(s parquet.Schema) bool { return s.ID != 0 }) {
		return fmt.Errorf("%w: imported files without field ids; rewrite the file, as rewrite_data_files does", ErrUnsupported)
	}
	stored := slices.DeleteFunc(slices.Clone(keys.ids), func(id int32) bool {
		return !slices.ContainsFunc(footer.Columns, func(s parquet.Schema) bool { return s.ID == id })
	})
	isDeleted := c.t.withConstants(keys.ids, target.entry.partition.identityValues(c.t.spec(target.spec)),
		func(key []byte) bool { return keys.newest[string(key)] > *target.Sequence })
	var key []byte
	var position int64
	return eachRow(f, footer, stored, func(schemas []*parquet.Schema, values []*parquet.Values, row int) error {
		key = key[:0]
		for _, id := range keys.ids {
			if i := slices.Index(stored, id); i >= 0 {
				key = parquet.AppendKey(key, schemas[i], values[i], row)
			} else {
				key = parquet.AppendKey(key, nil, nil, row)
			}
		}
		if isDeleted(key) {
			target.gone = append(target.gone, position)
		}
		position++
		return nil
	})
}

var positionColumns = []parquet.Field{
	{Schema: parquet.Schema{Name: "file_path", ID: pathID, Physical: parquet.Bytes, Meaning: parquet.Text}},
	{Schema: parquet.Schema{Name: "pos", ID: positionID, Physical: parquet.Int64}},
}

// finish writes a file with all deleted positions of a data file, or with its remaining rows, unless no position is new.
func (c *conversion) finish(ctx context.Context, target *conversionTarget, generation int) error {
	if len(target.gone) == 0 {
		return nil
	}
	path := target.File.Path
	found, _, err := c.read(ctx, c.positions[path], mostDeleted+1)
	if err != nil {
		return err
	}
	var gone []int64
	for _, p := range found.positions[path] {
		if p.sequence >= *target.Sequence {
			gone = append(gone, p.rows...)
		}
	}
	slices.Sort(gone)
	gone = slices.Compact(gone)
	before := len(gone)
	gone, target.gone = append(gone, target.gone...), nil
	slices.Sort(gone)
	if gone = slices.Compact(gone); len(gone) == before {
		return nil
	}
	for _, e := range c.positions[path] {
		c.removed[e.File.Path] = true
	}
	if 3*int64(len(gone)) >= target.File.Records && !target.isNew && !c.shared[target.partition] {
		if rewritten, err := c.rewrite(ctx, target, gone, generation); rewritten || err != nil {
			return err
		}
	}
	w, err := newMergedFile(positionColumns)
	for i := 0; i < len(gone) && err == nil; i++ {
		if err = w.w.Columns[0].Text(path); err == nil {
			w.rows, err = w.rows+1, w.w.Columns[1].Int64(gone[i])
		}
	}
	if err != nil {
		return err
	}
	f, err := c.store(ctx, target, positions, w, generation)
	if err == nil { // Readers match a delete file to its data file by these bounds, which must not be truncated.
		f.e.File.Least = []bound{{pathID, []byte(path)}}
		f.e.File.Greatest = []bound{{pathID, []byte(path)}}
	}
	return err
}

// maxRewritten is the size of the largest data file that is rewritten, which happens in memory.
const maxRewritten = 256 << 20

// rewrite replaces a data file by one without the deleted rows, if its columns can be copied.
func (c *conversion) rewrite(ctx context.Context, target *conversionTarget, gone []int64, generation int) (bool, error) {
	columns, err := mergeable(c.t.schema().Fields)
	if err != nil || target.File.Size > maxRewritten {
		return false, nil
	}
	w, err := newMergedFile(columns)
	if err == nil {
		err = w.add(ctx, c.t, &target.File, &parquet.View{Gone: gone}, target.entry.partition.identityValues(c.t.spec(target.spec)))
	}
	if errors.Is(err, errOtherColumns) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	c.removed[target.File.Path] = true
	_, err = c.store(ctx, target, rows, w, generation)
	return true, err
}

// store adds a file to the partition of a data file. It returns nil for a file without rows.
func (c *conversion) store(ctx context.Context, beside *conversionTarget, content int32, from *mergedFile, generation int) (*newFile, error) {
	f := &newFile{spec: beside.spec, generation: generation, e: entry{partition: beside.entry.partition, File: dataFile{Content: content}}}
	if stored, err := c.t.store(ctx, f, from, &c.written); !stored || err != nil {
		return nil, err
	}
	c.added = append(c.added, f)
	return f, nil
}

// store writes a file into the table's data directory, unless it has no rows, and completes the entry of f. It adds the path to
// written before it writes.
func (t *lakeTable) store(ctx context.Context, f *newFile, from *mergedFile, written *[]string) (bool, error) {
	data, records, err := from.finish()
	if err != nil || records == 0 {
		return false, err
	}
	kind := "records"
	if f.e.File.Content == positions {
		kind = "deletes"
	}
	path := fmt.Sprintf("%s/%s-%016x.parquet", t.dataDir(), kind, rand.Uint64())
	*written = append(*written, path)
	if err := t.Set(ctx, path, data); err != nil {
		return false, fmt.Errorf("iceberg: writing %s: %w", path, err)
	}
	f.e.Status, f.e.File = added, dataFile{Content: f.e.File.Content, Path: t.uri(path), Format: "PARQUET", Records: records, Size: int64(len(data))}
	return true, f.inspect(ctx, t)
}
