package node

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/scheduler"
)

// What a job that begins anew looks through at most.
const (
	maxOthers  = 20
	othersTime = 5 * time.Second
)

// tellRenamed has l look, when a job begins anew, for another job in the same place that has kept what the plan's
// operators would go on from: that is what a job looks like that has got another name. Several jobs may run one program, so it is
// only told. wait waits until it is.
func (d *durable) tellRenamed(ctx context.Context, plan *graph.Plan, l *scheduler.Listener) (wait func()) {
	var looking sync.WaitGroup
	if d.job == nil || d.opt.State.Fresh || d.opt.State.Embedded || d.opt.State.From != "" {
		return looking.Wait
	}
	*l = l.And(scheduler.Listener{Restored: func(r scheduler.Restored) {
		if r.Epoch > 0 || r.Attempt > 1 {
			return
		}
		looking.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, othersTime)
			defer cancel()
			if other, err := d.sameElsewhere(ctx, plan.Graph); err != nil {
				d.opt.Log.Debug("looking for the job under another name", "err", err)
			} else if other != "" {
				d.opt.Log.Warn("the job starts with empty state, but another job has checkpoints of the same operators: to resume from them, use that job's name (--job)",
					slog.String("job", string(d.opt.Job)), slog.String("other", string(other)))
			}
		})
	}})
	return looking.Wait
}

// sameElsewhere finds a job whose newest checkpoint is of a program with the same operators, "" if there is none.
func (d *durable) sameElsewhere(ctx context.Context, g *graph.Graph) (flow.JobID, error) {
	st, err := store.Open(ctx, d.opt.State.Location)
	if err != nil {
		return "", err
	}
	defer st.Close()
	all, err := store.Jobs(ctx, st)
	if err != nil {
		return "", err
	}
	for _, id := range all[:min(len(all), maxOthers)] {
		if id == d.opt.Job {
			continue
		}
		m, err := store.OpenJob(st, id, store.JobOptions{Log: d.opt.Log}).Load(ctx, 0)
		if err != nil {
			continue // it has none, or none that can be read
		}
		if was, err := graph.Unmarshal(m.Graph); err == nil && g.KeepsAs(was) {
			return id, nil
		}
	}
	return "", ctx.Err()
}
