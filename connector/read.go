package connector

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/codec"
	"github.com/weirflow/weir/flow/layout"
	"github.com/weirflow/weir/operator"
)

// reader is the task's side of a source, whatever its records are.
type reader struct {
	fetching
	layout *layout.Type
	last   *split // that was read last
	first  int    // number in its page of the first record of the last Read, -1 where these were of several pages
	before position
	tell   func(context.Context, []operator.Split) error // nil if nobody wants to know
	told   *newest
	// publishes is true if the source has a Backlog function, which needs split.published.
	publishes bool
	// transactions is the number of splits that are inside a transaction.
	transactions int
}

func newReader(s *settings, ctx *operator.ReaderContext, record reflect.Type, open func(context.Context, string, []byte) (connection, error)) *reader {
	r := &reader{fetching: fetching{settings: s, task: ctx, open: open}, layout: layout.Of(record)}
	r.ctx, r.cancel = context.WithCancel(ctx.Context)
	r.mu.splits = map[string]*split{}
	if s.rate > 0 {
		r.every = time.Duration(float64(time.Second) * float64(max(ctx.Parallelism, 1)) / s.rate)
	}
	r.size = func(rows *flow.Rows) int { return rows.Values.Len * int(r.layout.Size) }
	if t, err := codec.Of(record); err == nil {
		r.size = func(rows *flow.Rows) int { return t.MemSize(rows.Values.Data, rows.Values.Len) }
	}
	return r
}

func (r *reader) Add(s operator.Split) error {
	at, err := decodePosition(s)
	if err != nil {
		return err
	}
	r.add(&split{id: s.ID, at: at, published: at.At, size: s.Size, permit: make(chan struct{}, 1)})
	return nil
}

// got is what read says beside the records.
type got struct {
	operator.Status
	split           string
	done            bool
	bytes, progress int64
}

// read appends up to limit records of one split.
func (r *reader) read(into *flow.Rows, limit int) (got, error) {
	for {
		s, err := r.take()
		if s == nil || err != nil {
			return got{Status: operator.Status{Wait: true, InTransaction: r.transactions > 0}}, err
		}
		g := got{Status: operator.More, split: s.id}
		r.last = s
		r.first = s.read
		r.before = position{At: s.page.start}
		err = r.readSplit(s, into, limit, &g)
		r.put(s, g.done)
		g.InTransaction = r.transactions > 0
		if err != nil || into.Values.Len > 0 || g.done || r.barrierPending() {
			return g, err
		}
	}
}

// barrierPending reports whether the task is waiting for all splits to reach a transaction boundary.
func (r *reader) barrierPending() bool {
	return r.transactional && r.task.BarrierPending != nil && r.task.BarrierPending()
}

// setInTransaction records whether a split is inside a transaction.
func (r *reader) setInTransaction(s *split, inside bool) {
	if !r.transactional || s.inTransaction == inside {
		return
	}
	s.inTransaction = inside
	if inside {
		r.transactions++
	} else {
		r.transactions--
	}
}

// readSplit reads the page in hand, and those behind it as long as there is room.
func (r *reader) readSplit(s *split, into *flow.Rows, limit int, g *got) error {
	for pages := 0; ; pages++ {
		p := s.page
		all, from := p.rows.Values.Len, s.read
		if n := min(limit-into.Values.Len, all-from); n > 0 {
			r.append(into, p.rows, from, n)
			s.read += n
			if pages > 0 {
				r.first = -1
			}
		}
		whole := s.read == all
		r.setInTransaction(s, !whole || p.inTransaction)
		for _, bad := range p.refused {
			// One goes with the record behind it, or with the page's end.
			if bad.index >= from && bad.index < s.read || whole && bad.index == all {
				if err := r.refuse(s, p, bad); err != nil {
					return err
				}
			}
		}
		if !whole {
			break
		}
		g.bytes += int64(p.bytes)
		s.at = position{At: p.next, Skip: p.rest}
		s.page = nil
		s.read = 0
		g.done = p.done
		if !r.nextPage(s, p) || g.done || into.Values.Len == limit || !s.inTransaction && r.barrierPending() {
			break
		}
	}
	if s.size > 0 {
		g.progress = min(int64(into.Values.Len), s.size)
		s.size = max(s.size-g.progress, 1) // 0 would be one that is not known
	}
	return nil
}

// append copies records.
func (r *reader) append(into, from *flow.Rows, at, n int) {
	l, v := r.layout, &into.Values
	l.Grow(v, n)
	l.Copy(l.At(v.Data, v.Len), l.At(from.Values.Data, at), n)
	if len(from.Times) > 0 || len(into.Times) > 0 {
		for len(into.Times) < v.Len {
			into.Times = append(into.Times, flow.MinTime)
		}
		for i := range n {
			into.Times = append(into.Times, from.Time(at+i))
		}
	}
	v.Len += n
}

func (r *reader) refuse(s *split, p *page, bad refused) error {
	bad.Operator = cmp.Or(bad.Operator, r.task.Name)
	bad.Where = cmp.Or(bad.Where, s.place(position{At: p.start}, bad.index))
	return r.task.Bad(bad.BadRecord)
}

// take returns the next split to read, or nil if none has a page. While a barrier is pending, no split begins another
// transaction.
func (r *reader) take() (*split, error) {
	finishing := r.transactions > 0 && r.barrierPending()
	r.mu.Lock()
	defer r.mu.Unlock()
	i := slices.IndexFunc(r.mu.ready, func(s *split) bool { return s.inTransaction || !finishing })
	if r.mu.err != nil || i < 0 {
		return nil, r.mu.err
	}
	s := r.mu.ready[i]
	r.mu.ready = slices.Delete(r.mu.ready, i, i+1)
	s.queued, s.reading = false, true
	if s.page == nil {
		s.shiftLocked()
	}
	return s, nil
}

// shiftLocked takes the next page in hand.
func (s *split) shiftLocked() {
	s.page, s.pages[0] = s.pages[0], nil
	s.pages = s.pages[1:]
	s.read = s.page.skip
}

// nextPage gives back a page that was read, and takes the next one in hand, if there is one.
func (r *reader) nextPage(s *split, used *page) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	s.bytes -= used.bytes
	r.mu.bytes -= used.bytes
	if used.own {
		r.mu.free = used
	}
	if len(s.pages) > 0 {
		s.shiftLocked()
	}
	r.grantLocked()
	return s.page != nil
}

// put has a split wait for its next turn, or forgets it.
func (r *reader) put(s *split, done bool) {
	var at []byte
	if r.publishes {
		at = s.position().At // It may call Page.After, so not under the lock.
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	s.reading = false
	s.published = at
	if done {
		delete(r.mu.splits, s.id)
		return
	}
	r.readyLocked(s)
}

// Pause takes a split's pages out of the buffer's bound, or puts them back: they must not keep others from being fetched.
func (r *reader) Pause(id string, paused bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.mu.splits[id]
	if s == nil || s.paused == paused {
		return
	}
	s.paused = paused
	if paused {
		r.mu.bytes -= s.bytes
		if s.queued {
			r.mu.ready = slices.DeleteFunc(r.mu.ready, func(o *split) bool { return o == s })
			s.queued = false
		}
	} else {
		r.mu.bytes += s.bytes
		r.readyLocked(s)
	}
	r.grantLocked()
}

// Empty reports for how long nobody has looked whether a split has records that were not read; see operator.FetchReader.
func (r *reader) Empty(id string) (unseen time.Duration, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.mu.splits[id]
	switch {
	case s == nil:
		return 0, true
	case s.page != nil || len(s.pages) > 0 || s.empty.IsZero() && !r.streams:
		return 0, false
	case r.streams && !s.asking.IsZero() && time.Since(s.asking) > quiet:
		return 0, true // it waits for what comes
	case s.empty.IsZero():
		return 0, false
	}
	return time.Since(s.empty), true
}

// quiet is how long a stream's next page may take before the split is taken to have nothing.
const quiet = time.Second

func (r *reader) Snapshot() ([]operator.Split, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	splits := make([]operator.Split, 0, len(r.mu.splits))
	for _, s := range r.mu.splits {
		splits = append(splits, operator.Split{ID: s.id, Data: s.position().encode(), Size: s.size})
	}
	slices.SortFunc(splits, func(a, b operator.Split) int { return cmp.Compare(a.ID, b.ID) })
	return splits, nil
}

// position is that behind the last record that was read.
func (s *split) position() position {
	switch {
	case s.page == nil || s.read == 0:
		return s.at
	case s.page.after != nil:
		return position{At: s.page.after(s.read - 1)}
	}
	return position{At: s.page.start, Skip: s.read}
}

// place describes record i behind a position.
func (s *split) place(at position, i int) string {
	return fmt.Sprintf("split %q, record %d after %s", s.id, i+1, at.text())
}

func (r *reader) Where() string {
	if r.last == nil {
		return "before the first record"
	}
	if at := r.last.position(); at.Skip > 0 {
		return r.last.place(at, at.Skip-1)
	}
	return fmt.Sprintf("split %q, before %s", r.last.id, r.last.position().text())
}

// Place is where record i of the last Read is; see operator.PlaceReader.
func (r *reader) Place(i int) string {
	if r.last == nil || r.first < 0 || i < 0 {
		return r.Where()
	}
	return r.last.place(r.before, r.first+i)
}

// Committed tells the outside how far the job has come; see operator.EpochReader.
func (r *reader) Committed(_ flow.Epoch, splits []operator.Split) error {
	if r.tell == nil {
		return nil
	}
	if r.told == nil {
		r.told = newNewest()
		r.work.Go(func() {
			r.told.run(r.ctx, func(ctx context.Context, splits []operator.Split) {
				_, err := call(ctx, "Committed", r.timeout, func(ctx context.Context) (any, error) { return nil, r.tell(ctx, splits) })
				if err != nil {
					r.task.Log.Warn(r.kind+": reporting the committed positions failed", "err", err)
				}
			})
		})
	}
	r.told.put(splits)
	return nil
}

// Close ends all that was begun.
func (r *reader) Close() error {
	r.cancel()
	await(&r.work, r.task.Log, r.kind)
	return nil
}
