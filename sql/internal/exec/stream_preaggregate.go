package exec

import (
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/internal/eval"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/physical"
	"github.com/weirflow/weir/sql/internal/rowenc"
	"github.com/weirflow/weir/table"
)

// running says how a group of an endless input is made.
type running struct {
	*logical.Aggregate
	// closings are the keys by which a group is complete. It is sent then, once. Without any a group is sent each time that it changes, and taken back before.
	closings []logical.WatermarkKey
	// changes says that rows may be taken back. The last aggregate counts those of the group then, which is nobody's column.
	changes bool
	// kept tells the aggregates whose values are all kept, as they can't be computed back.
	kept []bool
}

func runningOf(n *logical.Aggregate, op *physical.Operator) *running {
	r := &running{Aggregate: n, closings: op.WatermarkKeys, changes: op.Inputs[0].From.Retracting()}
	if r.changes {
		own := *n
		own.Aggregates = append(slices.Clone(n.Aggregates), &logical.AggregateCall{Name: "count", DataType: table.Int64.Of()})
		r.Aggregate = &own
	}
	for _, a := range r.Aggregates {
		r.kept = append(r.kept, a.Distinct || r.changes && !reversible(a))
	}
	return r
}

// reversible reports whether a value can be taken off an aggregate.
func reversible(a *logical.AggregateCall) bool {
	return eval.OwnKernel[a.Name] == nil && (a.Name == "count" || a.Name == "sum" || a.Name == "avg")
}

// runningCombiner is a combiner that lets go of its groups when there is nothing else to do. Else those that are sent once wait until one of them is
// complete, and others for a short time.
type runningCombiner struct {
	packing
	of *running
	// Of the first so many groups, first is when the first one is complete.
	looked int
	first  flow.Time
	due    flow.Time // by the clock: when groups are sent that change; MaxTime where there is none
}

// linger is how many microseconds changes of a group are combined for at most.
const linger = 100_000

func newRunningCombiner(r *running) (*runningCombiner, error) {
	c, err := newCombiner(r.Aggregate)
	return &runningCombiner{packing: packing{combiner: c}, of: r, first: flow.MaxTime, due: flow.MaxTime}, err
}

func (c *runningCombiner) Inlet(flow.Port) any { return c }

func (c *runningCombiner) Receive(b *flow.Batch[table.Chunk]) error {
	add := c.combiner.add
	if c.of.changes {
		add = c.change
	}
	for i := range b.Values {
		err := add(&b.Values[i])
		if err == nil && c.combiner.full() {
			err = c.Idle()
		}
		if err != nil {
			return err
		}
	}
	if len(c.of.closings) == 0 && c.due == flow.MaxTime && c.Holding() {
		c.due = c.Task.Now() + linger
		c.Task.WakeAt(c, c.due)
	}
	return nil
}

// change adds rows of which some are taken back.
func (c *runningCombiner) change(chunk *table.Chunk) error {
	rows, ids, err := c.combiner.find(chunk)
	if err != nil {
		return err
	}
	for j, a := range c.combiner.aggregates {
		v, rows, ids, err := c.combiner.argument(j, chunk, rows, ids)
		if err != nil {
			return err
		}
		for i, row := range rows {
			row := int(row)
			if v != nil && v.Null(row) {
				continue
			}
			if err := c.changeOne(&c.combiner.groups[ids[i]].Parts[j], j, a, v, row, chunk.Back(row)); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *runningCombiner) changeOne(p *eval.Partial, j int, a *eval.AggregateFunction, v *table.Vector, row int, gone bool) error {
	if c.of.kept[j] {
		b := []byte{0}
		if gone {
			b[0] = 1
		}
		p.Values = append(p.Values, string(rowenc.AppendValue(b, a.ArgType, v, row)))
		c.combiner.values++
		return nil
	}
	return a.Change(p, v, row, gone)
}

// Holding reports whether there are groups that were not sent.
func (c *runningCombiner) Holding() bool { return len(c.combiner.groups) > 0 }

// Idle sends them.
func (c *runningCombiner) Idle() error {
	if !c.Holding() {
		return nil
	}
	c.looked, c.first = 0, flow.MaxTime
	return c.flush()
}

func (c *runningCombiner) Barrier(flow.Barrier) ([]byte, error) { return nil, c.Idle() }
func (c *runningCombiner) EndInput(flow.Port) error             { return c.Idle() }

// ProcessingTime sends them when they have waited long enough.
func (c *runningCombiner) ProcessingTime(now flow.Time) error {
	if now < c.due {
		return nil
	}
	c.due = flow.MaxTime
	return c.Idle()
}

// Watermark sends them before it, if it completes one.
func (c *runningCombiner) Watermark(t flow.Time) (flow.Time, error) {
	for groups := c.combiner.groups; len(c.of.closings) > 0 && c.looked < len(groups); c.looked++ {
		c.first = min(c.first, closed(groups[c.looked].Key, c.combiner.types, c.of.closings))
	}
	if t < c.first {
		return t, nil
	}
	return t, c.Idle()
}
