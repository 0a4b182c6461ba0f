package iceberg

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"

	"github.com/weirflow/weir/checkpoint/store/s3"
	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/connector/internal/restclient"
	"github.com/weirflow/weir/connector/internal/resync"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// committer publishes the files of a checkpoint, and then adds them to the table in one commit with the commit marker.
type committer struct {
	ctx     *operator.CommitterContext
	log     *slog.Logger
	w       *writing
	job     string // identifies the job in table properties and snapshot summaries
	catalog catalog
	t       *lakeTable // as last loaded or committed
	state   sinkState
	// recovered is false while the commit of the restored checkpoint is repeated.
	recovered bool
	unmerged  int // commits until the next compaction
	// tell and replace are the context's values, which apply to the table but not to its directories.
	tell    func(string)
	replace bool
	// dirs holds the committers of package file, by directory.
	dirs map[string]operator.Committer
	// warned holds the warnings that are logged only once.
	warned map[string]bool
	// tracker is nil unless the sink receives changes. unsaved holds its properties until the next commit.
	tracker *resync.Tracker
	unsaved map[string]string
}

var (
	_ operator.Recoverer       = (*committer)(nil)
	_ operator.AtomicCommitter = (*committer)(nil)
	_ operator.Resyncer        = (*committer)(nil)
	_ operator.Totaler         = (*committer)(nil)
	_ operator.Ender           = (*committer)(nil)
	_ operator.Clearer         = (*committer)(nil)
	_ operator.Auditor         = (*committer)(nil)
)

func newCommitter(ctx *operator.CommitterContext, w *writing) *committer {
	own := *ctx
	// The metadata determines which files belong to a table.
	own.Tell = nil
	own.Replace = false
	own.Log = cmp.Or(ctx.Log, slog.New(slog.DiscardHandler))
	return &committer{ctx: &own, log: own.Log, w: w, job: jobName(ctx.Job, ctx.Operator),
		tell: ctx.Tell, replace: ctx.Replace, dirs: map[string]operator.Committer{}, warned: map[string]bool{}}
}

func jobName(job flow.JobID, op flow.OperatorID) string { return string(job) + "/" + string(op) }

const (
	// markerProperty, followed by a job's name, is the table property that holds the job's commit marker.
	markerProperty = "weir.epoch."
	// These keys of a snapshot's summary hold the job, its checkpoint, and a checksum of the files.
	jobSummary   = "weir.job"
	epochSummary = "weir.epoch"
	filesSummary = "weir.files"
)

// marker returns a job's latest checkpoint in the table. If the property was removed, the snapshots still tell it.
func (t *lakeTable) marker(job string) flow.Epoch {
	text, ok := t.Properties[markerProperty+job]
	for i := len(t.Snapshots) - 1; i >= 0 && !ok; i-- {
		if s := t.Snapshots[i].Summary; s[jobSummary] == job {
			text = s[epochSummary]
			ok = true
		}
	}
	n, _ := strconv.ParseInt(text, 10, 64) // 0 if there is none
	return flow.Epoch(n)
}

func (c *committer) marker(t *lakeTable) flow.Epoch { return t.marker(c.job) }

func (c *committer) markerOf(epoch flow.Epoch) map[string]string {
	if c.job == "" { // An archive has offsets instead.
		return nil
	}
	return map[string]string{markerProperty + c.job: epochText(epoch)}
}

func epochText(epoch flow.Epoch) string { return strconv.FormatInt(int64(epoch), 10) }

// snapshotOf returns the snapshot that added the files of a checkpoint, or nil.
func (c *committer) snapshotOf(t *lakeTable, epoch flow.Epoch) *snapshot {
	text := epochText(epoch)
	for i := range slices.Backward(t.Snapshots) {
		if s := &t.Snapshots[i]; s.Summary[jobSummary] == c.job && s.Summary[epochSummary] == text {
			return s
		}
	}
	return nil
}

// load reads the table's current metadata.
func (c *committer) load(ctx context.Context) (err error) {
	if c.catalog == nil {
		if c.catalog, err = named(c.w.name, c.w.catalog); err != nil {
			return err
		}
	}
	t, err := c.catalog.load(restclient.WithLog(ctx, c.log))
	if err == nil {
		c.t = t
	}
	return err
}

// loadOrCreate creates a table that does not exist, unless the job has already written to it.
func (c *committer) loadOrCreate(ctx context.Context) error {
	err := c.load(ctx)
	switch {
	case !errors.Is(err, ErrNoTable):
		return err
	case c.state.wroteTo(c.w):
		return dropped(c.w.name, err)
	}
	m := c.w.begin()
	if c.w.expire == 0 {
		m.Properties[maxSnapshots] = defaultMaxSnapshots
	}
	t, err := c.catalog.create(ctx, m)
	if errors.Is(err, errRace) {
		if lerr := c.load(ctx); !errors.Is(lerr, ErrNoTable) { // Otherwise nobody created it, and the caller retries.
			return lerr
		}
	}
	if err == nil {
		c.t = t
	}
	return err
}

// dir returns the committer of the files in a directory.
func (c *committer) dir(path string) (operator.Committer, error) {
	if c.dirs[path] == nil {
		type row struct{ A bool } // The committer does not depend on the type.
		files, err := file.ParquetSink[row](path + c.t.query).Committer(c.ctx)
		if err != nil {
			return nil, err
		}
		c.dirs[path] = files
	}
	return c.dirs[path], nil
}

// eachDir calls do for the table's current directories, and for the others to which this attempt has committed.
func (c *committer) eachDir(ctx context.Context, do func(context.Context, operator.Committer) error) error {
	if s3.IsTableBucket(c.t.dataDir()) { // It cannot be listed, and the service removes what a job leaves behind.
		return nil
	}
	_, err := c.dir(c.t.dataDir())
	if err == nil && c.w.changes {
		_, err = c.dir(c.t.dataDir() + deletesSuffix)
	}
	for _, files := range c.dirs {
		err = cmp.Or(err, do(c.t.with(ctx), files))
	}
	return err
}

func (c *committer) warn(text string, args ...any) {
	c.log.Warn(text, append([]any{"table", c.w.name}, args...)...)
}

func (c *committer) warnOnce(text string) {
	if !c.warned[text] {
		c.warned[text] = true
		c.warn(text)
	}
}

// Commit implements operator.Committer.
func (c *committer) Commit(ctx context.Context, epoch flow.Epoch, encoded [][]byte) error {
	return c.CommitAll(ctx, []operator.Committable{{Epoch: epoch, Prepared: encoded}})
}

// CommitAll implements operator.AtomicCommitter.
func (c *committer) CommitAll(ctx context.Context, checkpoints []operator.Committable) (err error) {
	var all committables
	for _, checkpoint := range checkpoints {
		some, err := decodeCommittables(checkpoint.Prepared)
		if err != nil {
			return err
		}
		for _, p := range some {
			p.epoch = checkpoint.Epoch
			if p.Data != nil || p.Deletes != nil || p.Complete != 0 {
				all = append(all, p)
			}
		}
	}
	if len(all) == 0 {
		return nil
	}
	if err = c.commit(ctx, all[len(all)-1].epoch, all); errors.Is(err, ErrNoTable) {
		err = dropped(c.w.name, err)
	}
	return failed(err)
}

func (c *committer) commit(ctx context.Context, epoch flow.Epoch, all committables) error {
	if err := c.load(ctx); err != nil {
		return err
	}
	if marker := c.marker(c.t); marker < epoch { // An earlier release committed them one by one.
		all = slices.DeleteFunc(all, func(p prepared) bool { return p.epoch <= marker })
	}
	complete := resync.Complete(c.ctx, all, func(p prepared) resync.Completeness { return p.Complete })
	files, err := all.files(c.t)
	if err != nil {
		return err
	}
	a := &appending{c: c, epoch: epoch, files: files, sum: checksum(files), after: all.offsets()}
	published := false
	plan := func(t *lakeTable) (*change, error) {
		if err := all.checkTable(t); err != nil {
			return nil, err
		}
		if c.marker(t) >= epoch { // An earlier attempt has succeeded, perhaps without a response.
			return nil, c.checkCopies(t, epoch, a.sum)
		}
		if err := cmp.Or(t.writable(), c.checkPosition(t)); err != nil {
			return nil, err
		}
		if !published {
			if err := c.publishAll(ctx, all); err != nil {
				return nil, err
			}
			if err := t.inspectAll(ctx, files); err != nil {
				return nil, err
			}
			published = true
		}
		if err := c.checkFiles(t.schema(), files); err != nil {
			return nil, err
		}
		return a.makeTracked(ctx, t, complete)
	}
	if err = c.update(ctx, plan); errors.Is(err, errNoUnpartitionedSpec) {
		if err = c.update(ctx, addUnpartitionedSpec); err == nil {
			err = c.update(ctx, plan)
		}
	}
	if err != nil {
		return err
	}
	c.state.Name, c.state.Table = c.w.address(), c.t.UUID
	c.state.advance(c.snapshotOf(c.t, epoch))
	a.discardConverted(ctx, c.t, c.snapshotOf(c.t, epoch))
	if published && len(files) > 0 {
		c.unsaved = nil
		c.merge(ctx)
	}
	return nil
}

// publishAll publishes the files of each checkpoint.
func (c *committer) publishAll(ctx context.Context, all committables) error {
	for _, some := range all.byEpoch() {
		if err := c.publish(ctx, some[0].epoch, some); err != nil {
			return err
		}
	}
	return nil
}

// publish gives the files their final names.
func (c *committer) publish(ctx context.Context, epoch flow.Epoch, all committables) error {
	byDir := map[string][][]byte{}
	for _, p := range all {
		for dir, committable := range map[string][]byte{p.dir(c.t): p.Data, p.dir(c.t) + deletesSuffix: p.Deletes} {
			if committable != nil {
				byDir[dir] = append(byDir[dir], committable)
			}
		}
	}
	for dir, committables := range byDir {
		files, err := c.dir(dir)
		if err != nil {
			return err
		}
		if err := files.Commit(c.t.with(ctx), epoch, committables); err != nil {
			return err
		}
	}
	return nil
}

// checkCopies verifies that the files which the table has for a checkpoint are this job's. A copy of the job uses the
// same commit marker.
func (c *committer) checkCopies(t *lakeTable, epoch flow.Epoch, sum string) error {
	if s := c.snapshotOf(t, epoch); c.recovered && s != nil && s.Summary[filesSummary] != sum {
		return lake.Copies("iceberg", t.name, epoch)
	}
	return nil
}

// Recover implements operator.Recoverer. It prepares the table for the writers, which start next.
func (c *committer) Recover(ctx context.Context, restored flow.Epoch) error {
	if err := c.loadOrCreate(ctx); err != nil {
		return failed(err)
	}
	reset, err := lake.Resume(ctx, "iceberg", c.t.name, c.marker(c.t), restored)
	if err != nil {
		return err
	}
	if err := c.attach(ctx, restored > 0 && !c.ctx.Anew); err != nil {
		return failed(err)
	}
	if err := c.recoverRecord(ctx, restored); err != nil {
		return failed(err)
	}
	if !c.w.changes {
		lake.WarnOfRepeats(c.ctx, c.t.name, func(job flow.JobID) flow.Epoch { return c.t.marker(jobName(job, c.ctx.Operator)) })
	}
	if c.marker(c.t) > 0 && c.t.hasRows() {
		c.reportEarlierRows()
	}
	if reset {
		err := c.update(ctx, func(t *lakeTable) (*change, error) {
			if c.marker(t) == 0 {
				return nil, nil
			}
			return &change{set: c.markerOf(0)}, nil
		})
		if err != nil {
			return failed(err)
		}
	}
	c.recovered = true
	return c.eachDir(ctx, func(ctx context.Context, f operator.Committer) error {
		return f.(operator.Recoverer).Recover(ctx, restored)
	})
}

// reportEarlierRows tells the user about the rows that the job wrote before it was restarted from scratch.
func (c *committer) reportEarlierRows() {
	if c.tell == nil || !c.ctx.Anew || c.tracker != nil && (c.ctx.Snapshot || c.w.staleRows != resync.Auto) {
		return
	}
	text := fmt.Sprintf("the table %s has rows that this job wrote before it was restarted from scratch, and they remain", c.t.name)
	if c.w.changes {
		text += " until changes with the same keys replace them"
	}
	if c.replace {
		text += "; --replace-results does not remove them"
	}
	text += "; to keep only the new rows, write to another table, or delete the old rows with another program"
	if !c.w.changes { // An unbounded job may never end. The tracker warns for a changelog sink.
		c.log.Warn(text)
	}
	c.tell(text)
}

// End implements operator.Ender.
func (c *committer) End(ctx context.Context, finished bool) error {
	return c.finish(ctx, func(ctx context.Context, f operator.Committer) error { return f.(operator.Ender).End(ctx, finished) })
}

// Clear implements operator.Clearer.
func (c *committer) Clear(ctx context.Context, again bool) error {
	return c.finish(ctx, func(ctx context.Context, f operator.Committer) error { return f.(operator.Clearer).Clear(ctx, again) })
}

func (c *committer) finish(ctx context.Context, do func(context.Context, operator.Committer) error) error {
	if c.t == nil {
		if err := c.load(ctx); errors.Is(err, ErrNoTable) {
			return nil
		} else if err != nil {
			return failed(err)
		}
	}
	return c.eachDir(ctx, do)
}

// Records implements operator.Auditor.
func (c *committer) Records(encoded [][]byte) (n int64, err error) {
	all, err := decodeCommittables(encoded)
	if err != nil {
		return 0, err
	}
	for _, p := range all {
		n += p.Changes
		if c.w.changes || p.Data == nil {
			continue
		}
		files, err := file.WrittenIn([][]byte{p.Data})
		if err != nil {
			return 0, err
		}
		for _, f := range files {
			n += f.Records
		}
	}
	return n, nil
}

// Close implements operator.Committer.
func (c *committer) Close() error {
	var err error
	for _, files := range c.dirs {
		err = errors.Join(err, files.Close())
	}
	if c.catalog != nil {
		err = errors.Join(err, c.catalog.Close())
	}
	return err
}
