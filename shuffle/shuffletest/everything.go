package shuffletest

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/weirflow/weir/flow"
)

// everything has several producers and one consumer that blocks and unblocks
// channels as alignment does, and checks each channel's line.
func everything(t *testing.T, make Transport) {
	for seed := range uint64(12) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { scramble(t, make, seed) })
	}
}

// line is what a producer has sent, or a consumer has seen, of one channel.
type line struct {
	seq       int
	watermark flow.Time
	barriers  flow.Epoch
	ended     bool
}

func scramble(t *testing.T, make Transport, seed uint64) {
	const epochs, most = 15, 40
	rng := source(seed)
	n := 1 + rng.IntN(4)
	o := Options{Credit: 1 + rng.IntN(4000), BatchSize: 1 + rng.IntN(8)}
	if seed%2 == 1 {
		o.Rand = source(seed + 1000)
	}
	g, senders := make.open(t, n, o)
	c := newConsumer(t, g)
	seen := makeLines(n)
	c.batch = func(_ int, b *flow.Batch[Record]) error {
		l := &seen[b.Values[0].From]
		for i, r := range b.Values {
			if r.Seq != l.seq || r.Text != "record" || b.Time(i) != flow.Time(r.Seq) || b.Time(i) <= l.watermark {
				return fmt.Errorf("record %+v at %v, after %+v", r, b.Time(i), *l)
			}
			l.seq++
		}
		return nil
	}
	sent := makeLines(n)
	var queuedMost atomic.Int64
	var wg sync.WaitGroup
	for i, s := range senders {
		rng := source(seed<<8 + uint64(i))
		wg.Go(func() { sent[i] = produce(c.ctx, t, s, i, epochs, most, o, rng) })
	}
	aligned, waiting := flow.Epoch(0), 0
	for ended := 0; ended < n; {
		e, ok := c.next()
		if !ok {
			t.Errorf("stuck: seen %+v, aligned %d, %d bytes queued", seen, aligned, g.Queued())
			break
		}
		queuedMost.Store(max(queuedMost.Load(), int64(g.Queued())))
		l := &seen[e.Channel]
		switch {
		case e.Records > 0:
		case e.Control.Kind == flow.ControlWatermark:
			if e.Control.Time < l.watermark || int(e.Control.Time) >= l.seq {
				t.Errorf("%s on channel %d after %+v", e.Control, e.Channel, *l)
			}
			l.watermark = e.Control.Time
		case e.Control.Kind == flow.ControlBarrier:
			if e.Control.Barrier.Epoch != aligned+1 {
				t.Errorf("%s on channel %d while %d is next", e.Control, e.Channel, aligned+1)
			}
			l.barriers++
			g.Block(e.Channel, true)
			waiting++
			if waiting == n {
				aligned++
				waiting = 0
				for i := range n {
					g.Block(i, false)
				}
			}
		case e.Control.Kind == flow.ControlEnd:
			l.ended = true
			ended++
		}
	}
	g.Close()
	wg.Wait()
	for i, c := range g.Counts(nil) {
		if !t.Failed() && c.Records != int64(sent[i].seq) {
			t.Errorf("channel %d: %d records were sent and %d counted", i, sent[i].seq, c.Records)
		}
	}
	for i := range n {
		if !t.Failed() && seen[i] != sent[i] {
			t.Errorf("channel %d: sent %+v, seen %+v", i, sent[i], seen[i])
		}
	}
	if limit := int64(n * (o.Credit + 1<<12)); queuedMost.Load() > limit {
		t.Errorf("%d bytes were queued in %d channels of %d", queuedMost.Load(), n, o.Credit)
	}
}

func makeLines(n int) []line {
	l := make([]line, n)
	for i := range l {
		l[i].watermark = flow.MinTime
	}
	return l
}
