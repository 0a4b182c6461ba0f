package replica

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/klauspost/compress/s2"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/spillfile"
	"github.com/weirflow/weir/internal/base/unpack"
	"github.com/weirflow/weir/operator"
)

func decodePrepared(data []byte) (p *prepared, _ error) {
	if err := unpack.Unmarshal(data, &p); err != nil || p == nil || p.Job == "" {
		return nil, failure("the pre-committed data is not that of a replication; stop the job with its previous sink first")
	}
	return p, nil
}

// change is what one commit changes in one table.
type change struct {
	id int32
	// before is nil if nothing is known about the table in the target.
	before, after *Table
	truncate      bool
	runs          []*loadedRun
	removals      []removal
	// behind indicates that the table has missed changes while it was blocked, so it cannot follow the log during its reload.
	behind bool
}

// loadedRun is a run with its definition. Its compressed rows are in data, or else in block.
type loadedRun struct {
	run
	part  *prepared
	table *Table
	data  []byte
	block spillfile.Block
	// removals are those that follow the run.
	removals []removal
}

// begins reports whether a reload begins in the commit, loads whether one is in progress, and ends whether that ends.
func (c *change) begins() bool { return c.before == nil || c.before.Load != c.after.Load }
func (c *change) loads() bool  { return c.begins() || c.before.Loading }
func (c *change) ends() bool   { return c.loads() && !c.after.Loading }

// changeSet is what one commit changes.
type changeSet struct {
	changes []*change
	spill   spillfile.File
	reducer reducer
}

// newChangeSet combines the parts of consecutive checkpoints. It omits the tables that the user has since excluded or asked
// to load again, so that a table which the target rejects cannot block the job.
func (j *Job) newChangeSet(parts []*prepared) (*changeSet, error) {
	s := &changeSet{}
	byTarget := map[Name]*change{}
	for _, p := range parts {
		for i := range p.Tables {
			staged := &p.Tables[i]
			versions, err := staged.definitions()
			if err != nil {
				return nil, err
			}
			after := versions[len(versions)-1]
			if !j.Selects(after.Source) || p.Resync != j.Resync && j.resync.match(after.Source) || after.Target != j.targetName(after.Source) {
				continue
			}
			c := byTarget[after.Target]
			if c == nil {
				c = &change{id: -1}
				byTarget[after.Target], s.changes = c, append(s.changes, c)
			}
			if c.id != staged.ID { // A table that replaces another is loaded from the start.
				*c = (change{id: staged.ID})
				if !staged.New {
					c.before = versions[0]
				}
			}
			c.after = after
			if staged.Truncate {
				c.truncate = true
				c.runs = nil
			}
			for _, r := range staged.Runs {
				c.runs = append(c.runs, &loadedRun{run: r, part: p, table: versions[r.Version]})
			}
			if err := c.addRemovals(p, staged.Removals); err != nil {
				return nil, err
			}
		}
	}
	return s, nil
}

func (s *stagedTable) definitions() (versions []*Table, _ error) {
	for _, data := range s.Versions {
		t, err := Record{Data: data}.definition()
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(t.Key, func(i int) bool { return i < 0 || i >= len(t.Columns) }) {
			return nil, errCorrupt
		}
		versions = append(versions, t)
	}
	if len(versions) == 0 || slices.ContainsFunc(s.Runs, func(r run) bool { return r.Version < 0 || r.Version >= len(versions) }) {
		return nil, errCorrupt
	}
	return versions, nil
}

var errCorrupt error = rejection{&flow.Failure{Domain: flow.DomainExternal, Cause: flow.CodeStateUnusable.Wrap(errors.New(
	"the staged rows are corrupt"),
	flow.StartFresh.Remedy().Prefix("check the checkpoint storage, and "))}}

// load reads each segment once. It keeps the runs of the last in memory, and spills the others.
func (s *changeSet) load(ctx context.Context, staging operator.Staging, parts []*prepared) error {
	type place struct {
		part    *prepared
		segment int
	}
	bySegment, wanted := map[place][]*loadedRun{}, 0
	for _, c := range s.changes {
		for _, r := range c.runs {
			bySegment[place{r.part, r.Segment}] = append(bySegment[place{r.part, r.Segment}], r)
			wanted++
		}
	}
	for _, p := range parts {
		for i, from := range p.Segments {
			runs := bySegment[place{p, i}]
			if len(runs) == 0 {
				continue
			}
			data, err := from.read(ctx, staging)
			if err != nil {
				return fmt.Errorf("reading staged rows: %w", err)
			}
			wanted -= len(runs)
			for _, r := range runs {
				if r.Offset < 0 || r.Size <= 0 || r.Size > len(data)-r.Offset {
					return errCorrupt
				}
				r.data = data[r.Offset : r.Offset+r.Size]
				if wanted > 0 {
					if r.block, err = s.spill.Append(r.data); err != nil {
						return err
					}
					r.data = nil
				}
			}
		}
	}
	if wanted > 0 {
		return errCorrupt
	}
	return nil
}

func (s segment) read(ctx context.Context, staging operator.Staging) ([]byte, error) {
	if s.File == nil {
		return s.Inline, nil
	}
	file, err := staging.Open(ctx, *s.File)
	if err != nil {
		return nil, err
	}
	data, err := io.ReadAll(file)
	return data, errors.Join(err, file.Close())
}

// each passes the rows of a change to write, in the table's latest definition.
func (s *changeSet) each(c *change, wanted func(*loadedRun) bool, write func(*Batch) error) error {
	for _, r := range c.runs {
		if !r.table.sameKey(c.after) || !wanted(r) {
			continue
		}
		packed, err := s.packed(r)
		if err == nil {
			err = s.unpack(packed, r, c.after, without(r.removals, c.after, write))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *changeSet) packed(r *loadedRun) ([]byte, error) {
	if r.data != nil {
		return r.data, nil
	}
	return s.spill.Read(r.block, nil)
}

func (s *changeSet) unpack(packed []byte, r *loadedRun, to *Table, write func(*Batch) error) error {
	rows, err := s2.Decode(nil, packed) // Targets may keep strings that share its memory.
	if err != nil {
		return errCorrupt
	}
	if to.softDeletes() {
		return s.reduceMarkedFirst(rows, r, to, write)
	}
	return s.reducer.reduce(rows, r, to, write)
}

func (s *changeSet) close() { _ = s.spill.Close() } // It has no data that matters.
