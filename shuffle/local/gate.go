package local

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/layout"
	"github.com/weirflow/weir/internal/base/invariants"
	"github.com/weirflow/weir/shuffle"
)

// Options configure a Gate; the zero value works.
type Options struct {
	// Credit is the number of bytes that each channel may hold. Default
	// shuffle.CreditOf the number of channels.
	Credit int
	// Hashes says that Counts have sums.
	Hashes bool
	// Rand, where set, chooses the channel to read from next: tests explore orders
	// with it. Default: in the order in which channels got something.
	Rand *rand.Rand
}

// ensureDefaults fills what is not set, for a gate of n channels.
func (o *Options) ensureDefaults(n int) {
	if o.Credit <= 0 {
		o.Credit = shuffle.CreditOf(n)
	}
}

// Gate is the consumer's end; it implements shuffle.Gate.
type Gate struct {
	typ      *shuffle.Type
	layout   *layout.Type
	opt      Options
	channels []*channel
	receiver any
	receive  func(*flow.Rows) error // by which batches get there
	// taken is the batch that the receiver was given last. It goes back to its
	// channel with the next call, under the lock that is taken then anyhow.
	taken     *flow.Rows
	takenFrom *channel
	takenSize int
	takenLent bool
	// counts is what was handed over, by channel. It belongs to the consumer.
	counts []shuffle.Count
	summer *shuffle.Summer     // nil where only records are counted
	logs   []*shuffle.Recorder // by channel, nil where nothing is logged
	// arrived is the number of barriers in mu.arrived.
	arrived atomic.Int32
	// readable is the number of channels in ready, for a look without the lock.
	readable atomic.Int32
	// received is the bytes that came.
	received atomic.Int64
	// lent is the bytes that are queued and of which the credit was given back already. It is
	// changed under the lock and read without it.
	lent atomic.Int64

	mu struct {
		sync.Mutex
		ready  []int32 // channels that have something and are not blocked, each once
		notify func()
		// arrived are barriers that are queued and have not been told of.
		arrived []shuffle.Arrival
		err     error // why a channel will bring nothing more
		closed  bool
	}
}

// NewGate makes a gate with n channels, and returns with it the senders that feed
// them.
func NewGate(t *shuffle.Type, n int, opt Options) (*Gate, []shuffle.Sender) {
	opt.ensureDefaults(n)
	g := &Gate{typ: t, layout: t.Layout(), opt: opt, counts: make([]shuffle.Count, n), logs: make([]*shuffle.Recorder, n)}
	if opt.Hashes {
		g.summer = shuffle.NewSummer(t.Type)
	}
	senders := make([]shuffle.Sender, n)
	for i := range n {
		c := &channel{gate: g, index: i}
		c.credit = sync.NewCond(&g.mu.Mutex)
		g.channels = append(g.channels, c)
		senders[i] = c
	}
	return g, senders
}

// Attach sets the receiver.
func (g *Gate) Attach(receiver any) error {
	receive := g.typ.Entry(receiver)
	if receive == nil {
		return fmt.Errorf("shuffle/local: gate of %s cannot feed %T", g.typ.Go(), receiver)
	}
	g.receiver = receiver
	g.receive = receive
	return nil
}

// Channels is the number of channels.
func (g *Gate) Channels() int { return len(g.channels) }

// Ready reports whether Next would find something.
func (g *Gate) Ready() bool { return g.readable.Load() > 0 }

// Notify sets what is called when an empty gate gets something.
func (g *Gate) Notify(f func()) {
	g.mu.Lock()
	g.mu.notify = f
	g.mu.Unlock()
}

// Next hands the next batch to the receiver, or returns the next control record.
func (g *Gate) Next() (shuffle.Event, bool, error) {
	g.mu.Lock()
	starved := g.giveBackLocked()
	c := g.nextLocked()
	if c == nil || g.mu.err != nil {
		err := g.mu.err
		g.mu.Unlock()
		if starved != nil {
			starved()
		}
		return shuffle.Event{}, false, err
	}
	it := c.queue.pop()
	if c.queue.len() > 0 {
		g.listLocked(c)
	}
	switch {
	case it.batch != nil:
		g.taken = it.batch
		g.takenFrom = c
		g.takenSize = it.bytes
		g.takenLent = it.lent
		if it.lent {
			g.lent.Add(-int64(it.bytes))
		}
	case it.control.Kind == flow.ControlBarrier:
		g.readLocked(c.index, it.control.Barrier)
	}
	g.mu.Unlock()
	if starved != nil {
		starved()
	}
	e := shuffle.Event{Channel: c.index, Control: it.control}
	if it.batch == nil {
		return e, true, nil
	}
	e.Records = it.batch.Values.Len
	if err := g.count(c.index, it.batch); err != nil {
		return e, true, err
	}
	if log := g.logs[c.index]; log != nil {
		log.Add(it.batch)
	}
	if err := g.receive(it.batch); err != nil {
		// The batch stays as it is: the message about the failure shows its record.
		return e, true, err
	}
	it.batch.Reset(g.layout)
	g.mangle(it.batch)
	return e, true, nil
}

// count enters a batch that is handed over into the books.
func (g *Gate) count(channel int, b *flow.Rows) (err error) {
	n := shuffle.Count{Records: int64(b.Values.Len)}
	if g.summer != nil {
		if n, err = g.summer.Batch(b); err != nil {
			return err
		}
	}
	g.counts[channel].Add(n)
	return nil
}

// Counts appends what was handed over so far.
func (g *Gate) Counts(dst []shuffle.Count) []shuffle.Count { return append(dst, g.counts...) }

// mangle makes whoever kept a lent batch read what nobody wrote.
func (g *Gate) mangle(b *flow.Rows) {
	if invariants.Enabled {
		if b.Values.Cap > 0 {
			g.layout.Clear(b.Values.Data, b.Values.Cap)
		}
		invariants.Values(b.Times, poison)
		invariants.Values(b.Hashes, poison)
	}
}

// poison is a time and a hash that no record has.
const poison = 0x0ddba11_0ddba11

// nextLocked takes the channel to read from off the ready list.
func (g *Gate) nextLocked() *channel {
	n := len(g.mu.ready)
	if n == 0 {
		return nil
	}
	at := 0
	if g.opt.Rand != nil {
		at = g.opt.Rand.IntN(n)
	}
	c := g.channels[g.mu.ready[at]]
	copy(g.mu.ready[at:], g.mu.ready[at+1:])
	g.mu.ready = g.mu.ready[:n-1]
	g.readable.Add(-1)
	c.listed = false
	return c
}

// giveBackLocked returns the memory and the credit of the batch taken last. It
// returns what must be called, without the lock, where the producer waits for it.
func (g *Gate) giveBackLocked() (notify func()) {
	if g.taken == nil {
		return nil
	}
	c := g.takenFrom
	if len(c.free)*g.takenSize <= g.opt.Credit {
		c.free = append(c.free, g.taken)
	}
	g.taken = nil
	g.takenFrom = nil
	if g.takenLent {
		return nil
	}
	if woken := c.freeLocked(g.takenSize); woken != nil {
		return woken
	}
	return c.taken
}

// listLocked notes that c has something to read.
func (g *Gate) listLocked(c *channel) (wasEmpty bool) {
	if c.listed || c.blocked {
		return false
	}
	c.listed = true
	g.mu.ready = append(g.mu.ready, int32(c.index))
	return g.readable.Add(1) == 1
}

// Block stops and resumes taking from a channel.
func (g *Gate) Block(i int, blocked bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	c := g.channels[i]
	c.blocked, c.lending = blocked, false
	switch {
	case blocked && c.listed:
		for at, ci := range g.mu.ready {
			if int(ci) == i {
				g.mu.ready = append(g.mu.ready[:at], g.mu.ready[at+1:]...)
				break
			}
		}
		c.listed = false
		g.readable.Add(-1)
	case !blocked && c.queue.len() > 0:
		g.listLocked(c)
	}
}

// Queued is the number of bytes that wait.
func (g *Gate) Queued() int {
	n := 0
	for _, c := range g.channels {
		n += int(c.used.Load())
	}
	return n + int(g.lent.Load())
}

// Received is the number of bytes that came.
func (g *Gate) Received() int64 { return g.received.Load() }

// Close makes senders fail and drops what is queued.
func (g *Gate) Close() {
	g.mu.Lock()
	g.mu.closed = true
	g.mu.err = nil
	var notify []func()
	for _, c := range g.channels {
		if c.gone != nil {
			notify = append(notify, c.gone)
			c.gone = nil
		}
		c.queue = queue{}
		c.free = nil
		c.listed, c.starved = false, false
		c.used.Store(0)
		c.credit.Broadcast()
		if c.notify != nil {
			notify = append(notify, c.notify)
		}
	}
	g.mu.ready = nil
	g.mu.arrived = nil
	g.readable.Store(0)
	g.arrived.Store(0)
	g.lent.Store(0)
	g.taken = nil
	g.takenFrom = nil
	g.mu.Unlock()
	for _, f := range notify {
		f()
	}
}
