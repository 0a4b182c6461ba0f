package scheduler

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/scheduler/job"
)

// Budgeted is a stateful restart policy for one job. It limits the restart rate, like Flink's failure-rate strategy,
// and detects poison records.
type Budgeted struct {
	// Delays chooses the delay, and limits consecutive failures.
	Delays job.RestartPolicy
	// Most is the number of restarts allowed within Window. Default 0: unlimited.
	Most   int
	Window time.Duration
	// Jitter, if set, shortens delays by up to half, so that jobs that failed together do not restart together.
	Jitter *rand.Rand
	Now    func() flow.Time

	restarts   []flow.Time // within Window
	poison     *flow.Failure
	poisonedAt flow.Time // when poison failed
}

// Decide allows a restart unless the failure is not retryable, a limit is reached, or the same record has failed
// before.
//
// A failure in a user function is not marked as retryable, but it may be transient: the function may have called a
// service that was down. It therefore gets one retry. If the same record then fails in the same operator within Window,
// it is a poison record. After Window, an equal record counts as a new one, because the job has got past the first.
func (p *Budgeted) Decide(failures int, cause *flow.Failure) job.Decision {
	switch {
	case cause == nil:
	case p.isPoison(cause):
		return job.Decision{Why: "the same record failed in the same way before the restart: " +
			"the job cannot get past it; fix the function or the record, or configure the operator to skip bad records"}
	case cause.Domain == flow.DomainUser && cause.Record != "" && !errors.Is(cause, operator.ErrBadRecord):
		p.poison, p.poisonedAt = cause, p.Now()
		retry := *cause
		retry.Retryable = true
		cause = &retry
	}
	d := p.Delays.Decide(failures, cause)
	if !d.Restart {
		if cause != nil && cause.Retryable && d.Why == "" {
			d.Why = fmt.Sprintf("%d attempts in a row have failed", failures)
		}
		return d
	}
	now := p.Now()
	for len(p.restarts) > 0 && p.restarts[0].Add(p.Window) <= now {
		p.restarts = p.restarts[1:]
	}
	if p.Most > 0 && len(p.restarts) >= p.Most {
		return job.Decision{Why: fmt.Sprintf("it reached its limit of %d restarts within %s", p.Most, p.Window)}
	}
	p.restarts = append(p.restarts, now)
	if p.Jitter != nil && d.Delay > 1 {
		d.Delay -= time.Duration(p.Jitter.Int64N(int64(d.Delay) / 2))
	}
	return d
}

// isPoison reports whether f repeats the failure of the suspected poison record.
func (p *Budgeted) isPoison(f *flow.Failure) bool {
	q := p.poison
	return q != nil && (p.Window <= 0 || p.Now() < p.poisonedAt.Add(p.Window)) && f.Domain == flow.DomainUser && f.Record != "" && q.Operator == f.Operator && q.Record == f.Record
}

// String names the policy and its settings.
func (p *Budgeted) String() string {
	if p.Most <= 0 {
		return p.Delays.String()
	}
	return fmt.Sprintf("%s, at most %d restarts within %s", p.Delays, p.Most, p.Window)
}
