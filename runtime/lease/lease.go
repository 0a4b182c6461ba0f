package lease

import (
	"fmt"
	"slices"
	"time"
)

// Options configure a Lease.
type Options struct {
	// Margin is how long before its expiry the holder gives up a lease: the time needed to kill the executors. A lease
	// that is not longer than the margin is never held. Default: 500 ms.
	Margin time.Duration
	// Every is the heartbeat interval. Default: 200 ms.
	Every time.Duration
}

// EnsureDefaults sets unset fields to their defaults.
func (o *Options) EnsureDefaults() {
	if o.Margin == 0 {
		o.Margin = 500 * time.Millisecond
	}
	if o.Every == 0 {
		o.Every = 200 * time.Millisecond
	}
}

// Validate rejects invalid options.
func (o *Options) Validate() error {
	if o.Margin < 0 || o.Every < 0 {
		return fmt.Errorf("lease: the margin %v and the heartbeat interval %v must be positive", o.Margin, o.Every)
	}
	return nil
}

// State determines whether an agent may run executors.
type State uint8

const (
	// None: no leader has answered yet. Nothing may be started.
	None State = iota
	// Held: executors may run.
	Held
	// Over: executors must end, and none may be started.
	Over
)

// String names the state.
func (s State) String() string { return [...]string{"none", "held", "over"}[s] }

// Action is what the caller must do now.
type Action struct {
	// Report means: send a heartbeat, and call Sent.
	Report bool
	// Stop means: kill all executors without a grace period, and call Stopped when they have exited.
	Stop bool
	// Reason says why they are killed.
	Reason string
}

// maxOutstanding bounds the unanswered heartbeats that are tracked. A response names the latest heartbeat that the
// leader has read, so the oldest can be forgotten.
const maxOutstanding = 64

// Lease is the state machine of an agent's lease. It guarantees that the agent gives the lease up at least Margin
// before the leader considers it expired: the agent counts from sending a heartbeat, and the leader from receiving it.
// That needs clocks with about the same rate, but not synchronized ones.
//
// The caller passes in times from a monotonic clock that advances while the process or the machine is suspended; see
// Clock.
type Lease struct {
	o          Options
	state      State
	tenure     uint64
	until      time.Duration // the expiry, no later than the leader's; valid while Held
	now        time.Duration // the latest time that was passed in
	sent       []report      // in sequence order
	next       time.Duration // when the next heartbeat is due
	stopIssued bool          // Poll has returned Stop for this tenure
	alive      bool          // executors may be alive: from the loss of the lease until Stopped
	reason     string
}

type report struct {
	seq uint64
	at  time.Duration
}

// New returns a Lease in the state None.
func New(o Options) (*Lease, error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	o.EnsureDefaults()
	return &Lease{o: o}, nil
}

// advance moves to the given time, and checks for expiry. It ignores a clock that goes back.
func (l *Lease) advance(now time.Duration) {
	l.now = max(l.now, now)
	if l.state == Held && l.now >= l.end() {
		reason := fmt.Sprintf("the agent's lease expires in %v and was not renewed", l.until-l.now)
		if l.now > l.until {
			reason = fmt.Sprintf("the agent's lease expired %v ago, while the agent was suspended or its clock jumped", l.now-l.until)
		}
		l.lose(reason)
	}
}

// end returns when the holder must give up the lease.
func (l *Lease) end() time.Duration { return l.until - l.o.Margin }

// lose ends the tenure, and forgets its heartbeats, so that their responses renew nothing.
func (l *Lease) lose(reason string) {
	l.state = Over
	l.reason = reason
	l.stopIssued, l.alive = false, true
	l.sent = l.sent[:0]
	l.next = l.now
}

// Sent records a heartbeat. The caller must read now before it sends the heartbeat.
func (l *Lease) Sent(now time.Duration, seq uint64) {
	l.advance(now)
	if n := len(l.sent); n > 0 && l.sent[n-1].seq >= seq {
		return
	}
	if len(l.sent) == maxOutstanding {
		l.sent = slices.Delete(l.sent, 0, 1)
	}
	l.sent = append(l.sent, report{seq, l.now})
	l.next = l.now + l.o.Every
}

// Answered records the leader's response, which grants d from when heartbeat seq was sent. It returns false if that
// renews nothing: the heartbeat is unknown or belongs to an earlier tenure, the grant has already run out, or the
// executors of a lost lease have not exited yet.
func (l *Lease) Answered(now time.Duration, seq uint64, d time.Duration) bool {
	l.advance(now)
	i := slices.IndexFunc(l.sent, func(r report) bool { return r.seq == seq })
	if i < 0 || l.alive {
		return false
	}
	at := l.sent[i].at
	l.sent = slices.Delete(l.sent, 0, i) // responses to older heartbeats would grant less
	until := at + min(d, time.Hour)      // no leader grants more, and the cap prevents overflow
	if l.now >= until-l.o.Margin {
		return false
	}
	if l.state != Held {
		l.state = Held
		l.tenure++
		l.until = until
	}
	l.until = max(l.until, until)
	return true
}

// Stopped records that all executors have exited.
func (l *Lease) Stopped(now time.Duration) {
	l.advance(now)
	if l.state == Over && l.stopIssued && l.alive {
		l.alive = false
		l.sent = l.sent[:0] // those heartbeats still reported the executors as running
		l.next = l.now
	}
}

// Poll returns the action that is due.
func (l *Lease) Poll(now time.Duration) Action {
	l.advance(now)
	a := Action{Report: l.now >= l.next}
	if l.state == Over && !l.stopIssued {
		l.stopIssued = true
		a.Stop = true
		a.Reason = l.reason
	}
	return a
}

// Next returns the time of the next Poll, unless an event comes first.
func (l *Lease) Next() time.Duration {
	if l.state == Over && !l.stopIssued {
		return l.now
	}
	if l.state == Held {
		return min(l.next, l.end())
	}
	return l.next
}

// State returns the current state. Call it immediately before starting an executor.
func (l *Lease) State(now time.Duration) State {
	l.advance(now)
	return l.state
}

// Tenure counts how often the lease was acquired. Orders from an earlier tenure are no longer valid.
func (l *Lease) Tenure() uint64 { return l.tenure }
