package database

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/retry"
)

// A statement must see every commit that has returned, on whichever server. A standby therefore asks the primary for its epoch, and the
// primary must know that it has no successor. It looks for a later claim in the storage, and relies on the result for a lease, which
// every successor waits out before it shows or commits anything new. Only the rates of the clocks must agree.
//
// If the storage does not answer, the election is as good a proof. That requires every server to confirm its election after its claim,
// because one that has been paused could otherwise fence a later leader, and commit.

const (
	// claimLease is how long after its beginning a check of the claim holds.
	claimLease = 200 * time.Millisecond
	// checkPatience is how long a check waits for the storage or the electors, before the one that has failed is asked again.
	checkPatience = 2 * time.Second
	// primaryPatience is how long a session waits for a primary.
	primaryPatience = 30 * time.Second
)

var errNoPrimary = &Error{Severity: "FATAL", Code: "57P03", Message: "this SQL server cannot confirm that its copy of the database is current",
	Hint: "connect again, or to another agent"}

var errUnconfirmed = Errorf("57P03", "the rows may be out of date, because this server cannot confirm that it is still the primary").
	WithHint("run the transaction again when the storage or most servers are available, or connect to another agent")

func (s *Server) lease() time.Duration { return cmp.Or(s.o.testing.lease, claimLease) }
func (s *Server) patience() time.Duration {
	return cmp.Or(s.o.testing.primaryPatience, primaryPatience)
}

// round is one request on behalf of all who were waiting when it began.
type round struct {
	done chan struct{}
	// answer is nil if the request has failed.
	answer *confirmation
}

// finish does nothing if r is nil.
func (r *round) finish(answer *confirmation) {
	if r != nil {
		r.answer = answer
		close(r.done)
	}
}

// rounds gathers the waiters for the next round. wake is signalled when there are some.
type rounds struct {
	wake chan struct{}
	mu   sync.Mutex
	next *round
}

func (q *rounds) join() *round {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.next == nil {
		q.next = &round{done: make(chan struct{})}
		signal(q.wake)
	}
	return q.next
}

// take returns nil if nobody waits.
func (q *rounds) take() *round {
	q.mu.Lock()
	defer q.mu.Unlock()
	r := q.next
	q.next = nil
	return r
}

// claimChecks is what a primary knows about its claim.
type claimChecks struct {
	rounds
	// origin is shortly after the claim. The other times count nanoseconds from it.
	origin time.Time
	// validUntil is the end of the lease, and doubtedSince the beginning of the first check that has not succeeded yet, or 0.
	validUntil, doubtedSince atomic.Int64
	// These indicate open requests.
	askingStorage, askingElectors atomic.Bool
}

func (c *claimChecks) now() int64 { return int64(time.Since(c.origin)) + 1 }

// checkClaims runs until the database ends. It sends requests only while somebody reads.
func (d *database) checkClaims() {
	c := &d.claim
	backoff := retry.Backoff{Min: 10 * time.Millisecond, Max: 250 * time.Millisecond}
	for {
		select {
		case <-c.wake:
		case <-d.ctx.Done():
			return
		}
		r := c.take()
		began := c.now()
		if c.validUntil.Load()-began < int64(d.server.lease()/4) {
			c.doubtedSince.CompareAndSwap(0, began)
			if !d.hasNoSuccessor() {
				_ = backoff.Wait(d.ctx) // The loop ends with the database.
				r.finish(nil)
				continue
			}
			backoff.Reset()
			c.validUntil.Store(began + int64(d.server.lease()))
			c.doubtedSince.Store(0)
		}
		r.finish(&confirmation{})
	}
}

// hasNoSuccessor asks the storage, and also the electors unless that answers promptly. Either may hang, so each gets one request at a time.
func (d *database) hasNoSuccessor() bool {
	confirmLeader := d.server.o.ConfirmLeader
	if confirmLeader == nil {
		return d.checkClaim() == nil
	}
	ctx, cancel := context.WithTimeout(d.ctx, checkPatience)
	defer cancel()
	answers := make(chan bool, 2)
	ask := func(busy *atomic.Bool, check func() error) {
		if busy.Swap(true) {
			answers <- false
			return
		}
		d.running.Go(func() {
			err := check()
			busy.Store(false)
			answers <- err == nil
		})
	}
	askElectors := sync.OnceFunc(func() { ask(&d.claim.askingElectors, func() error { return confirmLeader(ctx) }) })
	ask(&d.claim.askingStorage, d.checkClaim)
	late := time.After(d.server.lease() / 4)
	for failures := 0; failures < cap(answers); {
		select {
		case confirmed := <-answers:
			if confirmed {
				return d.ctx.Err() == nil
			}
			failures++
		case <-late:
		case <-ctx.Done():
			return false
		}
		askElectors()
	}
	return false
}

// checkNewClaim returns an error if a claim that has just been made may have fenced a later primary.
func (c *localCopy) checkNewClaim(ctx context.Context) error {
	s := c.server
	if c.id != firstDatabase { // A move or a successor may also have missed a database that had no log yet.
		return s.first.store.CheckClaim(ctx)
	} else if s.o.ConfirmLeader != nil {
		return s.o.ConfirmLeader(ctx)
	}
	return nil
}

// outlastLease waits until no predecessor can rely on a check from before the claim.
func (d *database) outlastLease(ctx context.Context) error {
	if d.server.alone.Load() {
		return nil
	}
	return retry.Sleep(ctx, d.server.lease()*11/10-time.Since(d.claim.origin))
}

// hasLease reports whether a recent check still holds. It has the lease renewed before it ends.
func (d *database) hasLease() bool {
	left := time.Duration(d.claim.validUntil.Load() - d.claim.now())
	if left < d.server.lease()/4 {
		signal(d.claim.wake)
	}
	return left > 0
}

// confirmClaim returns nil if no other server had shown or committed anything new when it was called.
func (d *database) confirmClaim(ctx context.Context) error {
	for !d.hasLease() {
		r := d.claim.join()
		select {
		case <-r.done:
			if r.answer != nil {
				return nil
			}
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-d.ctx.Done():
			return context.Cause(d.ctx)
		}
	}
	return nil
}

// isCurrent reports whether the latest snapshot is known to have all commits, without waiting.
func (c *localCopy) isCurrent() bool {
	d := c.primary()
	return d != nil && (c.server.alone.Load() || d.hasLease())
}

// confirm waits until the latest snapshot has every commit that had returned when it was called. It outlasts a change of the primary.
func (c *localCopy) confirm(ctx context.Context) error {
	if c.isCurrent() {
		return nil
	}
	ctx, cancel := context.WithTimeoutCause(ctx, c.server.patience(), errNoPrimary)
	defer cancel()
	for {
		r := c.upstream.confirmations.join() // A promotion after this ends the round.
		if d := c.primary(); d != nil {
			if err := d.confirmClaim(ctx); err == nil || d.ctx.Err() == nil {
				return err
			}
			continue
		}
		if err := c.wait(ctx, r.done); err != nil {
			return err
		} else if r.answer != nil {
			return c.awaitEpoch(ctx, r.answer.Epoch)
		}
	}
}

func (c *localCopy) wait(ctx context.Context, done <-chan struct{}) error {
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-c.reader.ctx.Done():
		return context.Cause(c.reader.ctx)
	}
}

func (c *localCopy) awaitEpoch(ctx context.Context, epoch uint64) error {
	if err := c.wait(ctx, c.loaded); err != nil {
		return err
	}
	s, err := c.reader.await(ctx, func(s *snapshot) (bool, error) { return s.epoch >= epoch, nil })
	s.release()
	return err
}

// confirm precedes the first snapshot of a statement.
func (c *Conn) confirm(ctx context.Context) error {
	if c.confirmed || c.txn.pinned != nil {
		return nil
	}
	c.confirmed = true
	c.txn.unconfirmed = nil
	d := c.d
	if d == d.reader {
		return d.confirm(ctx)
	} else if d.server.alone.Load() || d.hasLease() {
		return nil
	}
	// The sessions of a primary that is cut off can still read the catalogs, in order to diagnose that.
	patience := cmp.Or(d.server.o.testing.stallPatience, stallPatience)
	if since := d.claim.doubtedSince.Load(); since != 0 {
		patience = max(patience-time.Duration(d.claim.now()-since), patience/4)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, patience, errNoPrimary)
	defer cancel()
	err := d.confirmClaim(ctx)
	if errors.Is(err, errNoPrimary) {
		c.txn.unconfirmed = errUnconfirmed
		c.notify("WARNING", "01000", "the result may be out of date, because this server cannot confirm that it is still the primary")
		return nil
	}
	return err
}

// confirmation returns the answer to a standby.
func (d *database) confirmation() *confirmation {
	answer := &confirmation{Epoch: d.peek().epoch}
	if d.retrying.Load() == 0 {
		return answer
	}
	answer.Failing = map[string]jobFailure{}
	d.mu.Lock()
	defer d.mu.Unlock()
	for name, w := range d.mu.workers {
		if failing := w.failing.Load(); failing != nil {
			answer.Failing[name] = jobFailure{*failing.err, failing.err.explanation().Code}
		}
	}
	return answer
}

// noteFailures gives the reader of a standby a placeholder for each failing worker of the primary, so that its sessions are warned too.
func (d *database) noteFailures(failing map[string]jobFailure) {
	if d.retrying.Swap(int64(len(failing))) == 0 && len(failing) == 0 {
		return
	}
	workers := map[string]*worker{}
	for name, f := range failing {
		f.Error.origin = &flow.Explanation{Code: f.Code}
		workers[name] = &worker{}
		workers[name].failing.Store(&failedAttempt{err: &f.Error})
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mu.workers = workers
}

// withJobs returns the database that knows the most about the jobs.
func (d *database) withJobs() *database {
	if d == d.reader {
		return cmp.Or(d.primary(), d)
	}
	return d
}
