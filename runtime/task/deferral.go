package task

import (
	"slices"
	"time"

	"github.com/weirflow/weir/flow"
)

// deferral holds the barriers and the stop request that a source task cannot execute yet, because its source is inside
// a transaction or restored in-flight records are still being replayed.
//
// The task keeps reading and sending records in the meantime, so a transaction of any size needs no memory here. The
// alternative, to buffer a transaction until its commit, would.
//
// Split assignments that arrive after a deferred barrier wait too. The scheduler has checkpointed those splits as
// unassigned, so they must not also be in the task's snapshot.
type deferral struct {
	inTransaction bool // as of the source's last read
	commands      []deferredCommand
	// The machine's time when the deferral began, and when it was last reported and logged.
	since, reported, logged flow.Time
}

// deferredCommand is a command that waits for a transaction boundary.
type deferredCommand struct {
	epoch flow.Epoch // 0 unless it is a barrier
	run   func() error
}

const (
	// deferralReportInterval is the minimum time between two progress reports to the scheduler.
	deferralReportInterval = 100 * time.Millisecond
	// deferralLogInterval is the time between two log messages about a long transaction.
	deferralLogInterval = 30 * time.Second
)

// pending reports whether any command is waiting.
func (d *deferral) pending() bool { return len(d.commands) > 0 }

// drop discards the barrier of an aborted checkpoint.
func (d *deferral) drop(e flow.Epoch) {
	d.commands = slices.DeleteFunc(d.commands, func(c deferredCommand) bool { return e != 0 && c.epoch == e })
}

// atBoundary runs a command at the source's next transaction boundary, which is immediately for most sources.
func (t *Task) atBoundary(e flow.Epoch, run func() error) {
	t.command(func() error {
		d := &t.deferral
		if !t.mustDefer() {
			return run()
		}
		if !d.pending() {
			now := t.cfg.Now()
			d.since, d.reported, d.logged = now, now, now
		}
		d.commands = append(d.commands, deferredCommand{e, run})
		t.pull.waiting = false // The source must resume splits that watermark alignment has paused.
		return nil
	})
}

// afterBarriers runs a command after the barriers that were injected before it.
func (t *Task) afterBarriers(run func() error) {
	t.command(func() error {
		if !t.deferral.pending() {
			return run()
		}
		t.deferral.commands = append(t.deferral.commands, deferredCommand{run: run})
		return nil
	})
}

func (t *Task) mustDefer() bool { return t.deferral.inTransaction || len(t.replays) > 0 }

// runDeferred runs the deferred commands in order, if the source has reached a boundary.
func (t *Task) runDeferred() error {
	if t.mustDefer() {
		return nil
	}
	commands := t.deferral.commands
	t.deferral.commands = nil
	for _, c := range commands {
		if err := c.run(); err != nil {
			return err
		}
	}
	return nil
}

// reportDeferral is called when the source has read more of the transaction that commands are waiting for. It extends
// the timeout of their checkpoints. A source that is stuck reports nothing, so its checkpoint still times out.
func (t *Task) reportDeferral() {
	d, now := &t.deferral, t.cfg.Now()
	if now < d.reported.Add(deferralReportInterval) {
		return
	}
	d.reported = now
	for _, c := range d.commands {
		if c.epoch != 0 {
			t.cfg.Listener.Defer(c.epoch)
		}
	}
	if now >= d.logged.Add(deferralLogInterval) {
		d.logged = now
		t.nodes[0].ctx.Log.Warn("the source is reading a long transaction; checkpoints and stop requests wait for its end",
			"waited", (time.Duration(now-d.since) * time.Microsecond).Round(time.Second))
	}
}
