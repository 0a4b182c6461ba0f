package delta

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/url"
	"strings"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/unpack"
)

// reread returns the remedy for a source that cannot continue.
func (r *reading) reread() string {
	const remedy = "start the job from scratch (--fresh) to read the table's current rows"
	if r.version != newest || !r.time.IsZero() { // It would reach the same version again.
		return "remove the source's starting version or timestamp, and " + remedy
	}
	return remedy
}

func (r *reading) finder() (file.Finder, error) { return newFinder(r), nil }

func newFinder(r *reading) *finder { return &finder{r: r, at: header{position: noPosition}} }

// finder enumerates the files of a table's version, and then those that its later commits append.
type finder struct {
	r   *reading
	log *log
	at  header // the last version whose files were returned
}

// poll is the result of one call of Find. The finder moves only when all of it is known.
type poll struct {
	header
	files []file.Find
}

// Find implements file.Finder.
func (f *finder) Find(ctx context.Context) (_ file.Finds, err error) {
	if f.log == nil {
		if f.log, err = open(ctx, f.r.location); err != nil {
			return file.Finds{}, failed(err)
		}
	}
	p := &poll{header: f.at}
	if f.at.Version == newest {
		err = f.snapshot(ctx, p)
	} else if err = f.log.advance(ctx, f.at.position, func(c *commit) error { return f.append(p, c) }); errors.Is(err, errStale) {
		p.files = nil
		err = f.resume(ctx, p)
	}
	if err != nil {
		return file.Finds{}, failed(err)
	}
	f.at = p.header
	return file.Finds{Files: p.files, After: f.r.follow}, nil
}

// snapshot finds the files of the first version that is read.
func (f *finder) snapshot(ctx context.Context, p *poll) error {
	s, err := f.log.load(ctx, f.r.version, f.r.time)
	if err != nil {
		return err
	}
	p.header = s.header
	return f.choose(p, s.ordered())
}

// resume finds the appended files after a restart, or after the log has changed other than by new commits.
func (f *finder) resume(ctx context.Context, p *poll) error {
	latest, err := f.log.reload(ctx, f.at.position, f.r.reread())
	if err != nil {
		return err
	}
	// The metadata of the position may be gone. Until a commit removes rows, later metadata describes its files too.
	p.header = latest.header
	for v := f.at.Version + 1; v <= latest.Version; v++ {
		c, err := f.log.readCommit(ctx, v)
		if errors.Is(err, fs.ErrNotExist) {
			return changed(f.log.at, "a log cleanup has deleted version %d before the job read it; %s, and make "+
				"delta.logRetentionDuration longer than the job's downtime", v, f.r.reread())
		}
		if err == nil {
			err = f.append(p, c)
		}
		if err != nil {
			return err
		}
	}
	p.header = latest.header
	return f.log.verify(ctx, latest.position)
}

// append adds the files with the new rows of a commit. Its other files have existing rows, as after a compaction.
func (f *finder) append(p *poll, c *commit) error {
	var added []add
	for _, a := range c.actions {
		switch {
		case a.Add != nil && a.Add.DataChange:
			added = append(added, *a.Add)
		case a.Remove != nil && a.Remove.DataChange:
			return changed(f.log.at, "version %d deletes or updates rows, but only appended rows can be followed; %s",
				c.version, f.r.reread())
		}
	}
	p.apply(c)
	return f.choose(p, added)
}

// choose adds the files that may contain a matching row.
func (f *finder) choose(p *poll, files []add) error {
	if err := p.protocol.readable(&p.metaData); err != nil {
		return fmt.Errorf("delta: reading %s: %w", f.log.at, err)
	}
	schema, err := p.metaData.schema()
	if err != nil {
		return err
	}
	for _, c := range f.r.columns.Columns {
		if schema.find(c.Name) == nil && !c.Optional {
			remedy := "map the column with a `parquet:\"...\"` tag, or make the field a pointer"
			if f.r.sql {
				remedy = "remove the column from the query"
			}
			return &flow.Failure{Domain: flow.DomainUser,
				Message: fmt.Sprintf("delta: the table %s has no column %q; its columns are %q; %s",
					f.log.at, c.Name, schema.names(), remedy)}
		}
	}
	tests, err := testsOf(f.r.where, &schema, p.metaData.PartitionColumns)
	if err != nil {
		return &flow.Failure{Domain: flow.DomainUser, Cause: fmt.Errorf("delta: reading %s: %w", f.log.at, err)}
	}
	tests = append(tests, pushedTests(f.r.pushed, &schema, p.metaData.PartitionColumns)...)
	for i := range files {
		if a := &files[i]; tests.may(a) {
			found, err := f.locate(a)
			if err != nil {
				return err
			}
			p.files = append(p.files, found)
		}
	}
	return nil
}

// locate describes a data file to package file.
func (f *finder) locate(a *add) (file.Find, error) {
	path, err := url.PathUnescape(a.Path)
	switch {
	case err != nil:
		return file.Find{}, fmt.Errorf("delta: the log of %s names the file %q, which is not a valid path: %w", f.log.at, a.Path, err)
	case a.DeletionVector != nil:
		return file.Find{}, fmt.Errorf("delta: reading %s: %w: deletionVectors, which the file %s has; rewrite such files in Spark with "+
			"REORG TABLE … APPLY (PURGE), and set delta.enableDeletionVectors to false", f.log.at, ErrUnsupported, path)
	case !strings.Contains(path, "://"):
		path = f.log.root + "/" + path
	case !strings.HasPrefix(path, f.log.root+"/"):
		return file.Find{}, fmt.Errorf("delta: %s: %w: files outside the table's location, such as %s", f.log.at, ErrUnsupported, path)
	}
	values := maps.Clone(a.PartitionValues)
	for name, v := range values {
		if v != nil && *v == "" { // That is null for every type ("Partition Value Serialization" in PROTOCOL.md).
			values[name] = nil
		}
	}
	return file.Find{Path: path, Size: a.Size, Modified: time.UnixMilli(a.ModificationTime), Values: values}, nil
}

// finderState is the finder's snapshot.
type finderState struct {
	// Next is the next version to read, or -1 before the first. Table and Hash are those of the position before it.
	Next  version `msgpack:"next"`
	Table string  `msgpack:"table,omitempty"`
	Hash  uint64  `msgpack:"hash,omitempty"`
}

// Snapshot implements file.Finder.
func (f *finder) Snapshot() ([]byte, error) {
	s := finderState{Next: f.at.Version + 1, Table: f.at.Table, Hash: f.at.Hash}
	if f.at.Version == newest {
		s.Next = newest
	}
	return msgpack.Marshal(&s)
}

// Restore implements file.Finder.
func (f *finder) Restore(data []byte) error {
	var s finderState
	if err := unpack.Unmarshal(data, &s); err != nil {
		return fmt.Errorf("delta: the saved position in the log of %s cannot be read: %w", f.r.location, err)
	}
	f.at = header{position: position{Version: max(s.Next-1, newest), Table: s.Table, Hash: s.Hash}}
	return nil
}

// Close implements file.Finder.
func (f *finder) Close() error {
	if f.log == nil {
		return nil
	}
	return f.log.Close()
}
