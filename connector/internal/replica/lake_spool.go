package replica

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/zeebo/xxh3"

	"github.com/weirflow/weir/flow"
)

// Files is the storage of a table of a [Lake].
type Files interface {
	Names(ctx context.Context, folder string) ([]string, error)
	Read(ctx context.Context, path string) ([]byte, error)
	Set(ctx context.Context, path string, data []byte) error
	Remove(ctx context.Context, path string) error
}

// spool collects the reload of a lake table that has rows, until one commit can replace them. It holds runs and not data files,
// because the columns may change meanwhile. It is stored with the table, because staged files last only for one checkpoint, and
// a savepoint lacks the committer's state.
type spool struct {
	// Table and Load identify the reload. It began in the checkpoint Began, and the spool has those up to Epoch.
	Table int32      `json:"table"`
	Load  int        `json:"load"`
	Began flow.Epoch `json:"began"`
	Epoch flow.Epoch `json:"epoch"`
	// Runs is the number of files, of which those before First precede a TRUNCATE.
	First int `json:"first,omitempty"`
	Runs  int `json:"runs"`
	// Published indicates that the table has the reload.
	Published bool `json:"published,omitempty"`
}

// spooledRun is the first line of a file of a spool. The compressed rows follow it.
type spooledRun struct {
	Table    *Table `json:"table"`
	Snapshot bool   `json:"snapshot,omitempty"`
	Checksum uint64 `json:"checksum"`
}

// The maintenance of both formats spares a directory whose name begins with an underscore.
const (
	spoolFolder = "/_weir_load/"
	spoolState  = spoolFolder + "state"
)

func (s *spool) path(root string, run int) string {
	return fmt.Sprintf("%s%s%d-%d", root, spoolFolder, s.Began, run)
}

func (s *spool) save(ctx context.Context, files Files, root string) error {
	data, err := json.Marshal(s)
	if err != nil {
		return err
	}
	return files.Set(ctx, root+spoolState, data)
}

// removeRuns also removes the files that a crash has left incomplete or uncounted. A file that remains is never read.
func (s *spool) removeRuns(ctx context.Context, files Files, root string) {
	names, _ := files.Names(ctx, root+strings.TrimSuffix(spoolFolder, "/"))
	prefix := fmt.Sprintf("%d-", s.Began)
	for _, name := range names {
		if strings.HasPrefix(strings.TrimPrefix(name, "."), prefix) { // The name of an incomplete file begins with a dot.
			_ = files.Remove(ctx, root+spoolFolder+name)
		}
	}
}

// spoolKey is present in the committer's states while a table has a spool.
func spoolKey(t *Table) string { return t.Target.String() + spoolFolder }

func (p *lakePlan) withFiles(ctx context.Context, do func(context.Context, Files, string) error) error {
	return p.target.Files(ctx, p.target.define(p.after), do)
}

func (p *lakePlan) spoolLost() error {
	return failure("the directory %s of table %s lacks rows of the table's reload", spoolFolder[1:], p.after.Target)
}

// findSpool sets the spool of a table that is being loaded, unless the rows go directly into the table.
func (p *lakePlan) findSpool(ctx context.Context, hasRows bool) error {
	return p.withFiles(ctx, func(ctx context.Context, files Files, root string) error {
		var found spool
		data, err := files.Read(ctx, root+spoolState)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		exists := err == nil && json.Unmarshal(data, &found) == nil
		switch {
		case p.begins():
			if hasRows && !p.ends() {
				p.spool = &spool{Table: p.id, Load: p.after.Load, Began: p.epoch}
			}
			if exists && (!found.Published || !p.ends()) {
				found.removeRuns(ctx, files, root)
				return files.Remove(ctx, root+spoolState)
			}
		case exists && found.Table == p.id && found.Load == p.after.Load:
			p.spool = &found
			if p.recovered && !p.opened[p.after.Target] && found.Epoch > p.restored {
				return p.ahead(found.Epoch)
			}
		case p.sinkStates[spoolKey(p.after)] != nil:
			return p.spoolLost()
		}
		return nil
	})
}

// extendSpool adds the runs of the checkpoint.
func (p *lakePlan) extendSpool(ctx context.Context, set *changeSet) error {
	s := p.spool
	if s.Epoch >= p.epoch {
		return nil
	}
	s.Epoch = p.epoch
	if p.truncate {
		s.First = s.Runs
	}
	return p.withFiles(ctx, func(ctx context.Context, files Files, root string) error {
		for _, r := range p.runs {
			if !p.needs(r) {
				continue
			}
			packed, err := set.packed(r)
			if err != nil {
				return err
			}
			head, err := json.Marshal(spooledRun{r.table, r.Snapshot, xxh3.Hash(packed)})
			if err == nil {
				err = files.Set(ctx, s.path(root, s.Runs), append(append(head, '\n'), packed...))
			}
			if err != nil {
				return err
			}
			s.Runs++
		}
		return s.save(ctx, files, root)
	})
}

// readSpool passes the rows of the earlier checkpoints to write.
func (p *lakePlan) readSpool(ctx context.Context, set *changeSet, write func(*Batch) error) error {
	if p.spool == nil || p.truncate {
		return nil
	}
	return p.withFiles(ctx, func(ctx context.Context, files Files, root string) error {
		for i := p.spool.First; i < p.spool.Runs; i++ {
			data, err := files.Read(ctx, p.spool.path(root, i))
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
			var r spooledRun
			head, packed, _ := bytes.Cut(data, []byte("\n"))
			if json.Unmarshal(head, &r) != nil || r.Table == nil || r.Checksum != xxh3.Hash(packed) {
				return p.spoolLost()
			}
			if err := set.unpack(packed, &loadedRun{run: run{Snapshot: r.Snapshot}, table: r.Table}, p.after, write); err != nil {
				return err
			}
		}
		return nil
	})
}

// closeSpool removes the runs of a reload that has been committed. The state remains for a repetition of that commit.
func (p *lakePlan) closeSpool(ctx context.Context) error {
	return p.withFiles(ctx, func(ctx context.Context, files Files, root string) error {
		p.spool.Published = true
		p.spool.Epoch = p.epoch
		err := p.spool.save(ctx, files, root)
		if err == nil {
			p.spool.removeRuns(ctx, files, root)
		}
		return err
	})
}
