package share

import (
	"errors"
	"math"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// TestModel compares a partition with a state for each offset.
func TestModel(t *testing.T) {
	const size = 12
	rapid.Check(t, func(t *rapid.T) {
		p, now, limit := New(0), time.UnixMilli(1), rapid.Int16Range(1, 4).Draw(t, "limit")
		var records [size + 1]state
		draw := func(t *rapid.T) (l Lease, start, end int64) {
			start = rapid.Int64Range(0, size-1).Draw(t, "start")
			return Lease{rapid.SampledFrom([]string{"a", "b"}).Draw(t, "member"), now.Add(2 * time.Millisecond), limit}, start,
				rapid.Int64Range(start+1, size).Draw(t, "end")
		}
		release := func(r *state) { r.member, r.done = "", r.deliveries >= limit }
		t.Repeat(map[string]func(*rapid.T){
			"acquire": func(t *rapid.T) {
				l, start, end := draw(t)
				got, n, _ := p.Acquire(l, start, end, 5, true)
				if (n > 0) != slices.ContainsFunc(records[start:end], state.available) || n > 5 {
					t.Fatalf("acquired %v", got)
				}
				for _, d := range got {
					for i := d.Start; i < d.End; i++ {
						if r := records[i]; i < start || i >= end || !r.available() || d.Count != r.deliveries+1 || limit > 2 && d.Count == limit && n > 1 {
							t.Fatalf("acquired %v, but offset %d is %+v", got, i, r)
						}
						records[i] = state{false, d.Count, l.Member, l.Until.UnixMilli()}
					}
				}
			},
			"acknowledge": func(t *rapid.T) {
				l, start, end := draw(t)
				outcome := Outcome(rapid.IntRange(0, 4).Draw(t, "outcome"))
				err := p.Acknowledge(l, []Ack{{start, end, outcome}})
				if errors.Is(err, ErrNotAcquired) != slices.ContainsFunc(records[start:end], func(r state) bool { return r.member != l.Member }) {
					t.Fatalf("the error is %v", err)
				}
				for i := start; i < end && err == nil; i++ {
					records[i].deadline = l.Until.UnixMilli()
					if outcome == Release {
						release(&records[i])
					} else if outcome != Renew {
						records[i] = state{done: true}
					}
				}
			},
			"skip": func(t *rapid.T) {
				_, start, _ := draw(t)
				p.Skip(start, start+1)
				records[start].done = records[start].member == ""
			},
			"release": func(t *rapid.T) {
				member := rapid.SampledFrom([]string{"a", ""}).Draw(t, "member")
				now = now.Add(time.Millisecond)
				p.Release(member, now, limit)
				for i, r := range records {
					if r.member != "" && (r.member == member || r.deadline <= now.UnixMilli()) {
						release(&records[i])
					}
				}
			},
			"fail over": func(t *rapid.T) {
				var err error
				if p, err = Decode(p.Encode()); err != nil {
					t.Fatal(err)
				}
				for i, r := range records {
					if r.member != "" {
						records[i] = state{deliveries: r.deliveries - 1}
					}
				}
			},
			"": func(t *rapid.T) {
				want := [3]int{slices.IndexFunc(records[:], func(r state) bool { return !r.done }), slices.IndexFunc(records[:], state.available),
					len(slices.DeleteFunc(slices.Clone(records[:size]), func(r state) bool { return r.done }))}
				if got := [3]int{int(p.Start()), int(p.Next()), int(p.Lag(size))}; got != want {
					t.Fatalf("the start, the next offset and the lag are %v, want %v", got, want)
				}
			},
		})
	})
}

func TestRecordsInFlightAreBounded(t *testing.T) {
	p, l := New(0), Lease{"a", time.UnixMilli(1), 5}
	p.Acquire(l, 0, maxUnfinished, math.MaxInt64, true)
	if _, n, _ := p.Acquire(l, 0, maxUnfinished+1, 1, true); n > 0 || p.Next() != math.MaxInt64 {
		t.Error("a full partition has delivered another record")
	}
	if err := p.Acknowledge(l, []Ack{{1, 2, Accept}}); err != nil || p.Next() != maxUnfinished {
		t.Errorf("the first record blocks the partition: %v", err)
	}
}
