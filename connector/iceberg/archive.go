package iceberg

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/internal/format/parquet"
	"github.com/weirflow/weir/table"
)

// ArchiveOptions configure an [Archive].
type ArchiveOptions struct {
	// Source identifies the topic. The table of another topic is rejected.
	Source string
	// Keyed makes the table hold the latest row of each [connector.KeyColumn].
	Keyed bool
	// MustExist keeps a table that has disappeared from being created again.
	MustExist bool
	// ExpireAfter is as for the option [ExpireAfter]; 0 retains all snapshots.
	ExpireAfter time.Duration
	Log         *slog.Logger
}

// Archive writes the table of a [connector.Archive], without a job. Stream storage uses it for the setting
// iceberg.location. Each snapshot records the offsets that it covers, and a commit succeeds only if it continues the
// current snapshot. Each message is therefore written once, even if two processes export the same topic.
//
// An Archive belongs to one goroutine. After an error it can only be closed.
type Archive struct {
	c       *committer
	uuid    string
	keyed   bool
	offsets map[int32]int64
	serial  int64
	open    *mergedFile // nil until a row is written with the current schema
	files   []*newFile
	// orphans are the files that are certain not to be in the table.
	orphans []string
}

const (
	sourceProperty = "weir.archive.source"
	keyedProperty  = "weir.archive.keyed"
	serialProperty = "weir.archive.serial"
	// archiveMerge is the number of small files that are compacted into one.
	archiveMerge = 16
)

// OpenArchive opens the table in a directory, or creates it with the given columns.
func OpenArchive(ctx context.Context, location string, columns []table.Column, o ArchiveOptions) (*Archive, error) {
	w := &writing{name: location, row: rowType, expire: o.ExpireAfter, merge: archiveMerge}
	for _, c := range columns {
		w.columns.Columns = append(w.columns.Columns, table.Column{Name: c.Name, Type: archivedType(c.Type)})
	}
	if o.Keyed {
		w.keys = []string{connector.KeyColumn}
	}
	a := &Archive{c: &committer{log: cmp.Or(o.Log, slog.New(slog.DiscardHandler)), w: w, warned: map[string]bool{}}, keyed: o.Keyed}
	if err := a.attach(ctx, columns, o); err != nil {
		return nil, errors.Join(err, a.c.Close())
	}
	return a, nil
}

func (a *Archive) attach(ctx context.Context, columns []table.Column, o ArchiveOptions) error {
	c := a.c
	err := c.load(ctx)
	if errors.Is(err, ErrNoTable) && o.MustExist {
		return user("the table %s has disappeared, or is on the disk of another server; restore it, or %s", c.w.name, anotherLocation)
	} else if errors.Is(err, ErrNoTable) {
		m := c.w.begin()
		for i, col := range columns {
			m.Schemas[0].Fields[i].Doc = docOf(col.Type)
		}
		m.Properties[sourceProperty], m.Properties[keyedProperty] = o.Source, strconv.FormatBool(o.Keyed)
		if c.t, err = c.catalog.create(ctx, m); err == nil {
			c.log.Info("created the Iceberg table", "table", c.w.name)
		}
	}
	if err != nil {
		return err
	}
	if err := cmp.Or(c.t.checkArchive(o.Source, o.Keyed), c.t.writable()); err != nil {
		return err
	}
	a.uuid = c.t.UUID
	a.serial, _ = strconv.ParseInt(c.t.Properties[serialProperty], 10, 64) // 0 before the first commit
	a.offsets, err = c.t.archivedOffsets()
	return err
}

// anotherLocation is the remedy for a table that cannot be continued.
const anotherLocation = "set iceberg.location to a new directory, which starts a table with the records that the stream still has"

func (t *lakeTable) checkArchive(source string, keyed bool) error {
	switch {
	case t.Properties[sourceProperty] != source:
		return user("the table %s belongs to another stream, or to another writer; %s", t.name, anotherLocation)
	case t.Properties[keyedProperty] != strconv.FormatBool(keyed):
		return user("the table %s was created for another cleanup.policy; %s", t.name, anotherLocation)
	}
	return nil
}

func (t *lakeTable) archivedOffsets() (map[int32]int64, error) {
	position, err := t.after(t.current())
	if err != nil {
		return nil, err
	}
	if position == nil && t.hasRows() {
		return nil, user("the table %s has rows, but its snapshots no longer record their offsets; %s", t.name, anotherLocation)
	}
	return connector.OffsetsOf(position)
}

// Offsets returns the offset of the next message of each partition that the table has begun. The caller must not modify it.
func (a *Archive) Offsets() map[int32]int64 { return a.offsets }

// Serial returns the number that the latest commit was given.
func (a *Archive) Serial() int64 { return a.serial }

// Evolve adds the columns that the table lacks, and promotes those whose types are too narrow. If a type cannot change,
// the error wraps [ErrUnsupported], and the archive remains usable.
func (a *Archive) Evolve(ctx context.Context, columns []table.Column) error {
	return a.c.update(ctx, func(t *lakeTable) (*change, error) {
		if t.UUID != a.uuid {
			return nil, recreated(t.name)
		}
		s, err := t.evolved(columns)
		if s == nil {
			return nil, err
		}
		return &change{schema: s, set: t.mapNewColumns(s)}, a.finishFile(ctx)
	})
}

// columnFor finds the table's column for one of some columns. It ignores case, unless another of them has the exact name.
func (s *schema) columnFor(columns []table.Column, name string) *column {
	c := s.find(name)
	if c != nil && c.Name != name && slices.ContainsFunc(columns, func(other table.Column) bool { return other.Name == c.Name }) {
		return nil
	}
	return c
}

// evolved returns a schema that can hold some columns, or nil if the current one can.
func (t *lakeTable) evolved(columns []table.Column) (*schema, error) {
	s := t.nextSchema()
	last, changed := t.LastColumn, false
	for _, col := range columns {
		switch c, want := s.columnFor(columns, col.Name), typeName(archivedType(col.Type)); {
		case c == nil:
			last++
			s.Fields = append(s.Fields, column{ID: last, Name: col.Name, Type: quoted(want), Doc: docOf(col.Type)})
			changed = true
		case c.Doc != docOf(col.Type):
			return nil, illegalChange(t, c, col.Type)
		case promotes(want, c.simple()):
		case promotes(c.simple(), want):
			c.Type = quoted(want)
			changed = true
		default:
			return nil, illegalChange(t, c, col.Type)
		}
	}
	if !changed {
		return nil, nil
	}
	return &s, nil
}

func illegalChange(t *lakeTable, c *column, to table.Type) error {
	return fmt.Errorf("iceberg: %w: the column %q of the table %s has the type %s, which cannot change to %s; %s",
		ErrUnsupported, c.Name, t.name, cmp.Or(c.Doc, c.simple()), cmp.Or(docOf(to), typeName(to)), anotherLocation)
}

// Write adds all rows of a chunk to the next commit, in memory. The table must have been evolved for the columns.
func (a *Archive) Write(columns []table.Column, c *table.Chunk) error {
	s := a.c.t.schema()
	if a.open == nil {
		all, err := mergeable(s.Fields)
		if err != nil {
			return err
		}
		if a.open, err = newMergedFile(all); err != nil {
			return err
		}
	}
	from := map[int32]int{}
	for i, col := range columns {
		to := s.columnFor(columns, col.Name)
		if to == nil || !slices.ContainsFunc(a.open.columns, func(m parquet.Field) bool { return m.ID == to.ID }) {
			return fmt.Errorf("iceberg: %w: the column %q of %s has just been changed", ErrConflict, col.Name, a.c.t.name)
		}
		from[to.ID] = i
	}
	for i := range a.open.columns {
		to := &a.open.columns[i]
		typ := table.Type{}
		v := (*table.Vector)(nil)
		if at, ok := from[to.ID]; ok {
			typ = columns[at].Type
			v = &c.Columns[at]
		}
		var err error
		if to.Fields == nil {
			err = writeVector(a.open.w.Leaf(i), &to.Schema, typ, v, c.Rows)
		} else {
			err = fmt.Errorf("%w: a list, map or struct in an archive; drop the column", ErrUnsupported)
		}
		if err != nil {
			return fmt.Errorf("iceberg: writing the column %q of %s: %w", to.Name, a.c.t.name, err)
		}
	}
	return a.open.added(c.Rows)
}

func (a *Archive) finishFile(ctx context.Context) error {
	if a.open == nil {
		return nil
	}
	spec := a.c.t.unpartitionedSpec()
	if spec == nil {
		return user("the table %s no longer has an unpartitioned spec; %s", a.c.t.name, anotherLocation)
	}
	f := &newFile{spec: spec.ID}
	stored, err := a.c.t.store(ctx, f, a.open, &a.orphans)
	a.open = nil
	if stored {
		a.files = append(a.files, f)
	}
	return err
}

// deletedKeys returns the keys whose rows a commit deletes from a keyed archive, or nil. An archive has position deletes, because
// not all engines read equality deletes.
func (a *Archive) deletedKeys(t *lakeTable, keys map[string]int) (*deletedKeys, error) {
	column := t.schema().find(connector.KeyColumn)
	if t.current() == nil || len(keys) == 0 || !a.keyed {
		return nil, nil
	} else if column == nil {
		return nil, user("the table %s no longer has the column %s; %s", t.name, connector.KeyColumn, anotherLocation)
	}
	d := &deletedKeys{ids: []int32{column.ID}, newest: make(map[string]int64, len(keys))}
	stored := storage["binary"]
	for key := range keys {
		d.newest[string(parquet.AppendKey(nil, &stored, constantColumn(&stored, key), 0))] = t.LastSequence + 1
	}
	return d, nil
}

// Commit adds the rows that were written, which are those of the messages before the offsets next. In a keyed table it
// also deletes the older rows of some keys, which must include those of the new rows. serial is stored with it.
func (a *Archive) Commit(ctx context.Context, serial int64, next map[int32]int64, replaced map[string]int) error {
	if err := a.finishFile(ctx); err != nil {
		return err
	}
	after := map[string]int64{}
	for partition, offset := range next {
		after[strconv.Itoa(int(partition))] = offset
	}
	var offered *snapshot
	err := a.c.update(ctx, func(t *lakeTable) (*change, error) {
		if offered != nil && t.snapshot(offered.ID) != nil {
			return nil, nil
		}
		if offsets, err := t.archivedOffsets(); err != nil {
			return nil, err
		} else if t.UUID != a.uuid || !maps.Equal(offsets, a.offsets) {
			return nil, fmt.Errorf("iceberg: %w: another process has exported to %s, or has rolled it back", ErrConflict, t.name)
		}
		keys, err := a.deletedKeys(t, replaced)
		if err != nil {
			return nil, err
		}
		do, err := (&appending{c: a.c, files: a.files, after: after, deletedKeys: keys}).make(ctx, t)
		if err == nil {
			do.set = map[string]string{serialProperty: strconv.FormatInt(serial, 10)}
			offered = do.snapshot
			a.orphans = nil
		}
		return do, err
	})
	if err != nil {
		return err
	}
	a.files, a.serial, a.offsets = nil, serial, maps.Clone(a.offsets)
	maps.Copy(a.offsets, next)
	a.c.merge(ctx)
	return nil
}

// Close discards the rows that have not been offered to a commit.
func (a *Archive) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	a.c.t.discard(ctx, a.orphans)
	return a.c.Close()
}
