package job

import (
	"fmt"
	"time"

	"github.com/weirflow/weir/flow"
)

// RestartPolicy decides whether to restart after a failed attempt. The policies in this package are stateless.
type RestartPolicy interface {
	// Decide is called when all tasks of a failed attempt have ended. failures counts consecutive failed attempts,
	// including this one. A committed checkpoint resets the count, because the job has made progress.
	Decide(failures int, cause *flow.Failure) Decision
	fmt.Stringer
}

// Decision is the result of a RestartPolicy.
type Decision struct {
	Restart bool
	Delay   time.Duration
	// Why explains why a retryable failure is not followed by a restart. It is appended to the cause.
	Why string
}

// NoRestart fails the job on its first failure.
type NoRestart struct{}

// Decide never restarts.
func (NoRestart) Decide(int, *flow.Failure) Decision { return Decision{} }

// String is "none".
func (NoRestart) String() string { return "none" }

// FixedDelay restarts after the same delay each time.
type FixedDelay struct {
	Delay time.Duration
	// MaxFailures is the number of consecutive failures to tolerate. Default 0: unlimited.
	MaxFailures int
}

// Decide restarts after retryable failures, up to MaxFailures.
func (p FixedDelay) Decide(failures int, cause *flow.Failure) Decision {
	if !mayRestart(failures, p.MaxFailures, cause) {
		return Decision{}
	}
	return Decision{Restart: true, Delay: max(0, p.Delay)}
}

// String names the policy and its settings.
func (p FixedDelay) String() string {
	return fmt.Sprintf("fixed delay %s, at most %s failures", p.Delay, limit(p.MaxFailures))
}

// Exponential restarts after a delay that grows with each consecutive failure.
type Exponential struct {
	// Initial is the delay after the first failure. Default 1 second.
	Initial time.Duration
	// Max is the longest delay. Default 1 minute, and at least Initial.
	Max time.Duration
	// Factor multiplies the delay after each failure. Default 2, and at least 1.
	Factor float64
	// MaxFailures is as in FixedDelay.
	MaxFailures int
}

// Decide restarts after retryable failures, up to MaxFailures.
func (p Exponential) Decide(failures int, cause *flow.Failure) Decision {
	if !mayRestart(failures, p.MaxFailures, cause) {
		return Decision{}
	}
	p = p.withDefaults()
	delay := float64(p.Initial)
	for i := 1; i < failures && delay < float64(p.Max) && p.Factor > 1; i++ {
		delay *= p.Factor
	}
	if delay >= float64(p.Max) {
		return Decision{Restart: true, Delay: p.Max}
	}
	return Decision{Restart: true, Delay: time.Duration(delay)}
}

func (p Exponential) withDefaults() Exponential {
	if p.Initial <= 0 {
		p.Initial = time.Second
	}
	if p.Max <= 0 {
		p.Max = time.Minute
	}
	p.Max = max(p.Max, p.Initial)
	if p.Factor == 0 {
		p.Factor = 2
	}
	if !(p.Factor >= 1) {
		p.Factor = 1
	}
	return p
}

// String names the policy and its settings.
func (p Exponential) String() string {
	q := p.withDefaults()
	return fmt.Sprintf("exponential delay %s times %g up to %s, at most %s failures",
		q.Initial, q.Factor, q.Max, limit(q.MaxFailures))
}

func mayRestart(failures, most int, cause *flow.Failure) bool {
	return (cause == nil || cause.Retryable) && (most <= 0 || failures <= most)
}

func limit(n int) string {
	if n <= 0 {
		return "any number of"
	}
	return fmt.Sprint(n)
}
