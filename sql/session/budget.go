package session

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/sql/session/host"
	"github.com/weirflow/weir/table"
)

// openAccount returns a context with an account in the process's memory pool, unless ctx has one already. The session's
// memory tables count against it. The caller must call end when the statement has finished.
func (n *Session) openAccount(ctx context.Context) (_ context.Context, end func()) {
	if mempool.From(ctx) != nil {
		return ctx, func() {}
	}
	var limit, tables int64
	if n.Memory > 0 {
		limit = n.runner().StateMemory(n.Memory)
	}
	for _, t := range n.catalog.MemoryTables() {
		tables += t.bytes
	}
	account := mempool.Process().Open(limit)
	if r := account.Reserve("the memory tables", ""); r.Resize(tables) != nil {
		r.Set(tables) // They exist already, and must stay readable.
	}
	return mempool.With(ctx, account), account.Close
}

// The largest estimated size of a join input that is broadcast. The tasks of one process share a hash table, whereas on a
// cluster every executor receives and builds its own.
const (
	localBroadcastBytes   = 2 << 30
	clusterBroadcastBytes = 128 << 20
)

// broadcastLimit returns the session's optimize.Options.BroadcastBytes. It does not depend on the machine, so that plans
// do not either. A hash table that turns out not to fit is spilled.
func (n *Session) broadcastLimit() int64 {
	limit := int64(localBroadcastBytes)
	if n.Distributed {
		limit = clusterBroadcastBytes
	}
	if n.Memory > 0 {
		limit = min(limit, n.Memory/4+1)
	}
	return limit
}

// stateExpansion is the assumed ratio of the size of keyed state to the size of the files that it is computed from.
const stateExpansion = 4

// run runs the job of a plan in this process, within the session's share of the memory pool. build returns the job's
// graph, and may be called twice.
//
// The plan does not depend on the memory, but the state backend of a job without checkpoints does. State in memory is up
// to a third faster, so it is chosen if the input is small. The state may still outgrow the memory, because input can be
// generated or compressed. If no sink has received a row by then, the job is repeated with its state on disk.
func (n *Session) run(ctx context.Context, p *physical.Plan, o host.Options, build func() (*graph.Plan, error)) error {
	ctx, end := n.openAccount(ctx)
	defer end()
	o = n.sayJobLog(o)
	o.State.Memory, o.Registry = mempool.From(ctx).Share(), cmp.Or(o.Registry, &obs.Registry{})
	defer n.reportDroppedRows(p, o.Registry, droppedReportInterval)()
	if o.State.Location == "" {
		o.State.Backend = host.Memory
		if p.Unbounded() || inputBytes(p) > o.State.Memory/stateExpansion || n.testing.disk {
			o.State.Backend = host.LSM
		}
	}
	for {
		job, err := build()
		if err != nil {
			return err
		}
		finish := n.reportProgress(p, o.Registry)
		err = n.runner().Run(ctx, job, o)
		finish()
		if !errors.Is(err, mempool.ErrExhausted) || o.State.Backend != host.Memory || !usesState(job.Graph) || hasWritten(o.Registry) {
			return statementError(err)
		}
		o.State.Backend = host.LSM
		o.Job = o.Job + "-on-disk"
		*o.Registry = obs.Registry{}
	}
}

// statementError removes the description of the failed task from an error that concerns the whole statement.
func statementError(err error) error {
	if exhausted, ok := errors.AsType[*mempool.ExhaustedError](err); ok {
		return exhausted
	}
	if f, ok := errors.AsType[*flow.Failure](err); ok && f.Cause != nil && errors.Is(f.Cause, operator.ErrBadRecord) {
		return f.Cause // It has the position of the record.
	}
	return causeInStatement(err)
}

func inputBytes(p *physical.Plan) (bytes int64) {
	for _, scan := range p.Scans() {
		bytes += logical.ProviderOf(scan.Table).Statistics().Bytes
	}
	return bytes
}

func usesState(g *graph.Graph) bool {
	return slices.ContainsFunc(g.Operators, func(o *graph.Operator) bool { return len(o.States) > 0 })
}

func hasWritten(r *obs.Registry) bool {
	return slices.ContainsFunc(r.Operators(), func(o *obs.Operator) bool { return o.Kind == graph.KindSink && o.RecordsIn.Load() > 0 })
}

// reservingOutput reserves memory for an output that retains the rows which have not been retracted.
type reservingOutput struct {
	Output
	memory *mempool.Reservation
	bytes  int64
	// perRow is the memory that the output needs for a row, besides its values.
	perRow int64
}

func (o *reservingOutput) Rows(c *table.Chunk) error {
	width := o.perRow
	for i := range c.Columns {
		v := &c.Columns[i]
		bytes := len(v.Bools) + 8*(len(v.Integers)+len(v.Floats)) + 16*(len(v.Texts)+len(v.Intervals)) + 24*len(v.Numbers)
		width += int64(bytes / max(c.Rows, 1))
	}
	for row := range c.Rows {
		size := width
		for i := range c.Columns {
			if v := &c.Columns[i]; v.Texts != nil && !v.Null(row) {
				size += int64(len(v.Texts[row]))
			}
		}
		if c.Back(row) {
			size = -size
		}
		o.bytes += size
	}
	if err := o.memory.Resize(max(o.bytes, 0)); err != nil {
		return err
	}
	return o.Output.Rows(c)
}
