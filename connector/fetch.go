package connector

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/operator"
)

// settings are those of a source, whatever it reads.
type settings struct {
	kind                            string
	relist, poll, timeout, patience time.Duration
	rate                            float64
	parallel, buffer                int
	streams, transactional          bool
}

func (s *settings) withDefaults() *settings {
	s.kind = cmp.Or(s.kind, "source")
	s.poll = cmp.Or(s.poll, time.Second)
	s.timeout = cmp.Or(s.timeout, time.Minute)
	s.patience = cmp.Or(s.patience, 2*time.Minute)
	s.parallel = cmp.Or(s.parallel, 8)
	s.buffer = cmp.Or(s.buffer, 32<<20)
	return s
}

// connection brings the pages of a split.
type connection struct {
	next  func(ctx context.Context, at []byte, used *page) (*page, error)
	close func() error // may be nil
	end   func()       // its context
}

// page is a [Page] without its types.
type page struct {
	rows    *flow.Rows
	next    []byte
	after   func(i int) []byte // nil where records have no positions of their own
	done    bool
	bytes   int
	refused []refused
	typed   any
	own     bool // its memory may be filled again

	inTransaction bool // see Page.InTransaction

	start []byte // the position that it was fetched from
	skip  int    // how many of its records were read before a restart
	rest  int    // how many of the next page's
}

// refused is a record that could not be read, and the number of those before it in the page.
type refused struct {
	index int
	operator.BadRecord
}

// fetching is what a subtask has fetched and not read. Each split has a goroutine that fetches its pages, one after
// the other. A call needs a permit: there are as many as calls may be under way, and none while the buffer is full.
// Splits get them in the order of asking.
type fetching struct {
	*settings
	task   *operator.ReaderContext
	open   func(ctx context.Context, id string, at []byte) (connection, error)
	size   func(*flow.Rows) int
	every  time.Duration // between two calls
	ctx    context.Context
	cancel context.CancelFunc
	work   sync.WaitGroup
	mu     struct {
		sync.Mutex
		splits  map[string]*split
		ready   []*split // that have pages, in the order in which they are read
		waiting []*split // for a permit
		calls   int      // under way
		bytes   int      // of pages that were fetched or are under way, but for paused splits
		next    time.Time
		reached bool // a call has succeeded
		free    *page
		err     error
	}
}

// split is one in reading. The first fields are the task's.
type split struct {
	id   string
	at   position // behind the last record that Read returned
	size int64    // records left, 0 where it is not known
	page *page    // in hand
	read int      // records of it that were read
	// inTransaction is true if a checkpoint after the last record read might cut a transaction.
	inTransaction bool

	permit chan struct{}
	// All else is guarded by fetching.mu.
	pages   []*page
	bytes   int // of pages, with the one in hand and the one under way
	expect  int // bytes of the next page
	paused  bool
	queued  bool      // in ready
	reading bool      // by Read, which queues it again
	empty   time.Time // when it was last known to have nothing more; zero: it may have
	asking  time.Time // since when a stream waits for its next page
	// published is the position for Source.Backlog, as of the last Read.
	published []byte
	// uncommitted is true if the last page that was fetched ends inside a transaction.
	uncommitted bool
}

// add begins to fetch a split.
func (f *fetching) add(s *split) {
	f.mu.Lock()
	f.mu.splits[s.id] = s
	f.mu.Unlock()
	f.work.Go(func() { f.run(s, s.at) })
}

// run fetches the pages of a split until its end.
func (f *fetching) run(s *split, from position) {
	var c connection
	hangUp := func() {
		if c.close != nil {
			err := do(f.ctx, "Close", 0, func(context.Context) error { return c.close() })
			if p, ok := errors.AsType[*flow.Failure](err); ok && p.Stack != "" { // other errors are of no interest any more
				f.fail(fmt.Errorf("%s: split %q: %w", f.kind, s.id, err))
			}
		}
		if c.end != nil {
			c.end()
		}
		c = connection{}
	}
	defer func() { hangUp() }()
	var t trouble
	empty := 0 // pages one behind the other
	for f.permit(s) {
		p, err := f.fetch(s, &c, from)
		// The rows are the task's once they are handed over, and then those of the next call of any split.
		records := err == nil && p.rows.Values.Len > 0
		f.done(s, p)
		if err != nil {
			hangUp()
			if !f.again(s, &t, err) {
				return
			}
			continue
		}
		if t.tries > 1 {
			f.task.Log.Info(f.kind+": fetches have recovered", "split", s.id, "failed_for", time.Since(t.since).Round(time.Millisecond))
		}
		t = trouble{}
		if p.done {
			return
		}
		from = position{At: p.next, Skip: p.rest}
		if records || len(p.refused) > 0 || f.streams {
			empty = 0
			continue
		}
		pause := f.poll
		if string(p.next) != string(p.start) {
			// A filter may have left nothing of a page, or of many.
			pause = min(pause, retry.Backoff{Min: time.Millisecond, Max: pause}.Limit(empty+1))
		}
		empty++
		if retry.Sleep(f.ctx, pause) != nil {
			return
		}
	}
}

// fetch makes a call, and looks at what it brings.
func (f *fetching) fetch(s *split, c *connection, from position) (*page, error) {
	if c.next == nil {
		made, end, err := begin(f.ctx, "Open", f.timeout, func(ctx context.Context) (connection, error) { return f.open(ctx, s.id, from.At) })
		if err != nil {
			end()
			return nil, err
		}
		*c = made
		c.end = end
	}
	name, timeout := "Fetch", f.timeout
	if f.streams {
		name = "Next"
		timeout = 0
	}
	f.mu.Lock()
	used := f.mu.free
	f.mu.free = nil
	s.asking = time.Now()
	f.mu.Unlock()
	p, err := call(f.ctx, name, timeout, func(ctx context.Context) (*page, error) { return c.next(ctx, from.At, used) })
	if err != nil {
		return nil, err
	}
	p.start = from.At
	n := p.rows.Values.Len
	if t := len(p.rows.Times); t != 0 && t != n {
		return nil, userError("%s returned %d records with %d timestamps; either every record or no record must have a timestamp", name, n, t)
	}
	if n > 0 && !p.done && string(p.next) == string(from.At) {
		return nil, userError("%s returned %d records without advancing the position, so it would return them indefinitely; set Page.Next to the position after them, or set Page.Done", name, n)
	}
	p.skip = min(from.Skip, n)
	p.rest = from.Skip - p.skip
	if p.done && p.rest > 0 {
		f.task.Log.Warn(f.kind+": a split has fewer records than were read from it before the restart; were records deleted?", "split", s.id, "missing", p.rest)
	}
	if p.bytes == 0 && n > 0 {
		p.bytes = f.size(p.rows)
	}
	return p, nil
}

func userError(format string, args ...any) error {
	return &flow.Failure{Domain: flow.DomainUser, Message: fmt.Sprintf(format, args...)}
}

// permit waits until a split may make a call.
func (f *fetching) permit(s *split) bool {
	f.mu.Lock()
	f.mu.waiting = append(f.mu.waiting, s)
	f.grantLocked()
	f.mu.Unlock()
	select {
	case <-s.permit:
	case <-f.ctx.Done():
		return false
	}
	f.mu.Lock()
	now := time.Now()
	at := f.mu.next
	if at.Before(now) {
		at = now
	}
	f.mu.next = at.Add(f.every)
	f.mu.Unlock()
	if !at.After(now) {
		return f.ctx.Err() == nil
	}
	return retry.Sleep(f.ctx, at.Sub(now)) == nil
}

// grantLocked gives permits to those who wait.
func (f *fetching) grantLocked() {
	m := &f.mu
	full := false
	m.waiting = slices.DeleteFunc(m.waiting, func(s *split) bool {
		if s.paused {
			return false
		}
		// A stream waits for what comes, which may take for ever: it holds nothing up.
		busy := !f.streams && m.calls >= f.parallel
		full = full || busy || m.bytes >= f.buffer || m.bytes > 0 && m.bytes+s.expect > f.buffer
		// While a barrier waits for this split's transaction, the pages that fill the buffer are not read.
		if starved := s.uncommitted && s.bytes == 0; busy || full && !starved {
			return false
		}
		m.calls++
		s.bytes += s.expect
		m.bytes += s.expect
		s.permit <- struct{}{}
		return true
	})
}

// done takes what a call has brought, nil where it has failed.
func (f *fetching) done(s *split, p *page) {
	f.mu.Lock()
	m := &f.mu
	m.calls--
	grown := -s.expect
	s.asking = time.Time{}
	wake := false
	if p != nil {
		m.reached = true
		commits := s.uncommitted && !p.inTransaction
		s.uncommitted = p.inTransaction
		if n := p.rows.Values.Len; n > 0 || p.done || commits || len(p.refused) > 0 || string(p.next) != string(p.start) {
			grown += p.bytes
			s.pages = append(s.pages, p)
			wake = f.readyLocked(s)
			s.empty = time.Time{}
		}
		if p.rows.Values.Len == 0 {
			s.empty = time.Now()
		} else if !f.streams {
			s.expect = p.bytes
		}
	}
	s.bytes += grown
	if !s.paused {
		m.bytes += grown
	}
	f.grantLocked()
	f.mu.Unlock()
	if wake {
		f.task.Wake()
	}
}

// readyLocked has Read come to a split.
func (f *fetching) readyLocked(s *split) bool {
	if s.queued || s.reading || s.paused || s.page == nil && len(s.pages) == 0 {
		return false
	}
	s.queued = true
	f.mu.ready = append(f.mu.ready, s)
	return true
}

// again waits after a failure. It reports false where fetching ends.
func (f *fetching) again(s *split, t *trouble, err error) bool {
	if f.ctx.Err() != nil {
		return false
	}
	f.task.Metrics.Retries.Add(1)
	f.mu.Lock()
	patience := f.patience
	if !f.mu.reached {
		patience = min(patience, firstContact)
	}
	f.mu.Unlock()
	pause, more := t.pause(err, patience)
	if !more {
		if t.tries > 1 {
			err = fmt.Errorf("still failing after %v: %w", time.Since(t.since).Round(time.Second), err)
		}
		f.fail(fmt.Errorf("%s: split %q: %w", f.kind, s.id, external(err)))
		return false
	}
	if t.tries == 1 {
		f.task.Log.Warn(f.kind+": fetch failed, retrying", "split", s.id, "err", err, "fails_after", patience)
	}
	if after := pauseOf(err); after > 0 {
		f.mu.Lock()
		if at := time.Now().Add(after); at.After(f.mu.next) {
			f.mu.next = at
		}
		f.mu.Unlock()
	}
	return retry.Sleep(f.ctx, pause) == nil
}

func (f *fetching) fail(err error) {
	f.mu.Lock()
	f.mu.err = errors.Join(f.mu.err, err)
	f.mu.Unlock()
	f.task.Wake()
}
