package join

import (
	"slices"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/state/rows"
)

const (
	// maxBufferBytes bounds an [intervalBuffer], and with it the pause at a checkpoint.
	maxBufferBytes = 32 << 20
	// A row is buffered for at most twice bufferPeriod, so that state queries find it and an idle join holds no memory.
	bufferPeriod = 250 * time.Millisecond
	// maxSkipped is the number of buffered rows that a probe may examine in vain. The tables are ordered by time, so they
	// serve such a key better.
	maxSkipped = 1024
)

// intervalBuffer holds the latest rows of an interval join, which enter the tables only if they live long enough. While a
// job works through a backlog, most rows expire within milliseconds. A row that a later match would mark or delete is never
// buffered.
type intervalBuffer struct {
	recent [2]recentRows
	found  []*recentRow
	memory *mempool.Reservation
	task   operator.Task
	timer  *time.Timer // nil unless rows are ageing
	// busy is set while the join uses its cursors, because the task also runs mail while the output is blocked.
	busy bool
}

// bufferRow adds a row to the buffer, and moves the oldest rows to the tables if memory is short.
func (j *intervalJoin) bufferRow(side int, k rows.Key, at flow.Time, row string) {
	if j.timer == nil {
		j.scheduleAgeing()
	}
	if !j.recent[side].add(tagOf(k.Hash, j.sliceOf(at)), k.Key, row, at) {
		return
	}
	for !j.reserve() {
		for side := range j.recent {
			q := &j.recent[side]
			j.storeBuffered(side, q.removed+1+(q.added-q.removed)/16)
		}
	}
}

// reserve reports whether the buffer may keep its size.
func (b *intervalBuffer) reserve() bool {
	size := b.recent[0].bytes() + b.recent[1].bytes()
	if size == 0 {
		b.memory.Free()
		return true
	}
	return size <= maxBufferBytes && b.memory.TryResize(size)
}

// scheduleAgeing makes the task store the rows that are buffered now, after a period.
func (j *intervalJoin) scheduleAgeing() {
	until := [2]int64{j.recent[0].added, j.recent[1].added}
	j.timer = time.AfterFunc(bufferPeriod, func() {
		j.task.Mail(func() error {
			j.age(until)
			return nil
		})
	})
}

func (j *intervalJoin) age(until [2]int64) {
	j.timer = nil
	if !j.busy {
		j.storeBuffered(0, until[0])
		j.storeBuffered(1, until[1])
		j.reserve()
	}
	if j.recent[0].bytes()+j.recent[1].bytes() > 0 {
		j.scheduleAgeing()
	}
}

// storeBuffered moves the rows of a side up to a number to its table.
func (j *intervalJoin) storeBuffered(side int, until int64) {
	q := &j.recent[side]
	for r := q.oldest(); r != nil && q.removed < until; r = q.oldest() {
		if j.expiry(side, r.at) > j.CurrentWatermark {
			j.store(side, rows.Key{Hash: base.HashKey(r.key()), Key: r.key()}, r.at, r.row(), 1, true)
		}
		q.remove()
		if q.removed%scanStep == 0 {
			j.State.Step()
		}
	}
	if q.empty() {
		q.free()
	}
}

// dropBuffered removes the oldest rows of a side for as long as they have expired.
func (j *intervalJoin) dropBuffered(side int) {
	q := &j.recent[side]
	for r := q.oldest(); r != nil && j.expiry(side, r.at) <= j.CurrentWatermark; r = q.oldest() {
		q.remove()
	}
}

// probeBuffer joins a row with the buffered rows that the other side has in one slice and in a range of times.
func (j *intervalJoin) probeBuffer(side int, k rows.Key, row string, earliest, latest flow.Time) (matched bool, _ error) {
	q := &j.recent[1-side]
	tag := tagOf(k.Hash, k.Slice)
	skipped := 0
	for r := q.latest(tag); r != nil; r = q.at(r.previous) {
		if r.tag != tag || r.at < earliest || r.at > latest || r.key() != k.Key {
			skipped++
			continue
		}
		match, err := j.matches(side, row, r.row(), 1)
		if err != nil || match && j.filtering() {
			return match, err
		}
		if match {
			j.found = append(j.found, r)
		}
	}
	for _, r := range slices.Backward(j.found) {
		matched = true
		if err := j.emit(side, row, r.row(), 1); err != nil {
			return true, err
		}
	}
	j.found = slices.Delete(j.found, 0, len(j.found))
	if skipped > maxSkipped {
		j.storeBuffered(1-side, q.added)
	}
	return matched, nil
}

// Barrier stores the buffered rows, unless the barrier takes no snapshot.
func (j *intervalJoin) Barrier(b flow.Barrier) ([]byte, error) {
	if b.Kind != flow.BarrierFlush {
		for side := range j.recent {
			j.storeBuffered(side, j.recent[side].added)
		}
	}
	return j.timedJoin.Barrier(b)
}

func (j *intervalJoin) Close() error {
	if j.timer != nil {
		j.timer.Stop()
	}
	if j.memory != nil {
		j.memory.Free()
	}
	return j.timedJoin.Close()
}
