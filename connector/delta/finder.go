package delta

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
)

// reread returns the remedy for a source that cannot continue.
func (r *reading) reread() flow.Remedy {
	remedy := flow.StartFresh.Remedy().Suffix(" to read the table's current rows")
	if r.version != newest || r.start != nil || !r.time.IsZero() { // It would reach the same version again.
		return remedy.Prefix("remove the source's starting version or timestamp, and ")
	}
	return remedy
}

func (r *reading) finder() (file.Finder, error) { return newFinder(r), nil }

func newFinder(r *reading) *finder { return &finder{r: r, at: header{position: noPosition}} }

// finder enumerates the files of a table's version, and then those that its later commits append.
type finder struct {
	r       *reading
	log     *log
	at      header   // the last version whose files were returned
	columns mappings // as of that version
}

// poll is the result of one call of Find. The finder moves only when all of it is known.
type poll struct {
	header
	files   []plannedFile
	columns mappings
}

// Find implements file.Finder.
func (f *finder) Find(ctx context.Context) (_ file.Finds, err error) {
	if f.log == nil {
		if f.log, err = open(ctx, f.r.location); err != nil {
			return file.Finds{}, failed(err)
		}
	} else if f.r.table != nil {
		if err := f.r.table.verify(ctx); err != nil {
			return file.Finds{}, failed(err)
		}
	}
	p := &poll{header: f.at, columns: f.columns}
	if f.at.Version == newest {
		err = f.snapshot(ctx, p)
	} else if err = f.log.advance(ctx, f.at.position, func(c *commit) error { return f.append(ctx, p, c) }); errors.Is(err, errStale) {
		p.files = nil
		err = f.resume(ctx, p)
	}
	// Until a commit removes rows, the latest metadata describes the files of earlier commits too.
	var files []file.Find
	if err == nil && (p.Version != f.at.Version || f.at.anchor == "") {
		files, err = f.choose(p)
	}
	if err != nil {
		return file.Finds{}, failed(err)
	}
	f.at = p.header
	f.columns = p.columns
	return file.Finds{Files: files, After: f.r.follow}, nil
}

// snapshot finds the files of the first version that is read.
func (f *finder) snapshot(ctx context.Context, p *poll) error {
	if f.r.start != nil {
		return f.replayFeed(ctx, p)
	}
	s, err := f.log.load(ctx, f.r.version, f.r.time)
	if err != nil {
		return err
	}
	p.header = s.header
	for _, a := range s.ordered() {
		p.files = append(p.files, plannedFile{add: a})
	}
	if f.r.feed {
		return f.startFeed(p, s)
	}
	return nil
}

// resume finds the appended files after a restart, or after the log has changed other than by new commits.
func (f *finder) resume(ctx context.Context, p *poll) error {
	latest, err := f.log.reload(ctx, f.at.position, f.r.reread())
	if err != nil {
		return err
	}
	p.header = latest.header // The metadata of the position may be gone.
	if err := f.appendAll(ctx, p, f.at.Version+1, latest.Version); err != nil {
		return err
	}
	p.header = latest.header
	return f.log.verify(ctx, latest.position)
}

// appendAll adds the files of the commits from one version up to and including another.
func (f *finder) appendAll(ctx context.Context, p *poll, from, to version) error {
	for v := from; v <= to; v++ {
		c, err := f.log.readCommit(ctx, v)
		if errors.Is(err, fs.ErrNotExist) {
			return flow.CodePositionLost.Wrap(changed(f.log.at, "a log cleanup has deleted version %d before the job read it", v),
				f.r.reread().Suffix(", and make delta.logRetentionDuration longer than the job's downtime"))
		}
		if err == nil {
			err = f.append(ctx, p, c)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// append adds the files with the new rows of a commit. Its other files have existing rows, as after a compaction.
func (f *finder) append(ctx context.Context, p *poll, c *commit) error {
	p.apply(c)
	if err := f.checkReadable(p); err != nil {
		return err
	}
	if f.r.feed {
		return f.appendChanges(ctx, p, c)
	}
	for _, a := range c.actions {
		switch {
		case a.Add != nil && a.Add.DataChange:
			p.files = append(p.files, plannedFile{add: *a.Add})
		case a.Remove != nil && a.Remove.DataChange:
			return flow.CodeSourceChanged.Wrap(changed(f.log.at,
				"version %d deletes or updates rows, but only appended rows can be followed", c.version),
				f.r.reread().Suffix(", or use a new job that reads the table's change data feed"))
		}
	}
	return nil
}

func (f *finder) checkReadable(p *poll) error {
	if err := p.protocol.readable(&p.metaData); err != nil {
		return fmt.Errorf("delta: reading %s: %w", f.log.at, err)
	}
	return nil
}

// choose returns the files of a poll that may contain a matching row.
func (f *finder) choose(p *poll) (files []file.Find, _ error) {
	if err := f.checkReadable(p); err != nil {
		return nil, err
	}
	schema, err := p.metaData.schema()
	if err != nil {
		return nil, err
	}
	if f.r.feed {
		schema.Fields = append(schema.Fields, feedColumns...)
	}
	task := scanTask{Mode: p.protocol.mappingMode(&p.metaData)}
	for _, c := range f.r.columns.Columns {
		if schema.find(c.Name) == nil && !c.Optional {
			remedy := "map the column with a `parquet:\"...\"` tag, or make the field a pointer"
			if f.r.sql {
				remedy = "remove the column from the query"
			}
			return nil, &flow.Failure{Domain: flow.DomainUser,
				Message: fmt.Sprintf("delta: the table %s has no column %q; its columns are %q; %s",
					f.log.at, c.Name, schema.names(), remedy)}
		}
	}
	if p.columns, err = f.mappingsOf(&schema, task.Mode); err != nil {
		return nil, err
	}
	if task.Mode != unmapped {
		task.Columns = p.columns
	}
	// Change data files store _change_type. The feed's other columns are constant in every file, like partition columns.
	constant := p.metaData.PartitionColumns
	if f.r.feed {
		constant = append(slices.Clip(constant), commitVersion, commitTimestamp, changeType)
	}
	ofData, err := f.selectionOf(&schema, task.Mode, constant)
	ofChanges := ofData
	if f.r.feed && err == nil {
		ofChanges, err = f.selectionOf(&schema, task.Mode, constant[:len(constant)-1])
	}
	if err != nil {
		return nil, err
	}
	for i := range p.files {
		planned, s := &p.files[i], ofData
		if planned.change != nil {
			if planned.change.Type == "" {
				s = ofChanges
			}
			if err := f.checkPartitioning(planned, s.partitions); err != nil {
				return nil, err
			}
		}
		if s.tests.may(&planned.add) {
			found, err := f.locate(planned, task, s.partitions)
			if err != nil {
				return nil, err
			}
			files = append(files, found)
		}
	}
	return files, nil
}

// selection decides which files may contain a matching row.
type selection struct {
	partitions map[string]string // the physical name of each partition column
	tests      tests
}

func (f *finder) selectionOf(schema *schema, mode mappingMode, partitionColumns []string) (s selection, err error) {
	s.partitions = map[string]string{}
	for _, name := range partitionColumns {
		if c := schema.find(name); c != nil {
			s.partitions[c.Name] = c.physicalName(mode)
		}
	}
	if s.tests, err = testsOf(f.r.where, schema, partitionColumns); err != nil {
		return s, &flow.Failure{Domain: flow.DomainUser, Cause: fmt.Errorf("delta: reading %s: %w", f.log.at, err)}
	}
	s.tests = append(s.tests, pushedTests(f.r.pushed, schema, partitionColumns)...)
	for i := range s.tests {
		s.tests[i].column = schema.find(s.tests[i].column).physicalName(mode)
	}
	return s, nil
}

// finderState is the finder's snapshot.
type finderState struct {
	// Next is the next version to read, or -1 before the first. Table and Hash are those of the position before it.
	Next    version  `msgpack:"next"`
	Table   string   `msgpack:"table,omitempty"`
	Hash    uint64   `msgpack:"hash,omitempty"`
	Columns mappings `msgpack:"columns,omitempty"`
}

// Snapshot implements file.Finder.
func (f *finder) Snapshot() ([]byte, error) {
	s := finderState{Next: f.at.Version + 1, Table: f.at.Table, Hash: f.at.Hash, Columns: f.columns}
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
	f.columns = s.Columns
	return nil
}

// Close implements file.Finder.
func (f *finder) Close() error {
	if f.log == nil {
		return nil
	}
	return f.log.Close()
}
