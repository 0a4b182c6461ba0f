package spill

import (
	"context"
	"sync"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/shuffle"
)

// Sub-partitions are read in steps, where the reader is asked to: the next one begins when the
// consumer has taken all that there is of the last from all outputs. So a consumer can be done with
// some keys before it has seen others, and needs memory for these alone. It hears of the end of a
// step by a watermark before all times that a record may have.

// stepTime is the watermark behind the sub-partitions before end.
func stepTime(end int) flow.Time { return flow.MinTime + flow.Time(end) }

// IsStep reports whether a watermark says no more than that a step is over: no record follows of a key
// that has come.
func IsStep(t flow.Time) bool { return t > flow.MinTime && t <= flow.MinTime+flow.MaxMaxParallelism }

// divide is a range in at most n parts.
func (r Range) divide(n int) (parts []Range) {
	all := r.End - r.First
	n = max(1, min(n, all))
	for i := range n {
		parts = append(parts, Range{r.First + i*all/n, r.First + (i+1)*all/n})
	}
	return parts
}

// pacer is a gate that tells when a step was taken by all channels.
type pacer struct {
	shuffle.Gate
	left   int // channels that have more of this step
	taken  chan struct{}
	closed chan struct{}
	once   sync.Once
}

func newPacer(g shuffle.Gate) *pacer {
	return &pacer{Gate: g, left: g.Channels(), taken: make(chan struct{}, 1), closed: make(chan struct{})}
}

// Next is the gate's.
func (p *pacer) Next() (shuffle.Event, bool, error) {
	e, ok, err := p.Gate.Next()
	if ok && e.Records == 0 && e.Control.Kind == flow.ControlWatermark && IsStep(e.Control.Time) {
		p.left--
		if p.left == 0 {
			p.left = p.Channels()
			p.taken <- struct{}{} // there is room: the next step ends later
		}
	}
	return e, ok, err
}

// Close is the gate's.
func (p *pacer) Close() {
	p.once.Do(func() { close(p.closed) })
	p.Gate.Close()
}

// wait waits for the end of a step.
func (p *pacer) wait(ctx context.Context) error {
	select {
	case <-p.taken:
		return nil
	case <-p.closed:
		return shuffle.ErrClosed
	case <-ctx.Done():
		return ctx.Err()
	}
}
