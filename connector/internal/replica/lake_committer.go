package replica

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"

	"golang.org/x/sync/errgroup"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/evolve"
	"github.com/weirflow/weir/connector/internal/claim"
	"github.com/weirflow/weir/connector/internal/txsink"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/engine/afterrestore"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// lakeCommitter applies each checkpoint to the tables of a [Lake], in one commit for each table.
//
// Each table has a commit marker of its own. The first commit of a reload ignores the marker, which may be that of an earlier life of
// the job: it replaces all rows, so it may be repeated.
type lakeCommitter struct {
	*converter
	target  *lakeTarget
	context *operator.CommitterContext
	sinks   map[Name]*lakeSink
	sinkStates
	// records has those of the tables that have been blocked during this attempt.
	records map[string]claim.Mark
	// opened has the tables to which this attempt may have committed. The others have at most the restored checkpoint.
	opened   map[Name]bool
	restored flow.Epoch
	// recovered is false while the commit of the restored checkpoint is repeated.
	recovered bool
}

var _ interface {
	operator.Recoverer
	operator.AtomicCommitter
	operator.Totaler
	operator.Auditor
} = (*lakeCommitter)(nil)

// lakeSink is the sink of one table, with one definition. One of appends and changes is set.
type lakeSink struct {
	appends   operator.Sink[connector.Row]
	changes   operator.Sink[flow.Change[connector.Row]]
	committer operator.Committer
}

func (s *lakeSink) close() error {
	if s == nil || s.committer == nil {
		return nil
	}
	return s.committer.Close()
}

func newLakeCommitter(j *Job, job *operator.CommitterContext, t *lakeTarget) *lakeCommitter {
	return &lakeCommitter{converter: newConverter(j, job.Log), target: t, context: job, sinks: map[Name]*lakeSink{},
		opened: map[Name]bool{}, sinkStates: sinkStates{}, records: map[string]claim.Mark{}}
}

func (*lakeCommitter) Records(data [][]byte) (int64, error) { return txsink.Records(data) }

// checkNotAhead reads the markers of all tables after the restore of a backup.
func (c *lakeCommitter) checkNotAhead(ctx context.Context, restored flow.Epoch) error {
	if !afterrestore.Pending(ctx) {
		return nil
	}
	for name, state := range c.sinkStates {
		if len(state) == 1 { // It stands for a spool.
			continue
		}
		d := c.target.define(&Table{Target: Name{Table: name}, Columns: []Column{{Name: "unused", Type: table.Type{Kind: table.Int64}}}})
		existing, err := c.target.Inspect(ctx, d, claim.Origin{Job: string(c.context.Job), Operator: string(c.context.Operator)})
		if err != nil {
			return err
		} else if existing != nil && existing.Marker > restored {
			return diverged("table %s of the target has checkpoint %d of the job, and is ahead of the backup that was restored, which has "+
				"checkpoint %d", name, existing.Marker, restored)
		}
	}
	return nil
}

// Recover usually does not touch the tables. Each is checked when it first changes.
func (c *lakeCommitter) Recover(ctx context.Context, restored flow.Epoch) error {
	c.restored = restored
	c.recovered = true
	return c.checkNotAhead(ctx, restored)
}

func (c *lakeCommitter) Close() (err error) {
	for _, s := range c.sinks {
		err = errors.Join(err, s.close())
	}
	clear(c.sinks)
	return err
}

func (c *lakeCommitter) Commit(ctx context.Context, epoch flow.Epoch, data [][]byte) error {
	return c.CommitAll(ctx, []operator.Committable{{Epoch: epoch, Prepared: data}})
}

func (c *lakeCommitter) CommitAll(ctx context.Context, all []operator.Committable) error {
	var parts []*prepared
	for _, checkpoint := range all {
		for _, data := range checkpoint.Prepared {
			p, err := decodePrepared(data)
			if err != nil {
				return err
			}
			parts = append(parts, p)
		}
	}
	epoch := all[len(all)-1].Epoch
	if err := c.checkNotAhead(ctx, epoch); err != nil {
		return err
	}
	err := c.commit(afterrestore.With(ctx, nil), epoch, parts) // The sinks of the tables may start from any checkpoint.
	if err != nil {
		_ = c.Close() // The commit's error matters more.
	}
	return err
}

// lakePlan applies a change to a table of a [Lake].
type lakePlan struct {
	*change
	*lakeCommitter
	epoch flow.Epoch
	state string // of its record
	// sink is nil if the table has the checkpoint, or only its spool changes. replaces indicates that its commit
	// must remove the earlier rows.
	sink     *lakeSink
	replaces bool
	prepared []byte
	spool    *spool
	// rekeys indicates that the table has no key until its rows have been replaced.
	rekeys bool
}

// lakeParallelism is the number of tables that are opened or committed at a time. Only one is written at a time, which bounds the memory.
const lakeParallelism = 4

func (c *lakeCommitter) commit(ctx context.Context, epoch flow.Epoch, parts []*prepared) error {
	set, err := c.job.newChangeSet(parts)
	if err != nil || len(set.changes) == 0 {
		return err
	}
	defer set.close()
	records, err := c.job.lakeRecords(ctx)
	if err != nil {
		return fmt.Errorf("looking for blocked tables: %w", err)
	}
	maps.Copy(records, c.records)
	plans := make([]*lakePlan, len(set.changes))
	for i, change := range set.changes {
		plans[i] = &lakePlan{change: change, lakeCommitter: c, epoch: epoch, sink: c.sinks[change.after.Target]}
		plans[i].state = change.follow(records[change.after.Target.String()].Run)
	}
	each := func(parallelism int, do func(*lakePlan) error) error {
		group, failed := errgroup.WithContext(ctx)
		group.SetLimit(parallelism)
		for _, p := range plans {
			group.Go(func() error {
				if failed.Err() != nil || p.state == stateRejected {
					return ctx.Err()
				}
				return p.isolate(ctx, do(p))
			})
		}
		return group.Wait()
	}
	err = each(lakeParallelism, func(p *lakePlan) error { return p.open(ctx) })
	for _, p := range plans {
		c.sinks[p.after.Target] = p.sink
		if p.sink != nil || p.spool != nil && err == nil {
			c.opened[p.after.Target] = true
		}
	}
	if err != nil {
		return err
	}
	if err := set.load(ctx, c.context.Staging, parts); err != nil {
		return err
	}
	if err := each(1, func(p *lakePlan) error { return p.write(ctx, set) }); err != nil {
		return err
	}
	err = each(lakeParallelism, func(p *lakePlan) error { return p.publish(ctx) })
	for i := 0; i < len(plans) && err == nil; i++ {
		err = plans[i].record()
	}
	if err != nil {
		return err
	}
	if err := c.storeRecords(ctx); err != nil {
		return fmt.Errorf("recording the blocked tables, whose causes the job has logged: %w", err)
	}
	return nil
}

// publish commits the files of the table.
func (p *lakePlan) publish(ctx context.Context) (err error) {
	switch {
	case p.prepared != nil:
		err = p.sink.committer.Commit(ctx, p.epoch, [][]byte{p.prepared})
	case p.sink != nil && p.replaces:
		err = p.target.Alter(ctx, p.target.define(p.after), []evolve.Change{{Kind: evolve.Truncate}})
	}
	if err == nil && p.rekeys {
		err = p.target.SetKey(ctx, p.target.define(p.after), p.after.Names(p.after.Key))
	}
	if err == nil && p.spool != nil && p.ends() {
		err = p.closeSpool(ctx)
	}
	return err
}

// record updates the committer's states after a commit.
func (p *lakePlan) record() (err error) {
	name := p.after.Target.String()
	if p.state == stateReloading && p.ends() {
		p.records[name] = claim.Mark{}
	} else if p.state != "" {
		p.records[name] = blockMark(p.id, p.after, p.state)
	}
	if p.state == stateRejected {
		delete(p.sinks, p.after.Target)
		_ = p.sink.close() // The table's error has been logged.
		return nil
	}
	p.set(spoolKey(p.after), nil)
	if p.spool != nil && !p.ends() {
		p.set(spoolKey(p.after), []byte{1})
	}
	if p.spool != nil || p.replaces {
		p.set(name, nil)
	}
	if p.sink == nil {
		return nil
	}
	if p.prepared != nil || !p.replaces {
		var state []byte
		state, err = p.sink.committer.(operator.Totaler).Total()
		p.set(name, state)
	}
	if p.replaces && p.sink.appends != nil { // Its next commit would replace the rows too.
		delete(p.sinks, p.after.Target)
		err = errors.Join(err, p.sink.close())
	}
	return err
}

// open creates or alters the table, and opens its sink.
func (p *lakePlan) open(ctx context.Context) error {
	t := p.after
	p.replaces = p.begins() || p.truncate
	if p.sink != nil && !p.begins() && p.before.sameColumns(t) && (!p.truncate || len(t.Key) > 0) {
		return nil
	}
	err := p.sink.close()
	p.sink = nil
	if err != nil {
		return err
	}
	d := p.target.define(t)
	existing, err := p.target.Inspect(ctx, d, claim.Origin{Job: string(p.context.Job), Operator: string(p.context.Operator)})
	switch {
	case err != nil:
	case existing == nil && p.begins():
		p.replaces = len(t.Key) > 0
		err = p.target.Create(ctx, p.target.defineNew(t, p.job.partitionRule(t.Source).fields))
	case existing == nil:
		err = missing(t.Target)
	case p.before == nil && existing.HasRows && !existing.Marked && !p.job.Overwrite:
		err = rejection{p.job.foreign(t)}
	default:
		p.warnOfPartitions(existing)
	}
	if err == nil && p.loads() && (existing != nil || !p.ends()) {
		err = p.findSpool(ctx, existing != nil && existing.HasRows)
	}
	var steps []evolve.Change
	switch opened := p.opened[t.Target]; {
	case err != nil:
		return err
	case existing == nil:
	case p.spool != nil && (!p.ends() || p.spool.Published):
		return nil
	case p.spool != nil || p.begins():
		p.replaces = true
		steps = alignment(existing.Columns, t, p.job.SchemaChanges == Lenient)
		p.rekeys = p.target.SetKey != nil && (steps != nil || !sameNames(existing.Key, t.Names(t.Key)))
	case existing.Marker >= p.epoch && (!p.recovered || opened):
		return nil
	case existing.Marker > p.restored && p.recovered && !opened:
		return p.ahead(existing.Marker)
	default:
		steps = p.target.steps(p.before, t)
	}
	if p.rekeys {
		err = p.target.SetKey(ctx, d, nil)
	}
	if err == nil && steps != nil {
		err = p.target.Alter(ctx, d, steps)
	}
	if err != nil {
		return err
	}
	return p.openSink(ctx, d)
}

func (p *lakePlan) ahead(has flow.Epoch) error {
	return flow.CodeTargetDiverged.Wrap(reject("table %s of the target has checkpoint %d of the job, which resumes from the earlier "+
		"checkpoint %d", p.after.Target, has, p.restored),
		flow.StartFresh.Remedy().Suffix(" to load all tables again"))
}

// openSink opens the sink. A commit that removes all rows discards the state of the sink, which describes those rows.
func (p *lakePlan) openSink(ctx context.Context, d *connector.Definition) (err error) {
	// A commit that is repeated writes its files again, and must not reuse the names of the earlier ones.
	prefix := fmt.Sprintf("%016x", rand.Uint64())
	job := &operator.CommitterContext{Job: p.context.Job, Attempt: p.context.Attempt, Operator: p.context.Operator, Name: p.context.Name, Log: p.log}
	s := &lakeSink{}
	p.sink = s
	if len(p.after.Key) == 0 {
		job.Replace = p.replaces
		if s.appends, err = p.target.Append(d, prefix); err == nil {
			s.committer, err = s.appends.Committer(job)
		}
	} else if s.changes, err = p.target.Changes(d, prefix); err == nil {
		s.committer, err = s.changes.Committer(job)
	}
	if err != nil {
		return err
	}
	restored, state := p.epoch-1, p.sinkStates[p.after.Target.String()]
	if p.begins() || p.replaces {
		restored = 0
		state = nil
	}
	if err := s.committer.(operator.Totaler).Resume(state); err != nil {
		return err
	}
	return s.committer.(operator.Recoverer).Recover(ctx, restored)
}

// write writes the files of the table.
func (p *lakePlan) write(ctx context.Context, set *changeSet) (err error) {
	if p.spool != nil && !p.ends() {
		return p.extendSpool(ctx, set)
	}
	if p.sink == nil || len(p.runs)+len(p.removals) == 0 && !p.replaces {
		return nil
	}
	task := &operator.WriterContext{Context: ctx, Job: p.context.Job, Attempt: p.context.Attempt, Operator: p.context.Operator,
		Name: p.context.Name, Parallelism: 1, Log: p.log, Restored: p.epoch - 1, Complete: p.replaces,
		Now: wallClock, WakeAt: func(flow.Time) {}}
	if p.sink.appends != nil {
		p.prepared, err = writeFiles(p, set, task, p.sink.appends, func(_ Op, row connector.Row) connector.Row { return row })
		return err
	}
	p.prepared, err = writeFiles(p, set, task, p.sink.changes, func(op Op, row connector.Row) flow.Change[connector.Row] {
		if op == Delete {
			return flow.Change[connector.Row]{Kind: flow.Deleted, Row: row}
		}
		return flow.Change[connector.Row]{Kind: flow.Inserted, Row: row}
	})
	return err
}

func writeFiles[T any](p *lakePlan, set *changeSet, task *operator.WriterContext, sink operator.Sink[T], record func(Op, connector.Row) T) (
	_ []byte, err error,
) {
	w, err := sink.Writer(task)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, w.Close()) }()
	t, columns := p.after, p.after.Schema().Columns
	var batch flow.Batch[T]
	write := func(b *Batch) error {
		chunk, err := p.chunk(t, b.Rows)
		if err != nil {
			return rejection{err}
		}
		batch.Values = batch.Values[:0]
		for i := range chunk.Rows {
			batch.Values = append(batch.Values, record(b.Op, connector.RowOf(columns, chunk, i)))
		}
		return w.Write(&batch)
	}
	if t.softDeletes() {
		err = p.mergeSoftly(task.Context, set, write)
	} else {
		err = p.eachBatch(task.Context, set, write)
	}
	if err != nil {
		return nil, err
	}
	return w.Prepare(flow.Barrier{Epoch: p.epoch})
}

// needs reports whether a run matters. One that precedes a reload may have the last values of a row that is to be marked.
func (p *lakePlan) needs(r *loadedRun) bool {
	return r.table.Load == p.after.Load || p.after.softDeletes() && r.table.softDeletes() && r.table.sameKey(p.after)
}

// eachBatch passes the rows of the spool and of the checkpoint to write.
func (p *lakePlan) eachBatch(ctx context.Context, set *changeSet, write func(*Batch) error) error {
	for i := 0; i < len(p.removals) && !p.replaces; i++ {
		if err := p.deleteStored(ctx, p.removals[i], write); err != nil {
			return err
		}
	}
	if err := p.readSpool(ctx, set, without(p.removals, p.after, write)); err != nil {
		return err
	}
	return set.each(p.change, p.needs, write)
}
