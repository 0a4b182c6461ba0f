package shuffle

import (
	"context"
	"fmt"
	"reflect"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/layout"
)

// Router is the writer of an exchange: it divides the batches of one
// producing task among its partitions, collects them there to full batches, and
// sends these. One constructor for each kind of exchange: [NewForward], [NewHash],
// [NewRebalance], [NewBroadcast].
type Router struct {
	ctx     context.Context
	typ     *Type
	layout  *layout.Type
	opt     RouterOptions
	senders []Sender
	bufs    []*flow.Rows // one for each sender, nil until used
	route   func(b *flow.Rows) error
	sent    []Count // by each sender
	summer  *Summer // nil where only records are counted
	// limit is how many records make a full batch: BatchSize, or as many as have
	// BatchBytes if all are as large as those sent last. It is 0 until the first is
	// seen. To add up the sizes of single records would cost more than it brings.
	limit int

	// for hash
	keying   int // records whose keys are being computed
	hash     Hashes
	hashes   []flow.Hash
	division division
	// for rebalance
	next int
	// for broadcast: the senders for which batches are encoded once, see routeShared
	shared []int
	// faulty are the senders that can fail without being called.
	faulty   []Faulty
	flushers []Flusher
}

// Hashes appends the hashes of the keys of a batch to dst.
type Hashes func(b *flow.Rows, dst []flow.Hash) []flow.Hash

// HashesOf is a function that hashes a column of records as one that takes batches.
func HashesOf[T any](hash func(vals []T, dst []flow.Hash) []flow.Hash) Hashes {
	return func(b *flow.Rows, dst []flow.Hash) []flow.Hash { return hash(flow.BatchOf[T](b).Values, dst) }
}

// RouterOptions configure a Router; the zero value works.
type RouterOptions struct {
	// BatchSize is the number of records of a full batch. Default
	// DefaultBatchSize.
	BatchSize int
	// BatchBytes is about the number of bytes after which a batch of fewer records
	// is full too. Default DefaultBatchBytes.
	BatchBytes int
	// Sums makes Counts have sums of hashes.
	Sums bool
}

// EnsureDefaults fills what is not set.
func (o *RouterOptions) EnsureDefaults() {
	if o.BatchSize <= 0 {
		o.BatchSize = DefaultBatchSize
	}
	if o.BatchBytes <= 0 {
		o.BatchBytes = DefaultBatchBytes
	}
}

// Batches are smaller where there are many partitions: those that are collected side by side have
// maxCollected records together. Below minBatchSize a batch would cost more than its records.
const (
	maxCollected = 16 << 10
	minBatchSize = 64
)

func newRouter(ctx context.Context, t *Type, senders []Sender, opt RouterOptions) *Router {
	opt.EnsureDefaults()
	opt.BatchSize = min(opt.BatchSize, max(minBatchSize, maxCollected/max(1, len(senders))))
	r := &Router{ctx: ctx, typ: t, layout: t.Layout(), opt: opt, senders: senders, bufs: make([]*flow.Rows, len(senders)),
		sent: make([]Count, len(senders))}
	if opt.Sums {
		r.summer = NewSummer(t.Type)
	}
	for _, s := range senders {
		if f, ok := s.(Faulty); ok {
			r.faulty = append(r.faulty, f)
		}
		if f, ok := s.(Flusher); ok {
			r.flushers = append(r.flushers, f)
		}
	}
	return r
}

// NewForward writes to the one partition of the consumer with the same subtask
// number.
func NewForward(ctx context.Context, t *Type, sender Sender, opt RouterOptions) *Router {
	r := newRouter(ctx, t, []Sender{sender}, opt)
	r.route = func(b *flow.Rows) error { return r.copyTo(0, b, 0, b.Values.Len) }
	return r
}

// NewBroadcast writes everything to all partitions.
func NewBroadcast(ctx context.Context, t *Type, senders []Sender, opt RouterOptions) *Router {
	r := newRouter(ctx, t, senders, opt)
	own := r.share()
	r.route = func(b *flow.Rows) error {
		for _, i := range own {
			if err := r.copyTo(i, b, 0, b.Values.Len); err != nil {
				return err
			}
		}
		return nil
	}
	return r
}

// NewRebalance divides each batch into equal runs, one for each partition, and
// begins the next batch where this one stopped. first is the partition to begin
// with: producers that begin with different ones spread short inputs as well.
func NewRebalance(ctx context.Context, t *Type, senders []Sender, first int, opt RouterOptions) *Router {
	r := newRouter(ctx, t, senders, opt)
	r.next = first % len(senders)
	r.route = r.rebalance
	return r
}

// NewHash writes a record to the partition that owns its key's key group among
// maxParallelism groups. hash computes the hashes of the keys of a batch.
func NewHash(ctx context.Context, t *Type, senders []Sender, maxParallelism int, hash Hashes, opt RouterOptions) *Router {
	r := newRouter(ctx, t, senders, opt)
	r.hash = hash
	targets := make([]int32, maxParallelism)
	for g := range targets {
		targets[g] = int32(flow.SubtaskOf(flow.KeyGroup(g), maxParallelism, len(senders)))
	}
	r.division = newDivision(targets, len(senders))
	r.route = r.hashed
	return r
}

// Takes reports whether the router is one of records of t.
func (r *Router) Takes(t reflect.Type) bool { return r.typ.Go() == t }

// Take routes a lent batch: its records are copied. It blocks when a partition
// has no credit.
func (r *Router) Take(b *flow.Rows) error {
	if b.Values.Len > 0 {
		size := r.typ.MemSize(b.Values.Data, 1)
		if r.limit == 0 {
			r.measure(1, size)
		}
		// Records may have become much larger since the last batch was sent.
		if r.limit*size > maxGrowth*r.opt.BatchBytes {
			r.limit = max(1, maxGrowth*r.opt.BatchBytes/size)
		}
	}
	return r.route(b)
}

// maxGrowth is how many times as large as BatchBytes a batch may get where a record that comes is
// larger than those before. One such record among small ones has a batch sent early at worst.
const maxGrowth = 8

// measure sets the limit from the size of n records.
func (r *Router) measure(n, bytes int) {
	r.limit = r.opt.BatchSize
	if bytes > 0 {
		r.limit = min(r.limit, max(1, r.opt.BatchBytes*n/bytes))
	}
}

// Failing says, after a panic, that it was the key function's; "" where it was not.
func (r *Router) Failing() string {
	if r.keying == 0 {
		return ""
	}
	return fmt.Sprintf("the key of one of the %d records that it sent last", r.keying)
}

func (r *Router) rebalance(b *flow.Rows) error {
	n, p := b.Values.Len, len(r.senders)
	share, more := n/p, n%p
	for from := 0; from < n; {
		to := from + share
		if more > 0 {
			to++
			more--
		}
		if err := r.copyTo(r.next, b, from, to); err != nil {
			return err
		}
		from = to
		r.next = (r.next + 1) % p
	}
	return nil
}

// copyTo adds records [from, to) of b to the buffer of sender i.
func (r *Router) copyTo(i int, b *flow.Rows, from, to int) error {
	for from < to {
		buf := r.buffer(i)
		// One at least: the limit may have sunk below what is collected.
		n := max(1, min(to-from, r.limit-buf.Values.Len))
		if (len(b.Times) == 0) != (len(buf.Times) == 0) && buf.Values.Len > 0 {
			// Within one batch all records have a time or none has.
			if err := r.send(i); err != nil {
				return err
			}
			continue
		}
		r.layout.Grow(&buf.Values, n)
		r.layout.Copy(r.layout.At(buf.Values.Data, buf.Values.Len), r.layout.At(b.Values.Data, from), n)
		buf.Values.Len += n
		if len(b.Times) > 0 {
			buf.Times = append(buf.Times, b.Times[from:from+n]...)
		}
		from += n
		if buf.Values.Len >= r.limit {
			if err := r.send(i); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *Router) buffer(i int) *flow.Rows {
	if r.bufs[i] == nil {
		r.bufs[i] = r.senders[i].Buffer()
	}
	return r.bufs[i]
}

// send sends the buffer of sender i, and waits for credit if it has none.
func (r *Router) send(i int) error {
	if r.isShared(i) {
		return r.sendShared()
	}
	buf, bytes, err := r.take(i)
	if err != nil {
		return err
	}
	return r.senders[i].Send(r.ctx, buf, bytes)
}

// push is send that does not wait.
func (r *Router) push(i int) error {
	if r.isShared(i) {
		return r.pushShared()
	}
	buf, bytes, err := r.take(i)
	if err != nil {
		return err
	}
	return r.senders[i].Push(buf, bytes)
}

// take takes the buffer of sender i for sending, and counts it.
func (r *Router) take(i int) (buf *flow.Rows, bytes int, err error) {
	buf = r.bufs[i]
	r.bufs[i] = nil
	bytes = r.typ.MemSize(buf.Values.Data, buf.Values.Len)
	r.measure(buf.Values.Len, bytes)
	c := Count{Records: int64(buf.Values.Len)}
	if r.summer != nil {
		if c, err = r.summer.Batch(buf); err != nil {
			return nil, 0, err
		}
	}
	r.sent[i].Add(c)
	return buf, bytes, nil
}

// Counts appends what was sent so far.
func (r *Router) Counts(dst []Count) []Count { return append(dst, r.sent...) }

// Flush sends what is collected for partitions that have credit. It does not
// block: a task that waits for credit stays within reach of its mail.
func (r *Router) Flush() error {
	for _, f := range r.faulty {
		if err := f.Fault(); err != nil {
			return err
		}
	}
	for i, buf := range r.bufs {
		if buf != nil && buf.Values.Len > 0 && r.senders[i].Available() && (!r.isShared(i) || r.sharedAvailable()) {
			if err := r.send(i); err != nil {
				return err
			}
		}
	}
	for _, f := range r.flushers {
		f.Flush()
	}
	return nil
}

// Control sends what is collected and then c on all partitions. It does not block:
// what is collected goes beyond the credit where there is none. A task that waits
// here would not be in reach of an epoch that is to overtake what it waits for. It is
// bounded, for a task that finds no credit takes no more input, and then has nothing
// to send in front of the next control record.
func (r *Router) Control(c flow.Control) error {
	for i, buf := range r.bufs {
		if buf != nil && buf.Values.Len > 0 {
			if err := r.push(i); err != nil {
				return err
			}
		}
	}
	for _, s := range r.senders {
		s.Control(c)
	}
	return nil
}

// Available reports whether all partitions have credit.
func (r *Router) Available() bool {
	for _, s := range r.senders {
		if !s.Available() {
			return false
		}
	}
	return true
}

// Notify sets what is called when a partition's credit comes back.
func (r *Router) Notify(f func()) {
	for _, s := range r.senders {
		s.Notify(f)
	}
}
