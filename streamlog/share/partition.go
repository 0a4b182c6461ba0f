// Package share tracks the delivery of a partition's records to the members of a share group (KIP-932).
//
//	available ─acquire─► acquired ─accept, reject─► done
//	    ▲─ release, or the lock expires ─┘ (done instead, at the delivery limit)
//
// Invariants:
//
//  1. A record is locked by at most one member, and only that member can acknowledge it.
//  2. A record is done only if it was accepted, rejected, skipped, or delivered as often as the limit allows.
//  3. The stored form has every record that is not done as available.
//
// A Partition has no goroutines, clocks or I/O. It may be used by one goroutine at a time.
package share

import (
	"errors"
	"math"
	"slices"
	"sort"
	"time"
)

// No new records are delivered while a partition has this many runs, or this many delivered offsets that are not done.
const (
	maxRuns       = 2000
	maxUnfinished = 20_000
)

// run is a range of offsets with the same state. It begins where the previous one ends.
type run struct {
	end int64
	state
}

type state struct {
	done       bool
	deliveries int16
	// member holds the lock until the deadline, in Unix milliseconds. It is empty unless the records are acquired.
	member   string
	deadline int64
}

func (s state) available() bool { return !s.done && s.member == "" }

// Partition is the state of one group in one partition.
type Partition struct {
	// Changed is set when the stored form is outdated, and Exhausted counts the offsets that reach the delivery limit. The
	// caller resets both.
	Changed   bool
	Exhausted int64

	start int64
	// runs is never empty. The last one has all records that have never been delivered.
	runs []run
}

// Lease has the terms on which a member acquires records.
type Lease struct {
	Member        string
	Until         time.Time
	DeliveryLimit int16
}

// Delivery is a range of acquired offsets, without its end.
type Delivery struct {
	Start, End int64
	Count      int16
}

// Progress has the results of [Partition.Start] and [Partition.Lag].
type Progress struct{ Start, Lag int64 }

// New returns a partition whose records are available from an offset on.
func New(start int64) *Partition {
	return &Partition{start: start, runs: []run{{end: math.MaxInt64}}}
}

// Clone returns an independent copy of the state.
func (p *Partition) Clone() *Partition { return &Partition{start: p.start, runs: slices.Clone(p.runs)} }

// Start returns the offset of the first record that is not done.
func (p *Partition) Start() int64 { return p.start }

func (p *Partition) startOf(i int) int64 {
	if i == 0 {
		return p.start
	}
	return p.runs[i-1].end
}

// Lag returns the number of offsets before an end that are not done.
func (p *Partition) Lag(end int64) (n int64) {
	for i, r := range p.runs {
		if !r.done {
			n += max(min(r.end, end)-p.startOf(i), 0)
		}
	}
	return n
}

// Next returns the offset of the first record that can be acquired, or the greatest integer if too many are in flight.
func (p *Partition) Next() int64 {
	i := slices.IndexFunc(p.runs, func(r run) bool { return r.available() })
	if i == len(p.runs)-1 && p.crowded() {
		return math.MaxInt64
	}
	return p.startOf(i)
}

func (p *Partition) crowded() bool {
	return len(p.runs) >= maxRuns || p.Lag(p.startOf(len(p.runs)-1)) >= maxUnfinished
}

func (p *Partition) find(offset int64) int {
	return sort.Search(len(p.runs)-1, func(i int) bool { return p.runs[i].end > offset })
}

// split returns the index of a run that begins at an offset, or 0 for an offset before the start.
func (p *Partition) split(offset int64) int {
	i := p.find(offset)
	if p.startOf(i) >= offset {
		return i
	}
	p.runs = slices.Insert(p.runs, i, run{offset, p.runs[i].state})
	return i + 1
}

// merge joins equal neighbours, and advances the start.
func (p *Partition) merge() {
	kept := p.runs[:0]
	for _, r := range p.runs {
		switch n := len(kept); {
		case n == 0 && r.done:
			p.start = r.end
		case n > 0 && kept[n-1].state == r.state:
			kept[n-1].end = r.end
		default:
			kept = append(kept, r)
		}
	}
	p.runs = kept
}

// Acquire locks up to limit of the available records in a range, and returns them with their number. A record's last delivery
// has a response of its own, so that a record which crashes its consumers does not use up the attempts of its neighbours.
// empty says that the response has no records yet, and alone that it must get no more.
func (p *Partition) Acquire(l Lease, start, end, limit int64, empty bool) (out []Delivery, n int64, alone bool) {
	defer p.merge()
	crowded := p.crowded()
	for i := p.split(start); p.startOf(i) < end && n < limit && !alone; i++ {
		r, first := p.runs[i], p.startOf(i)
		if !r.available() {
			continue
		}
		size := min(min(r.end, end)-first, limit-n)
		if alone = l.DeliveryLimit > 2 && r.deliveries >= l.DeliveryLimit-1; alone {
			size = 1
		}
		if alone && (n > 0 || !empty) || crowded && r.end == math.MaxInt64 {
			break
		}
		p.split(first + size)
		p.runs[i].state = state{deliveries: r.deliveries + 1, member: l.Member, deadline: l.Until.UnixMilli()}
		n += size
		out = append(out, Delivery{first, first + size, r.deliveries + 1})
	}
	return out, n, alone
}

// Skip finishes the available offsets in a range, which have no records.
func (p *Partition) Skip(start, end int64) {
	if end <= p.start {
		return
	}
	for i, last := p.split(start), p.split(end); i < last; i++ {
		if p.runs[i].available() {
			p.runs[i].state = state{done: true}
			p.Changed = true
		}
	}
	p.merge()
}

// Release unlocks the records of a member, if it is not empty, and those whose locks have expired.
func (p *Partition) Release(member string, now time.Time, deliveryLimit int16) {
	for i, r := range p.runs {
		if r.member != "" && (r.member == member || r.deadline <= now.UnixMilli()) {
			p.release(i, deliveryLimit)
		}
	}
	p.merge()
}

func (p *Partition) release(i int, deliveryLimit int16) {
	r := &p.runs[i]
	r.state = (state{deliveries: r.deliveries})
	p.Changed = true
	if r.deliveries >= deliveryLimit {
		r.state, p.Exhausted = state{done: true}, p.Exhausted+r.end-p.startOf(i)
	}
}

// Outcome is a type of acknowledgement, as Kafka numbers them.
type Outcome int8

// The outcomes. Gap is for an offset without a record.
const (
	Gap Outcome = iota
	Accept
	Release
	Reject
	Renew
)

// Ack acknowledges a range of offsets, without its end.
type Ack struct {
	Start, End int64
	Outcome    Outcome
}

// ErrNotAcquired is the error of [Partition.Acknowledge].
var ErrNotAcquired = errors.New("the member does not hold the lock of a record; acknowledge within share.record.lock.duration.ms")

// Acknowledge applies all or none of some sorted, disjoint acknowledgements.
func (p *Partition) Acknowledge(l Lease, acks []Ack) error {
	for _, a := range acks {
		for i := p.find(a.Start); a.Start < p.start || p.startOf(i) < a.End; i++ {
			if a.Start < p.start || p.runs[i].member != l.Member {
				return ErrNotAcquired
			}
		}
	}
	for _, a := range acks {
		for i, last := p.split(a.Start), p.split(a.End); i < last; i++ {
			switch a.Outcome {
			case Release:
				p.release(i, l.DeliveryLimit)
			case Renew:
				p.runs[i].deadline = l.Until.UnixMilli()
			case Gap, Accept, Reject:
				p.runs[i].state = state{done: true}
				p.Changed = true
			}
		}
	}
	p.merge()
	return nil
}
