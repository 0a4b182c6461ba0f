package hive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/weirflow/weir/connector/confine"
	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/unpack"
	"github.com/weirflow/weir/internal/format/metastore"
	"github.com/weirflow/weir/operator"
)

// committer has package file publish the files of a checkpoint, and then commits the partitions that are complete. Each
// step may be repeated.
type committer struct {
	w      *writing
	ctx    *operator.CommitterContext
	client *metastore.Client
	now    func() time.Time

	to      *target // nil until the table is opened
	store   lake.Store
	files   fileCommitter
	pending *pendingList
	warned  bool
}

// fileCommitter is the committer of package file.
type fileCommitter interface {
	operator.Committer
	operator.Recoverer
	operator.Ender
	operator.Clearer
}

// Committer implements operator.Sink.
func (w *writing) Committer(ctx *operator.CommitterContext) (operator.Committer, error) {
	return &committer{w: w, ctx: ctx, client: w.id.client(), now: time.Now}, nil
}

// open loads the table and the pending partitions, once.
func (c *committer) open(ctx context.Context) error {
	if c.to != nil {
		return nil
	}
	to, err := c.w.load(ctx, c.client)
	if err != nil {
		return err
	} else if err := confine.CheckAny(to.root + to.query); err != nil {
		return err
	}
	quiet := *c.ctx
	quiet.Tell = nil // Its notes are about a directory of results, and recommend options that a table lacks.
	files, err := to.files(c.w, nil).Committer(&quiet)
	if err != nil {
		return err
	}
	store, _, err := lake.Open(ctx, to.root+to.query)
	if err != nil {
		return err
	}
	pending, err := loadPending(ctx, store, to, c.ctx)
	if err != nil {
		return errors.Join(err, store.Close())
	}
	c.to = to
	c.store = store
	c.files = files.(fileCommitter)
	c.pending = pending
	return nil
}

// create creates the table, unless another writer does so first.
func (c *committer) create(ctx context.Context) error {
	id := &c.w.id
	location, err := c.client.DefaultLocation(ctx, id.database, id.name, id.Warehouse)
	switch location = cmp.Or(c.w.location, location); {
	case errors.Is(err, metastore.ErrNoObject):
		return rejected("the Hive Metastore %s has no database %q; create it first", id.Config, id.database)
	case err != nil:
		return err
	case location == "":
		return rejected("its database has no location in which to create it; set the option location")
	case location[0] == '/':
		location = "file:" + location // The metastore would look in its default file system.
	}
	t := c.w.newTable(strings.TrimRight(location, "/"))
	to, err := c.w.bind(t)
	if err != nil {
		return err
	} else if err := confine.CheckAny(to.root + to.query); err != nil { // The metastore creates the directory.
		return err
	} else if err := c.client.CreateTable(ctx, t); !errors.Is(err, metastore.ErrExists) {
		return err
	}
	return nil
}

// Recover implements operator.Recoverer.
func (c *committer) Recover(ctx context.Context, restored flow.Epoch) error {
	err := c.open(ctx)
	if errors.Is(err, errNoTable) && (restored == 0 || c.ctx.Anew || c.ctx.Added) {
		if err = c.create(ctx); err == nil {
			err = c.open(ctx)
		}
	}
	if err == nil {
		err = cmp.Or(c.files.Recover(ctx, restored), c.pending.save(ctx))
	}
	return c.w.id.failed("writing to", err)
}

// checkpoint is what the writers have prepared for one checkpoint.
type checkpoint struct {
	roots   []string
	files   [][]byte
	written []file.Written
	// watermark is the least of those of the writers.
	watermark flow.Time
}

func decodeCheckpoint(prepared [][]byte) (all checkpoint, err error) {
	all.watermark = flow.MaxTime
	for _, data := range prepared {
		var one committable
		if err := unpack.Unmarshal(data, &one); err != nil {
			return all, rejected("the pre-commit data cannot be decoded: %v", err)
		}
		all.watermark = min(all.watermark, one.Watermark)
		if one.Writers != len(prepared) { // Some have missed an aborted checkpoint.
			all.watermark = flow.MinTime
		}
		if one.Files != nil {
			all.roots, all.files = append(all.roots, one.Root), append(all.files, one.Files)
		}
	}
	all.written, err = file.WrittenIn(all.files)
	return all, err
}

// Records implements operator.Auditor.
func (c *committer) Records(prepared [][]byte) (n int64, _ error) {
	all, err := decodeCheckpoint(prepared)
	for _, f := range all.written {
		n += f.Records
	}
	return n, err
}

// Commit implements operator.Committer.
func (c *committer) Commit(ctx context.Context, epoch flow.Epoch, prepared [][]byte) error {
	return c.w.id.failed("writing to", c.commit(ctx, epoch, prepared))
}

func (c *committer) commit(ctx context.Context, epoch flow.Epoch, prepared [][]byte) error {
	all, err := decodeCheckpoint(prepared)
	if err != nil || len(prepared) == 0 {
		return err
	} else if err := c.open(ctx); err != nil {
		return err
	}
	if len(all.files) > 0 {
		if err := c.reload(ctx, all.roots...); err != nil {
			return err
		} else if err := c.files.Commit(ctx, epoch, all.files); err != nil {
			return err
		}
	}
	for _, f := range all.written {
		name, _ := path.Split(f.Name)
		c.pending.add(strings.TrimSuffix(name, "/"), c.now())
	}
	var complete []string
	for name, since := range c.pending.since {
		if is, err := c.isComplete(name, time.UnixMicro(since), all.watermark); err != nil {
			return inPartition(name, err)
		} else if is {
			complete = append(complete, name)
		}
	}
	return c.commitPartitions(ctx, complete)
}

// reload fails if the files in the given directories, or in the committer's, are no longer read as they were written.
func (c *committer) reload(ctx context.Context, roots ...string) error {
	now, err := c.w.load(ctx, c.client)
	if err != nil {
		return err
	}
	was, is := c.to.storage, now.storage
	was.Columns, is.Columns = 0, 0 // Columns may be added.
	sameFields := now.storage.Format != "text" || slices.Equal(now.from[:min(len(now.from), len(c.to.from))], c.to.from)
	if was != is || !sameFields || !now.Created.Equal(c.to.Created) || slices.ContainsFunc(append(roots, c.to.root), func(r string) bool { return r != now.root }) {
		return flow.CodeTargetDiverged.Wrap(rejected("it was recreated, or given another location or format, while the job wrote to it"),
			flow.StartFresh.Remedy().Prefix("undo the change, or "))
	}
	c.to = now
	return nil
}

// watermarkPatience is how long a partition may wait for a first watermark before that is logged.
const watermarkPatience = time.Minute

// isComplete applies the trigger to a partition that has been pending since the given time.
func (c *committer) isComplete(name string, since time.Time, watermark flow.Time) (bool, error) {
	if name == "" {
		return true, nil
	} else if !c.w.byTime { // A bounded job commits its partitions when it ends.
		return !c.ctx.Bounded && c.now().Sub(since) >= c.w.delay, nil
	}
	if watermark == flow.MinTime && !c.ctx.Bounded && !c.warned && c.now().Sub(since) > watermarkPatience {
		c.warned = true
		c.ctx.Log.Warn("partitions are not committed, because the sink has no watermark; give the source table a WATERMARK clause, "+
			"and use its column in the query", "table", c.w.id.String(), "partition", name)
	}
	at, ok, err := c.w.extractor.timeOf(c.to.PartitionKeys, c.valuesOf(name))
	if err != nil || !ok { // No watermark completes the partition of NULL.
		return true, err
	}
	local := time.Date(at.Year(), at.Month(), at.Day(), at.Hour(), at.Minute(), at.Second(), at.Nanosecond(), c.w.zone)
	return watermark >= flow.TimeOf(endOf(local, c.w.delay)), nil
}

// endOf adds a delay to a time. The partition of a day on which the clocks are put back has 25 hours, and that of the
// repeated hour has two, so the result is the later of the elapsed time and the time on the clock.
func endOf(start time.Time, delay time.Duration) time.Time {
	elapsed := start.Add(delay)
	_, before := start.Zone()
	_, after := elapsed.Zone()
	return elapsed.Add(time.Duration(max(before-after, 0)) * time.Second)
}

// valuesOf returns the values of a pending partition, whose name has been checked.
func (c *committer) valuesOf(name string) []string {
	values, _ := metastore.PartitionValues(c.to.PartitionKeys, name)
	return values
}

// commitPartitions applies the commit policies to some pending partitions, and saves the list of the others.
func (c *committer) commitPartitions(ctx context.Context, names []string) error {
	compare := comparer(c.to.PartitionKeys) // A reader must not see a partition before an earlier one.
	slices.SortFunc(names, func(a, b string) int { return compare(&rank{values: c.valuesOf(a)}, &rank{values: c.valuesOf(b)}) })
	for _, name := range names {
		var err error
		if name == "" {
			err = c.dropTableStatistics(ctx)
		} else if c.w.register {
			err = c.register(ctx, name)
		}
		if err == nil && c.w.success != "" {
			err = c.store.Set(ctx, c.to.root+path.Join("/", name, c.w.success), nil)
		}
		if err != nil {
			return err
		}
		c.pending.remove(name)
	}
	return c.pending.save(ctx)
}

func (c *committer) register(ctx context.Context, name string) error {
	for added := false; ; added = true {
		var existing *metastore.Partition
		err := c.client.Partitions(ctx, c.to.Table, []string{name}, func(p *metastore.Partition) error {
			existing = p
			return nil
		})
		switch {
		case err != nil:
			return inPartition(name, err)
		case existing != nil:
			return c.refresh(ctx, name, existing)
		}
		err = c.client.AddPartition(ctx, c.to.NewPartition(c.valuesOf(name), strings.TrimRight(c.to.Location, "/")+"/"+name))
		if added || !errors.Is(err, metastore.ErrExists) {
			return inPartition(name, err)
		}
	}
}

// refresh commits a partition that the metastore already has.
func (c *committer) refresh(ctx context.Context, name string, p *metastore.Partition) error {
	if err := c.to.checkPartition(name, p); err != nil || !dropStatistics(p.Parameters) {
		return err
	}
	return inPartition(name, c.client.AlterPartition(ctx, p))
}

func (c *committer) dropTableStatistics(ctx context.Context) error {
	if !dropStatistics(maps.Clone(c.to.Parameters)) {
		return nil
	}
	t, err := c.w.id.load(ctx, c.client)
	if err != nil || !dropStatistics(t.Parameters) {
		return err
	}
	return c.client.AlterTable(ctx, t, "", "")
}

// dropStatistics removes the statistics that new files make wrong, and reports whether there were any. Hive would answer
// count(*) from them.
func dropStatistics(parameters map[string]string) bool {
	n := len(parameters)
	maps.DeleteFunc(parameters, func(name, _ string) bool {
		return slices.Contains([]string{"COLUMN_STATS_ACCURATE", "numRows", "rawDataSize", "numFiles", "totalSize"}, name) ||
			strings.HasPrefix(name, "spark.sql.statistics.")
	})
	return len(parameters) < n
}

// End implements operator.Ender. At the end of the input all partitions are complete.
func (c *committer) End(ctx context.Context, finished bool) error {
	err := c.open(ctx)
	if err == nil {
		err = c.files.End(ctx, finished)
	}
	if err == nil && finished {
		err = c.commitPartitions(ctx, slices.Collect(maps.Keys(c.pending.since)))
	} else if err == nil && len(c.pending.since) > 0 && c.ctx.Tell != nil {
		c.ctx.Tell(fmt.Sprintf("%s has partitions that are not complete, and that the job commits when it resumes: %s",
			&c.w.id, operator.Excerpt(strings.Join(slices.Sorted(maps.Keys(c.pending.since)), ", "), maxName)))
	}
	return c.w.id.failed("writing to", err)
}

// Clear implements operator.Clearer.
func (c *committer) Clear(ctx context.Context, again bool) error {
	if c.to == nil {
		return nil
	}
	return c.files.Clear(ctx, again)
}

// Close implements operator.Committer.
func (c *committer) Close() error {
	if c.to == nil {
		return c.client.Close()
	}
	return errors.Join(c.client.Close(), c.files.Close(), c.store.Close())
}
