package connector

import (
	"context"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/operator"
)

// verdicts are what a target has said of the rows of a batch.
type verdicts struct{ refused, again []verdict }

// writeFunc writes a batch.
type writeFunc func(ctx context.Context, rows *flow.Rows, id string) (verdicts, error)

// target is a [Target] of any rows.
type target struct {
	write writeFunc
	close func() error // may be nil
}

func (t *target) hangUp() error {
	if t.close == nil {
		return nil
	}
	return t.close()
}

// delivery writes rows in batches, several at a time. Each lane writes its batches one after the other, and a key has
// one lane.
type delivery struct {
	limits
	form    *rowForm
	write   writeFunc
	name    func(lane, batch int) string // makes the batches' ids; nil for none
	log     *slog.Logger
	retries interface{ Add(int64) int64 }
	ctx     context.Context
	cancel  context.CancelFunc
	lanes   []*lane
	turn    int
	pending sync.WaitGroup // batches that are not written
	work    sync.WaitGroup
	mu      struct {
		sync.Mutex
		refused []operator.BadRecord // that nobody was told of
		err     error                // the first one
	}
}

type lane struct {
	filling *batch
	batches int
	next    chan *batch
}

func newDelivery(ctx context.Context, l limits, form *rowForm, write writeFunc) *delivery {
	d := &delivery{limits: l, form: form, write: write}
	d.ctx, d.cancel = context.WithCancel(ctx)
	for range l.parallel {
		at := &lane{filling: &batch{}, next: make(chan *batch, 1)}
		d.lanes = append(d.lanes, at)
		d.work.Go(func() { d.run(at) })
	}
	return d
}

// add hands over copies of rows. It waits where the target is slower.
func (d *delivery) add(rows *flow.Rows) error {
	for i := range rows.Values.Len {
		at, key := d.lanes[d.turn], d.form.keyOf(rows, i)
		if d.form.key != nil {
			at = d.lanes[xxh3.HashString(key)%uint64(len(d.lanes))]
		}
		at.filling.add(d.form, rows, i, key)
		if at.filling.full(&d.limits) {
			d.send(at)
			d.turn = (d.turn + 1) % len(d.lanes)
		}
	}
	return d.failure()
}

// send has a lane write what it has.
func (d *delivery) send(at *lane) {
	if at.filling.Values.Len == 0 {
		return
	}
	if d.name != nil {
		at.filling.id = d.name(slices.Index(d.lanes, at), at.batches)
	}
	d.pending.Add(1)
	select {
	case at.next <- at.filling:
	case <-d.ctx.Done():
		d.pending.Done()
	}
	at.filling = &batch{}
	at.batches++
}

// push has those lanes write what they have that are free, and reports whether all were.
func (d *delivery) push() bool {
	all := true
	for _, at := range d.lanes {
		if len(at.next) == 0 {
			d.send(at)
		}
		all = all && at.filling.Values.Len == 0
	}
	return all
}

// flush returns when the target has all rows, or refuses them.
func (d *delivery) flush() error {
	for _, at := range d.lanes {
		d.send(at)
	}
	d.pending.Wait()
	return d.failure()
}

func (d *delivery) failure() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mu.err == nil && d.ctx.Err() != nil {
		return context.Cause(d.ctx)
	}
	return d.mu.err
}

// refused takes the records that the target has refused since the last call.
func (d *delivery) refused() []operator.BadRecord {
	d.mu.Lock()
	defer d.mu.Unlock()
	all := d.mu.refused
	d.mu.refused = nil
	return all
}

func (d *delivery) run(at *lane) {
	for b := range at.next {
		if d.failure() == nil { // else nothing is written any more
			if err := d.deliver(b); err != nil {
				d.mu.Lock()
				if d.mu.err == nil {
					d.mu.err = fmt.Errorf("%s: writing %d rows: %w", d.kind, b.Values.Len, external(err))
				}
				d.mu.Unlock()
			}
		}
		d.pending.Done()
	}
}

// deliver writes a batch, and again what was not taken, until all of it is.
func (d *delivery) deliver(b *batch) error {
	for t := (trouble{}); ; {
		said, err := call(d.ctx, "Write", d.timeout, func(ctx context.Context) (verdicts, error) { return d.write(ctx, &b.Rows, b.id) })
		if err == nil {
			d.note(b, said.refused)
			if len(said.again) == 0 {
				if t.tries > 1 {
					d.log.Info(d.kind+": writes have recovered", "failed_for", time.Since(t.since).Round(time.Millisecond))
				}
				return nil
			}
			err = fmt.Errorf("%d of %d rows were not accepted: %w", len(said.again), b.Values.Len, said.again[0].err)
			if len(said.again) < b.Values.Len {
				t.since = time.Now() // it goes on, if slowly
			}
			b = b.only(d.form, said.again)
		}
		if d.ctx.Err() != nil {
			return context.Cause(d.ctx)
		}
		pause, more := t.pause(err, d.patience)
		if !more {
			if t.tries > 1 {
				err = fmt.Errorf("still failing after %v: %w", time.Since(t.since).Round(time.Second), err)
			}
			return err
		}
		d.retries.Add(1)
		if t.tries == 1 {
			d.log.Warn(d.kind+": write failed, retrying", "err", err, "fails_after", d.patience)
		}
		if retry.Sleep(d.ctx, pause) != nil {
			return context.Cause(d.ctx)
		}
	}
}

// note keeps the rows that the target will never take, for whoever owns the delivery.
func (d *delivery) note(b *batch, refused []verdict) {
	if len(refused) == 0 {
		return
	}
	bad := make([]operator.BadRecord, len(refused))
	for i, v := range refused {
		bad[i] = badRow(d.form, d.kind, &b.Rows, v)
	}
	d.mu.Lock()
	d.mu.refused = append(d.mu.refused, bad...)
	d.mu.Unlock()
}

func badRow(f *rowForm, kind string, rows *flow.Rows, v verdict) operator.BadRecord {
	row := reflect.NewAt(f.row, f.layout.At(rows.Values.Data, v.row)).Elem()
	raw := fmt.Appendf(nil, "%+v", row.Interface())
	return operator.BadRecord{Where: "a row for " + kind, Raw: raw[:min(len(raw), operator.MaxBadRaw)], Reason: v.err.Error(), Time: rows.Time(v.row)}
}

// close ends all calls.
func (d *delivery) close(log *slog.Logger) {
	d.cancel()
	for _, at := range d.lanes {
		close(at.next)
	}
	await(&d.work, log, d.kind)
}

// direct is the task's side of a sink that writes rows as they come.
type direct struct {
	*delivery
	task   *operator.WriterContext
	target target
}

func newDirect(l limits, ctx *operator.WriterContext, form *rowForm, t target) *direct {
	d := newDelivery(ctx.Context, l, form, t.write)
	d.log = ctx.Log
	d.retries = &ctx.Metrics.Retries
	return &direct{d, ctx, t}
}

func (w *direct) write(rows *flow.Rows) error { return w.tell(w.add(rows)) }

// tell hands refused rows to the engine, whose functions are for the task's goroutine.
func (w *direct) tell(err error) error {
	if err != nil {
		return err
	}
	for _, bad := range w.refused() {
		if err := w.task.Bad(bad); err != nil {
			return err
		}
	}
	return nil
}

// Flush writes all that there is; see operator.Flusher.
func (w *direct) Flush() error { return w.tell(w.flush()) }

// soon is when rows are looked at again that had to wait for a call. Meanwhile they become more.
const soon = 5 * time.Millisecond

// Idle sends what there is.
func (w *direct) Idle() error {
	if !w.push() {
		w.task.WakeAt(w.task.Now().Add(soon))
	}
	return w.tell(w.failure())
}

// Prepare waits until the target has all rows of the epoch.
func (w *direct) Prepare(flow.Barrier) ([]byte, error) { return nil, w.Flush() }

func (w *direct) Tick(flow.Time) error { return w.Idle() }

func (w *direct) Close() error {
	w.close(w.task.Log)
	return w.target.hangUp()
}
