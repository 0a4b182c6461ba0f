package hudi

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/unpack"
	"github.com/weirflow/weir/table"
)

// finder enumerates the base files of a snapshot, and then those to which later commits append rows.
type finder struct {
	r     *reading
	table *hudiTable
	at    *position // nil before the snapshot
}

func (r *reading) finder() (file.Finder, error) { return &finder{r: r}, nil }

// Find implements file.Finder.
func (f *finder) Find(ctx context.Context) (_ file.Finds, err error) {
	if f.table == nil {
		if f.table, err = open(ctx, f.r.location); err != nil {
			return file.Finds{}, err
		}
	}
	find := f.appended
	if f.at == nil {
		find = f.snapshot
	}
	files, at, err := find(ctx)
	if err != nil {
		return file.Finds{}, failed(f.table.root, err)
	}
	f.at = &at
	return file.Finds{Files: files, After: f.r.follow}, nil
}

func (f *finder) snapshot(ctx context.Context) (files []file.Find, at position, _ error) {
	v, err := f.r.loadVersion(ctx, f.table)
	if err != nil {
		return nil, at, err
	}
	p, err := f.plan(v.schema)
	if err != nil {
		return nil, at, err
	}
	for _, b := range v.files {
		if e := v.stored[b.path]; p.mayMatch(b) {
			files = append(files, file.Find{Path: f.table.root + "/" + b.path, Size: e.Size, Modified: e.Modified, Note: wholeFile})
		}
	}
	return files, v.position, nil
}

// plan checks that a schema has the job's columns, and returns the pruner for its conditions.
func (f *finder) plan(s table.Schema) (*pruner, error) {
	for _, c := range f.r.columns.Columns {
		if len(s.Columns) > 0 && s.Find(c.Name) < 0 && !c.Optional {
			return nil, &flow.Failure{Domain: flow.DomainUser, Message: fmt.Sprintf("hudi: the table %s has no column %q; its columns are %q; %s",
				f.table.root, c.Name, s.Names(),
				f.r.either("remove the column from the query", "map the column with a `parquet:\"...\"` tag, or make the field a pointer"))}
		}
	}
	return newPruner(f.table.config, s, slices.Concat(f.r.where, f.r.pushed)), nil
}

// appended finds the rows of the commits that have completed since the last call.
func (f *finder) appended(ctx context.Context) (files []file.Find, at position, _ error) {
	t, err := f.table.load(ctx)
	if err == nil {
		err = f.r.accepts(f.table.config)
	}
	if err == nil {
		err = f.checkContinuity(ctx, t)
	}
	if err != nil {
		return nil, at, err
	}
	commits, err := f.table.readCommits(ctx, t, t.unread(*f.at))
	if err != nil {
		return nil, at, err
	}
	for _, c := range commits {
		some, err := f.appendedBy(ctx, c)
		if err != nil {
			return nil, at, err
		}
		files = append(files, some...)
	}
	return files, t.positionAfter(t.instants()), nil
}

func (f *finder) checkContinuity(ctx context.Context, t *timeline) error {
	const retention = "; and make hoodie.keep.min.commits exceed the number of commits during the job's downtime"
	switch i := t.removed(*f.at); {
	case i != "" && t.archived(i):
		return f.changed("the instant %s, which the job read last, has been archived, or the table was recreated", retention, i)
	case i != "":
		return f.changed("the instant %s, which the job has read, was removed by a rollback or a restore", "", i)
	case !t.mayHaveGap(*f.at):
		return nil
	}
	archived, err := f.table.hasArchive(ctx)
	if archived {
		return f.changed("commits before the instant %s may have been archived before the job read them", retention, t.start)
	}
	return err
}

func (f *finder) appendedBy(ctx context.Context, c *commit) (files []file.Find, _ error) {
	switch {
	case c.tableService:
		return nil, nil
	case c.empty:
		return nil, f.changed("the commit %s has no metadata, so its rows are unknown", "", c.instant)
	case len(c.replaced) > 0 || slices.ContainsFunc(c.files, func(b baseFile) bool { return b.changed > 0 }):
		return nil, f.changed("the commit %s updates, deletes or overwrites rows, but only appended rows can be followed", "", c.instant)
	}
	schema, err := f.table.schemaOf([]*commit{c}, "")
	if err != nil {
		return nil, err
	}
	p, err := f.plan(schema)
	if err != nil {
		return nil, err
	}
	for _, b := range c.files {
		if !p.mayMatch(b) {
			continue
		}
		found := file.Find{Path: f.table.root + "/" + b.path, Note: wholeFile}
		e, err := f.table.Stat(ctx, found.Path)
		if errors.Is(err, fs.ErrNotExist) {
			return nil, f.changed("the cleaner has deleted the base file %s before the job read it",
				"; and make hoodie.cleaner.commits.retained exceed the number of commits during the job's downtime", b.path)
		} else if err != nil {
			return nil, err
		}
		found.Size = e.Size
		found.Modified = e.Modified
		if b.previous != "" {
			if !f.table.config.hasMetaFields() {
				return nil, f.changed("the commit %s adds rows to an existing file, where they cannot be told from the others "+
					"because hoodie.populate.meta.fields is false", "; and write with hoodie.parquet.small.file.limit=0", c.instant)
			}
			if found.Note, err = msgpack.Marshal(&scanTask{Path: found.Path, Size: e.Size, Instant: c.instant}); err != nil {
				return nil, err
			}
		}
		files = append(files, found)
	}
	return files, nil
}

// changed returns the error that ends a following source. cause has one verb, for name, and advice follows the remedy.
func (f *finder) changed(cause, advice, name string) error {
	remedy := flow.StartFresh.Remedy().Suffix(" to read the table's current rows%s", advice)
	if f.r.asOf != "" {
		remedy = remedy.Prefix("remove the source's starting instant, and ")
	}
	return flow.CodeSourceChanged.Wrap(fmt.Errorf("%w: %s", ErrChanged, fmt.Sprintf(cause, name)), remedy)
}

// Snapshot implements file.Finder.
func (f *finder) Snapshot() ([]byte, error) { return msgpack.Marshal(f.at) }

// Restore implements file.Finder.
func (f *finder) Restore(data []byte) error {
	if err := unpack.Unmarshal(data, &f.at); err != nil {
		return fmt.Errorf("hudi: the saved position on the timeline cannot be read: %w", err)
	}
	return nil
}

// Close implements file.Finder.
func (f *finder) Close() error {
	if f.table == nil {
		return nil
	}
	return f.table.Close()
}
