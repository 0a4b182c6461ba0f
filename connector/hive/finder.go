package hive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/vmihailenco/msgpack/v5"
	"golang.org/x/sync/errgroup"

	"github.com/weirflow/weir/checkpoint/store/object"
	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/unpack"
	"github.com/weirflow/weir/internal/format/metastore"
	"github.com/weirflow/weir/table"
)

// position is the state of a finder; see docs/format/file.md.
type position struct {
	Table   string `msgpack:"table"`
	Created int64  `msgpack:"created"`
	// Seen has the sorted names of the partitions, or of the files of a table without any, that a streaming read has
	// discovered and that still exist.
	Seen []string `msgpack:"seen,omitempty"`
}

// finder enumerates the files of the partitions that a scan needs.
type finder struct {
	r          *reading
	client     *metastore.Client
	columns    []table.Column // that are read
	conditions []table.Condition
	at         *position // nil before the first listing
}

const (
	// maxFiles bounds a listing, like the default of file.MaxFiles.
	maxFiles = 1_000_000
	// concurrentListings is the number of directories that are listed at a time.
	concurrentListings = 16
)

// Find implements file.Finder.
func (f *finder) Find(ctx context.Context) (file.Finds, error) {
	files, err := f.find(ctx)
	return file.Finds{Files: files, After: f.r.follow}, f.r.id.failed("reading", err)
}

func (f *finder) find(ctx context.Context) (files []file.Find, _ error) {
	t, err := f.r.id.load(ctx, f.client)
	if err != nil {
		return nil, err
	} else if err := cmp.Or(checkTable(t), f.checkUnchanged(t)); err != nil {
		return nil, err
	}
	next := position{Table: t.String(), Created: t.Created.Unix()}
	if len(t.PartitionKeys) > 0 {
		if next.Seen, err = f.client.PartitionNames(ctx, t); err == nil {
			files, err = f.findInPartitions(ctx, t, slices.DeleteFunc(slices.Clone(next.Seen), f.hasSeen))
		}
	} else if files, err = f.listTable(ctx, t); err == nil {
		for _, found := range files {
			next.Seen = append(next.Seen, found.Path)
		}
		files = slices.DeleteFunc(files, func(found file.Find) bool { return f.hasSeen(found.Path) })
	}
	if err == nil && len(files) > 0 && f.at != nil { // The files may be those of a table that has just taken its place.
		if t, err = f.r.id.load(ctx, f.client); err == nil {
			err = f.checkUnchanged(t)
		}
	}
	if err != nil {
		return nil, err
	}
	slices.Sort(next.Seen)
	if f.r.follow == 0 {
		next.Seen = nil
	}
	f.at = &next
	return files, nil
}

func (f *finder) hasSeen(name string) bool {
	if f.at == nil {
		return false
	}
	_, ok := slices.BinarySearch(f.at.Seen, name)
	return ok
}

// checkUnchanged rejects a table that is not the one for which the scan was planned, or that it has begun to read.
func (f *finder) checkUnchanged(t *metastore.Table) error {
	if f.at != nil && (f.at.Table != t.String() || f.at.Created != t.Created.Unix()) {
		return flow.CodeSourceChanged.Wrap(rejected("the job has read another table, or the table was dropped and recreated"),
			flow.StartFresh.Remedy())
	}
	place := func(t *metastore.Table, name string) (column, key int) {
		is := func(c metastore.Column) bool { return c.Name == name }
		return slices.IndexFunc(t.Columns, is), slices.IndexFunc(t.PartitionKeys, is)
	}
	now := schemaOf(t)
	for _, c := range f.columns {
		column, key := place(t, c.Name)
		plannedColumn, plannedKey := place(f.r.planned, c.Name)
		if i := now.Find(c.Name); i < 0 || column != plannedColumn || key != plannedKey || !now.Columns[i].Type.Equal(c.Type) {
			return rejected("its column %q was dropped, renamed, moved or given another type; restore the column, or submit the job again", c.Name)
		}
	}
	return nil
}

// directory is a partition whose files are to be listed.
type directory struct {
	name, path, query string
	format            string
	values            map[string]*string
	note              []byte
	files             []file.Find
}

func (f *finder) listTable(ctx context.Context, t *metastore.Table) ([]file.Find, error) {
	d, err := f.directoryOf(t, "", whole(t))
	if err != nil {
		return nil, err
	}
	return list(ctx, []*directory{d})
}

func (f *finder) findInPartitions(ctx context.Context, t *metastore.Table, names []string) ([]file.Find, error) {
	all, err := ranksOf(t, names)
	if err != nil {
		return nil, err
	}
	rulesOut := f.pruner(t)
	if !f.r.latest { // Which partition is the latest does not depend on the predicates.
		all = slices.DeleteFunc(all, rulesOut)
	}
	if all, err = f.sort(ctx, t, all); err != nil {
		return nil, err
	} else if f.r.latest {
		all = slices.DeleteFunc(latestOf(all, f.r.order), rulesOut)
	}
	index := map[string]int{}
	directories := make([]*directory, len(all))
	for i, p := range all {
		index[strings.Join(p.values, "\x00")] = i
	}
	err = f.client.Partitions(ctx, t, namesOf(all), func(p *metastore.Partition) (err error) {
		i, ok := index[strings.Join(p.Values, "\x00")]
		if !ok {
			return rejected("the metastore has returned the partition %q, whose values differ from those in its name", p.Values)
		}
		directories[i], err = f.directoryOf(t, all[i].name, p)
		return inPartition(all[i].name, err)
	})
	if err != nil {
		return nil, err
	}
	return list(ctx, slices.DeleteFunc(directories, func(d *directory) bool { return d == nil })) // Those were just dropped.
}

// pruner returns a function that reports whether the conditions rule out all rows of a partition.
func (f *finder) pruner(t *metastore.Table) func(rank) bool {
	var tests []func(rank) bool
	for _, c := range f.conditions {
		key := slices.IndexFunc(t.PartitionKeys, func(k metastore.Column) bool { return k.Name == c.Column })
		if key < 0 {
			continue
		}
		typ := metastore.ParseType(t.PartitionKeys[key].Type)
		one := table.NewVector(typ.Kind.Store(), 1)
		tests = append(tests, func(p rank) bool {
			s := table.ColumnStatistics{NullsKnown: true}
			if p.values[key] == metastore.DefaultPartition {
				s.Nulls = 1
			} else if one.SetText(typ, 0, p.values[key]) == nil { // Otherwise the scan reports the value.
				s.Min, s.Max = one.Value(typ, 0), one.Value(typ, 0)
			}
			return !c.MayMatch(s, 1)
		})
	}
	return func(p rank) bool {
		return slices.ContainsFunc(tests, func(rulesOut func(rank) bool) bool { return rulesOut(p) })
	}
}

func (f *finder) directoryOf(t *metastore.Table, name string, p *metastore.Partition) (*directory, error) {
	s, err := storageOf(t, p)
	if err != nil {
		return nil, err
	}
	d := &directory{name: name, format: s.Format, values: map[string]*string{}}
	for i, value := range p.Values {
		d.values[t.PartitionKeys[i].Name] = &value
		if value == metastore.DefaultPartition {
			d.values[t.PartitionKeys[i].Name] = nil
		}
	}
	if d.path, d.query, err = f.r.id.Locate(p.Location); err != nil {
		return nil, err
	}
	s.Partition = name
	d.note, err = msgpack.Marshal(&s)
	return d, err
}

// list returns the files of the directories, in their order.
func list(ctx context.Context, directories []*directory) (files []file.Find, _ error) {
	var queued, found atomic.Int64
	var mu sync.Mutex
	opened := map[string]lake.Store{}
	open := func(d *directory) (s lake.Store, err error) {
		mu.Lock()
		defer mu.Unlock()
		root, _, _, _ := object.Split(d.path) // It is "" on the local disk.
		if s = opened[root+d.query]; s == nil {
			if s, _, err = lake.Open(ctx, d.path+d.query); err == nil {
				opened[root+d.query] = s
			}
		}
		return s, err
	}
	group, listing := errgroup.WithContext(ctx)
	for range min(concurrentListings, len(directories)) {
		group.Go(func() error {
			for i := queued.Add(1) - 1; i < int64(len(directories)); i = queued.Add(1) - 1 {
				d := directories[i]
				s, err := open(d)
				if err == nil {
					err = d.list(listing, s, &found)
				}
				if err != nil {
					return inPartition(d.name, err)
				}
			}
			return nil
		})
	}
	err := group.Wait()
	for _, s := range opened {
		_ = s.Close() // It was only read.
	}
	for _, d := range directories {
		files = append(files, d.files...)
	}
	return files, err
}

// unknownCodecs are the suffixes by which Hadoop selects a codec that package file lacks.
var unknownCodecs = []string{".deflate", ".snappy", ".lz4", ".lzo", ".lzo_deflate"}

// list finds the files in the directory and its subdirectories, except for those that Hadoop hides. found counts them.
func (d *directory) list(ctx context.Context, s lake.Store, found *atomic.Int64) error {
	var rejection error
	err := s.Walk(ctx, d.path, "_temporary", func(e lake.Entry) {
		switch name := "/" + e.Name; {
		case e.Size == 0 || strings.Contains(name, "/.") || strings.Contains(name, "/_") || strings.HasSuffix(name, "._COPYING_"):
		case d.format == "text" && slices.Contains(unknownCodecs, path.Ext(name)):
			rejection = rejected("the file %s has a codec that is not supported for text; compress it with gzip, zstd or bzip2", d.path+name)
		case found.Add(1) > maxFiles:
			rejection = rejected("the scan has more than %d files; add a condition on the partition columns", maxFiles)
		default:
			d.files = append(d.files, file.Find{Path: d.path + name, Size: e.Size, Modified: e.Modified, Values: d.values, Note: d.note})
		}
	})
	slices.SortFunc(d.files, func(a, b file.Find) int { return strings.Compare(a.Path, b.Path) })
	if err != nil {
		return fmt.Errorf("listing %s: %w", d.path, err)
	}
	return rejection
}

// Snapshot implements file.Finder.
func (f *finder) Snapshot() ([]byte, error) { return msgpack.Marshal(f.at) }

// Restore implements file.Finder.
func (f *finder) Restore(data []byte) error {
	if err := unpack.Unmarshal(data, &f.at); err != nil {
		return f.r.id.failed("reading", errors.Join(rejected("the saved list of its partitions is invalid"), err))
	}
	return nil
}

// Close implements file.Finder.
func (f *finder) Close() error { return f.client.Close() }
