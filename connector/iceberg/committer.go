package iceberg

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/vmihailenco/msgpack/v5"
	"github.com/zeebo/xxh3"

	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// prepared is what a writer hands to the committer; docs/format/iceberg.md describes it.
type prepared struct {
	// Data and Deletes are what package file has prepared in the two folders.
	Data    []byte `msgpack:"data,omitempty"`
	Deletes []byte `msgpack:"deletes,omitempty"`
	// Table is the UUID of the one that the files were written for, and Spec by which of its specs they are partitioned.
	Table string `msgpack:"table"`
	Spec  int    `msgpack:"spec,omitempty"`
	// Changes is how many there were, of a sink of changes.
	Changes int64 `msgpack:"changes,omitempty"`
	// After is where what follows the rows begins, for each part of what they have come from; see the option.
	After map[string]int64 `msgpack:"after,omitempty"`
}

func (p *prepared) encode() ([]byte, error) { return msgpack.Marshal(p) }

// parts are the epoch's, by folder.
type parts struct {
	data, deletes [][]byte
	specs         []int // of each of data, and of each of deletes
	deletesSpecs  []int
	changes       int64
	after         map[string]int64
	tables        []string
}

// of refuses files that were written for a table that was there before, under the same name: it knew other columns by the same ids.
func (p *parts) of(t *lakeTable) error {
	for _, id := range p.tables {
		if id != t.UUID {
			return fmt.Errorf("iceberg: %w: %s was dropped and recreated while the job was writing to it; restart the job from scratch with empty state (--state, --fresh)", ErrConflict, t.name)
		}
	}
	return nil
}

func decodePrepared(all [][]byte) (p parts, err error) {
	for _, b := range all {
		var one prepared
		if err := msgpack.Unmarshal(b, &one); err != nil {
			return p, fmt.Errorf("iceberg: cannot decode the pre-commit data: %w", err)
		}
		if one.Data != nil {
			p.data, p.specs = append(p.data, one.Data), append(p.specs, one.Spec)
		}
		if one.Deletes != nil {
			p.deletes, p.deletesSpecs = append(p.deletes, one.Deletes), append(p.deletesSpecs, one.Spec)
		}
		if !slices.Contains(p.tables, one.Table) {
			p.tables = append(p.tables, one.Table)
		}
		p.changes += one.Changes
		for part, next := range one.After {
			if p.after == nil {
				p.after = map[string]int64{}
			}
			p.after[part] = max(p.after[part], next)
		}
	}
	return p, nil
}

// committer makes an epoch's files visible, and then adds them to the table, together with the mark that says which epoch is the newest there.
type committer struct {
	ctx      *operator.CommitterContext
	w        *writing
	job      string // by which the mark is known
	catalog  catalog
	t        *lakeTable
	unmerged int // commits until it is looked for small files
	// tell and replace are what the context has for the table, and not for its files.
	tell    func(string)
	replace bool
	// data and deletes are package file's, once it is known where the table is.
	data, deletes operator.Committer
}

var (
	_ operator.Recoverer = (*committer)(nil)
	_ operator.Ender     = (*committer)(nil)
	_ operator.Clearer   = (*committer)(nil)
	_ operator.Auditor   = (*committer)(nil)
)

func newCommitter(ctx *operator.CommitterContext, w *writing) *committer {
	own := *ctx
	own.Tell, own.Replace = nil, false // A table always has files, which its metadata names.
	return &committer{ctx: &own, w: w, job: string(ctx.Job) + "/" + string(ctx.Operator), tell: ctx.Tell, replace: ctx.Replace}
}

const (
	// markProperty is that of a table that says how far a job has come; its name follows.
	markProperty = "weir.epoch."
	// In the summary of a snapshot: the job, its epoch, and a checksum of the files.
	jobSummary   = "weir.job"
	epochSummary = "weir.epoch"
	filesSummary = "weir.files"
)

// mark is the newest epoch of the job that the table has.
func (c *committer) mark(t *lakeTable) flow.Epoch {
	n, _ := strconv.ParseInt(t.Properties[markProperty+c.job], 10, 64) // 0 without one
	return flow.Epoch(n)
}

// look reads the table, once, and makes it if there is none.
func (c *committer) look(ctx context.Context) (err error) { return c.lookAt(ctx, true) }

func (c *committer) lookAt(ctx context.Context, create bool) (err error) {
	if c.catalog == nil {
		if c.catalog, err = named(c.w.name, c.w.catalog); err != nil {
			return err
		}
	}
	if c.t == nil {
		c.t, err = c.catalog.load(ctx)
		if create && errors.Is(err, ErrNoTable) {
			c.t, err = c.catalog.create(ctx, c.w.begin())
			if errors.Is(err, errRace) {
				if t, lerr := c.catalog.load(ctx); !errors.Is(lerr, ErrNoTable) { // Otherwise it was not made, and the next attempt may do it.
					c.t, err = t, lerr
				}
			}
		}
		if err != nil {
			c.t = nil
			return err
		}
	}
	return c.open()
}

// open makes the committers of the files.
func (c *committer) open() (err error) {
	if c.data != nil {
		return nil
	}
	type row struct{ A bool } // They know nothing of the rows.
	data, deletes := c.w.folders(c.t)
	if c.data, err = file.ParquetSink[row](data).Committer(c.ctx); err == nil && c.w.changes {
		c.deletes, err = file.ParquetSink[row](deletes).Committer(c.ctx)
	}
	return err
}

// files are the committers that there are.
func (c *committer) files() []operator.Committer {
	var all []operator.Committer
	for _, f := range []operator.Committer{c.data, c.deletes} {
		if f != nil {
			all = append(all, f)
		}
	}
	return all
}

// tries is how often a commit is tried whose outcome nobody knows.
const tries = 8

// change commits what make says about the table, which is asked again where another writer has changed it. nil changes nothing.
func (c *committer) change(ctx context.Context, make func(t *lakeTable) (*change, error)) error {
	for try := 1; ; {
		do, err := make(c.t)
		if err != nil || do == nil {
			return err
		}
		next, err := c.catalog.commit(ctx, c.t, do)
		race := errors.Is(err, errRace)
		switch {
		case err == nil:
			c.t = next
			return nil
		case errors.Is(err, errUnknown) && try < tries && ctx.Err() == nil:
			try++
			c.warn("a commit got no response; checking whether it succeeded", err)
		case !race:
			return err
		}
		if c.t, err = c.catalog.load(ctx); err != nil {
			return err
		}
		if race {
			c.t.undo(ctx, do.snapshot, do.written)
		}
	}
}

// undo removes the files of a snapshot that the table has not got; nil is one that was not offered to it. A refusal alone does not tell: where a
// proxy has sent a commit twice, it is the first one that the second is in conflict with.
func (t *lakeTable) undo(ctx context.Context, s *snapshot, written []string) {
	if s != nil && t.snapshot(s.ID) != nil {
		return
	}
	for _, path := range written {
		_ = t.Remove(ctx, path) // One that stays does no harm.
	}
}

func (c *committer) warn(text string, err error) {
	if c.ctx.Log != nil {
		c.ctx.Log.Warn(text, "table", c.w.name, "err", err)
	}
}

// Commit implements operator.Committer.
func (c *committer) Commit(ctx context.Context, epoch flow.Epoch, all [][]byte) error {
	p, err := decodePrepared(all)
	if err != nil {
		return err
	}
	if len(p.data)+len(p.deletes) == 0 {
		return nil
	}
	if err := c.look(ctx); err != nil {
		c.t = nil
		return failed(err)
	}
	if c.mark(c.t) >= epoch {
		return nil
	}
	if err := errors.Join(p.of(c.t), c.t.writable()); err != nil {
		return failed(err)
	}
	fctx := c.t.with(ctx)
	if err := c.data.Commit(fctx, epoch, p.data); err != nil {
		return err
	}
	if c.deletes != nil {
		if err := c.deletes.Commit(fctx, epoch, p.deletes); err != nil {
			return err
		}
	}
	files, err := c.w.found(ctx, c.t, p)
	if err != nil {
		return failed(err)
	}
	sum := sumOf(files)
	a := &appending{c: c, epoch: epoch, files: files, sum: sum, after: p.after}
	err = c.change(ctx, func(t *lakeTable) (*change, error) {
		if c.mark(t) >= epoch {
			a.expired = nil
			return nil, c.same(t, epoch, sum) // Another attempt has committed it, or this one without an answer.
		}
		if err := errors.Join(p.of(t), t.writable()); err != nil {
			return nil, err
		}
		return a.make(ctx, t)
	})
	if err != nil {
		c.t = nil // It is read anew.
		return failed(err)
	}
	if err := c.t.clean(ctx, a.expired); err != nil {
		c.warn("the files of expired snapshots could not be deleted", err)
	}
	c.merge(ctx)
	return nil
}

// sumOf tells an epoch's files from those of another one.
func sumOf(files []*newFile) string {
	names := make([]string, len(files))
	for i, f := range files {
		names[i] = f.e.File.Path + " " + strconv.FormatInt(f.e.File.Size, 10)
	}
	slices.Sort(names)
	h := xxh3.New()
	for _, n := range names {
		_, _ = h.WriteString(n + "\n") // never fails
	}
	return strconv.FormatUint(h.Sum64(), 16)
}

// same makes sure that it was this epoch which the table has got meanwhile. A copy of the job would do so under the same mark.
func (c *committer) same(t *lakeTable, epoch flow.Epoch, sum string) error {
	for _, s := range slices.Backward(t.Snapshots) {
		if s.Summary[jobSummary] == c.job && s.Summary[epochSummary] == strconv.FormatInt(int64(epoch), 10) && s.Summary[filesSummary] != sum {
			return lake.Copies("iceberg", t.name, epoch)
		}
		if s.Summary[filesSummary] == sum {
			return nil
		}
	}
	return nil // its snapshot was expired
}

// set is the property that is the mark.
func (c *committer) set(epoch flow.Epoch) map[string]string {
	return map[string]string{markProperty + c.job: strconv.FormatInt(int64(epoch), 10)}
}

// Recover implements operator.Recoverer. It makes the table ready for the writers, which come next.
func (c *committer) Recover(ctx context.Context, restored flow.Epoch) error {
	if err := c.look(ctx); err != nil {
		c.t = nil
		return failed(err)
	}
	err := c.change(ctx, func(t *lakeTable) (*change, error) {
		if err := t.writable(); err != nil {
			return nil, err
		}
		if s := c.w.widened(t.metadata); s != nil {
			return &change{schema: s}, nil
		}
		return nil, c.w.fits(t)
	})
	if err == nil {
		err = c.w.fits(c.t)
	}
	if err != nil {
		c.t = nil
		return failed(err)
	}
	anew, err := lake.Resume("iceberg", c.t.name, c.mark(c.t), restored)
	if err != nil {
		return err
	}
	if anew {
		err := c.change(ctx, func(t *lakeTable) (*change, error) {
			if c.mark(t) == 0 {
				return nil, nil
			}
			return &change{set: c.set(0)}, nil
		})
		if err != nil {
			c.t = nil
			return failed(err)
		}
		c.greet()
	}
	for _, f := range c.files() {
		if err := f.(operator.Recoverer).Recover(c.t.with(ctx), restored); err != nil {
			return err
		}
	}
	return nil
}

// greet tells of the rows that a job finds which it has written before it was started anew.
func (c *committer) greet() {
	if c.tell == nil || !c.ctx.Anew {
		return
	}
	text := fmt.Sprintf("the table %s has rows that this job wrote before it was restarted from scratch, and they remain", c.t.name)
	if c.w.changes {
		text += " until changes with the same keys replace them"
	}
	if c.replace {
		text += "; --replace-results does not remove them"
	}
	c.tell(text + "; to keep only the new rows, write to another table, or delete the old rows with another program")
}

// End implements operator.Ender.
func (c *committer) End(ctx context.Context, finished bool) error {
	return c.each(ctx, func(ctx context.Context, f operator.Committer) error { return f.(operator.Ender).End(ctx, finished) })
}

// Clear implements operator.Clearer.
func (c *committer) Clear(ctx context.Context, again bool) error {
	return c.each(ctx, func(ctx context.Context, f operator.Committer) error { return f.(operator.Clearer).Clear(ctx, again) })
}

func (c *committer) each(ctx context.Context, do func(context.Context, operator.Committer) error) error {
	if err := c.lookAt(ctx, false); errors.Is(err, ErrNoTable) {
		return nil
	} else if err != nil {
		return failed(err)
	}
	var err error
	for _, f := range c.files() {
		err = cmp.Or(err, do(c.t.with(ctx), f))
	}
	return err
}

// Records implements operator.Auditor.
func (c *committer) Records(all [][]byte) (int64, error) {
	p, err := decodePrepared(all)
	if err != nil || c.w.changes {
		return p.changes, err
	}
	files, err := file.WrittenIn(p.data)
	n := int64(0)
	for _, f := range files {
		n += f.Records
	}
	return n, err
}

// Close implements operator.Committer.
func (c *committer) Close() error {
	var err error
	for _, f := range c.files() {
		err = errors.Join(err, f.Close())
	}
	if c.catalog != nil {
		err = errors.Join(err, c.catalog.Close())
	}
	return err
}
