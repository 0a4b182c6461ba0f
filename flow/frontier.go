package flow

import (
	"fmt"
	"slices"
	"strings"
)

// Frontier combines the watermarks of several inputs. The combined watermark never decreases.
//
//   - While some inputs are active, the combined watermark is the minimum of their watermarks. Inputs that are idle or
//     have ended do not hold it back.
//   - While no input is active but some are idle, it is the maximum watermark of the idle inputs. The order in which
//     they became idle therefore does not matter, although the last one may have the lowest watermark. An input is idle
//     when the watermark must not wait for it: its source has no split, or the user's idle timeout has passed. An input
//     that is about to have records stays active.
//   - Once all inputs have ended, it is MaxTime, provided that each input sent MaxTime before its end.
//
// MaxTime marks the end of an input and is not treated as a timestamp: the end of one input says nothing about idle
// inputs, which may resume. The watermark that an input had reached before its end is not used either: a price table
// that contains next year's prices must not advance an idle stream to next year.
type Frontier struct {
	inputs []frontierInput
	groups []group
	ending []bool // of each chain, whether a member is over
	time   Time
	idle   bool
}

// group is what its members come to.
type group struct {
	after  []int // the groups whose members wake before its own, by index
	active bool  // a member is
	woken  bool  // a member is that its own wake after
	least  Time  // of the members that are not over
	limit  Time  // how far its members' time counts while all are idle
}

type frontierInput struct {
	time        Time
	idle, ended bool
	group       int // 0 if in none
	chain       int // 0 if in none
}

// over reports whether nothing more is expected of the input.
func (in *frontierInput) over() bool { return in.ended || in.time == MaxTime }

// NewFrontier returns a frontier of n inputs, all active at MinTime.
func NewFrontier(n int) *Frontier {
	f := &Frontier{inputs: make([]frontierInput, n), time: MinTime}
	for i := range f.inputs {
		f.inputs[i].time = MinTime
	}
	return f
}

// Together declares that inputs [from, to) belong to a group, numbered from 1, whose members become idle and active
// together, because they come from tasks that all receive the same watermarks from the same sources. A member that is
// idle while another is active is about to become active too, and may have older records in flight, so it is not
// excluded until all members are idle. They then count as one input with the minimum of their watermarks, because the
// slowest member may be about to become active for records that the others have already processed.
func (f *Frontier) Together(group, from, to int) {
	f.Apart(group, from, to)
	f.After(group, group)
}

// Apart declares that inputs [from, to) belong to a group, numbered from 1, whose members receive independent input,
// such as the subtasks of a source, each with its own splits.
func (f *Frontier) Apart(number, from, to int) {
	f.grow(number)
	for i := from; i < to; i++ {
		f.inputs[i].group = number
	}
}

// After declares that the members of a group receive everything that another group receives, but by a longer path, as
// when windows over a stream are combined with that stream. Whenever a member of the other group is active, they are
// active or about to become active.
func (f *Frontier) After(number, other int) {
	f.grow(max(number, other))
	if g := &f.groups[number-1]; !slices.Contains(g.after, other-1) {
		g.after = append(g.after, other-1)
	}
}

func (f *Frontier) grow(groups int) {
	for len(f.groups) < groups {
		f.groups = append(f.groups, group{})
	}
}

// Siblings declares that inputs [from, to) come from one chain, numbered from 1. Its subtasks end together, when no
// upstream source has anything left to read. A subtask that is idle while another has ended is about to end too, and
// records that are buffered upstream until the end of input have yet to arrive, so it is no longer excluded.
func (f *Frontier) Siblings(chain, from, to int) {
	for len(f.ending) < chain {
		f.ending = append(f.ending, false)
	}
	for i := from; i < to; i++ {
		f.inputs[i].chain = chain
	}
}

// Time returns the combined watermark.
func (f *Frontier) Time() Time { return f.time }

// Idle reports whether no input is active: all are idle or have ended, and at least one is idle.
func (f *Frontier) Idle() bool { return f.idle }

// Ended reports whether all inputs have ended.
func (f *Frontier) Ended() bool {
	for i := range f.inputs {
		if !f.inputs[i].ended {
			return false
		}
	}
	return true
}

// Watermark records the watermark t of input i and marks the input active. It reports whether the combined watermark
// advanced. A watermark that is lower than the input's previous one is ignored.
func (f *Frontier) Watermark(i int, t Time) bool {
	in := &f.inputs[i]
	in.idle = false
	if t > in.time {
		in.time = t
	}
	return f.update()
}

// SetIdle marks input i as idle, which may advance the combined watermark.
func (f *Frontier) SetIdle(i int) bool {
	f.inputs[i].idle = true
	return f.update()
}

// SetActive marks input i as active again. Its watermark is included again, but the combined watermark does not
// decrease.
func (f *Frontier) SetActive(i int) bool {
	if !f.inputs[i].idle {
		return false
	}
	f.inputs[i].idle = false
	return f.update()
}

// End marks the end of input i, which then no longer holds back the watermark.
func (f *Frontier) End(i int) bool {
	f.inputs[i].ended = true
	return f.update()
}

// InputEnded reports whether input i has ended.
func (f *Frontier) InputEnded(i int) bool { return f.inputs[i].ended }

func (f *Frontier) update() bool {
	least := MaxTime
	active := false
	idle := false
	ended, greatest := MaxTime, MinTime
	for g := range f.groups {
		f.groups[g] = group{after: f.groups[g].after, least: MaxTime, limit: MaxTime}
	}
	clear(f.ending)
	for i := range f.inputs {
		in := &f.inputs[i]
		switch {
		case in.over():
			if in.chain > 0 {
				f.ending[in.chain-1] = true
			}
		case in.group > 0:
			g := &f.groups[in.group-1]
			g.active = g.active || !in.idle
			g.least = min(g.least, in.time)
		}
	}
	for i := range f.groups {
		g := &f.groups[i]
		for _, other := range g.after {
			o := &f.groups[other]
			g.woken = g.woken || o.active
			o.limit = min(o.limit, g.least)
		}
	}
	for i := range f.inputs {
		in := &f.inputs[i]
		switch {
		case in.over():
			ended = min(ended, in.time)
		case in.idle && (in.group == 0 || !f.groups[in.group-1].woken) && (in.chain == 0 || !f.ending[in.chain-1]):
			idle = true
			reached := in.time
			if in.group > 0 {
				reached = min(reached, f.groups[in.group-1].limit)
			}
			greatest = max(greatest, reached)
		default:
			active = true
			least = min(least, in.time)
		}
	}
	f.idle = !active && idle
	switch {
	case active:
	case idle:
		least = greatest
	default:
		least = ended
	}
	if least > f.time {
		f.time = least
		return true
	}
	return false
}

// Describe formats the frontier for test scripts, with one field per input.
func (f *Frontier) Describe() string {
	var b strings.Builder
	fmt.Fprintf(&b, "time=%s idle=%t [", f.time, f.idle)
	for i, in := range f.inputs {
		if i > 0 {
			b.WriteByte(' ')
		}
		b.WriteString(in.time.String())
		if in.idle {
			b.WriteString("(idle)")
		}
		if in.ended {
			b.WriteString("(ended)")
		}
	}
	b.WriteByte(']')
	return b.String()
}
