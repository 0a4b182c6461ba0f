package scheduler

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/scheduler/job"
)

// failOnTimeout fails the attempt when a checkpoint has timed out, so that a job with a blocked task is restarted.
//
// Two kinds of job get the coordinator's tolerance for aborted checkpoints instead. A job without storage would lose
// all its work. A job whose input has ended may legitimately spend a long time emitting its final results.
func (s *Scheduler) failOnTimeout(act checkpoint.Abort) {
	if act.Missing == nil || act.Barrier.Kind != flow.BarrierCheckpoint || s.opt.Storage == nil || s.machine.State() != job.Running {
		return
	}
	opt := s.opt.Epochs
	opt.EnsureDefaults()
	a, f := s.cur, &flow.Failure{Domain: flow.DomainExternal, Retryable: true, Message: fmt.Sprintf(
		"checkpoint %d timed out after %s, waiting for %s: an operator is blocked or heavily backpressured",
		act.Barrier.Epoch, opt.Timeout, s.chainsOf(act.Missing))}
	// Posted, because some of the coordinator's current actions have yet to be executed.
	a.post(func() { s.step(job.CommitFailed{Attempt: a.number, Epoch: act.Barrier.Epoch, Failure: f}) })
}

// chainsOf names the first few chains of the given tasks by their operators.
func (s *Scheduler) chainsOf(tasks []flow.TaskID) string {
	const most = 3
	var chains []string
	for i := range s.opt.Plan.Chains {
		c := &s.opt.Plan.Chains[i]
		if !slices.ContainsFunc(tasks, func(t flow.TaskID) bool { return t.Chain == c.ID }) {
			continue
		}
		var names []string
		for _, o := range c.Operators {
			names = append(names, o.Name)
		}
		chains = append(chains, fmt.Sprintf("%q", strings.Join(names, " > ")))
	}
	if len(chains) > most {
		return fmt.Sprintf("%s and %d more chains", strings.Join(chains[:most], ", "), len(chains)-most)
	}
	return strings.Join(chains, ", ")
}
