package orders

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"testing"
)

func TestOrdersFollowAMove(t *testing.T) {
	q := NewQueues(cmp.Compare[string])
	// Each step also goes through a snapshot.
	apply := func(c *Change[string], want string) {
		t.Helper()
		q.Apply(c)
		stored := q.Snapshot()
		q = NewQueues(cmp.Compare[string])
		q.Restore(stored)
		if got := fmt.Sprintf("%s %s", q.Next(1, math.MaxUint64, 1000), q.Next(2, math.MaxUint64, 1000)); got != want {
			t.Fatalf("the queues are %s, want %s", got, want)
		}
	}
	apply(&Change[string]{Fresh: []Shard{1, 2}}, "[] []")
	begin, number := q.Begin([]string{"a", "b"}, 1, 2)
	apply(begin, "[] []")
	apply(q.Route(Order[string]{"t", []string{"a", "b", "c"}, []byte("end")}, func(string) Shard { return 1 }), "[{t [c] end}] []")
	apply(&Change[string]{Confirm: &Position{1, 1}}, "[] []")
	adopt := Order[string]{"m", []string{"a"}, []byte("adopt")}
	if q.Finish(number+1, adopt) != nil {
		t.Error("the handover of another move was accepted")
	}
	apply(q.Finish(number, adopt), "[] [{m [a] adopt} {t [a] end}]")
	if len(q.Next(2, 1, 1000)) != 1 || len(q.Next(2, 2, 1)) != 1 {
		t.Error("a delivery exceeds its number or its size")
	}
	apply(q.Broadcast([]byte("copy"), 100), "[{ [] copy}] [{m [a] adopt} {t [a] end}]")
	apply(&Change[string]{Confirm: &Position{2, 2}}, "[{ [] copy}] []")
	if !q.HasTag("t") || q.Status(2) != (Status{2, 2, 0, true}) {
		t.Errorf("the parked order or the missed broadcast is forgotten: %+v", q.Snapshot())
	}
	apply(&Change[string]{Abandon: []string{"b"}}, "[{ [] copy}] []")
	if _, next := q.Begin(nil, 2, 1); q.HasTag("t") || q.HasPartition("b") || q.ParkedBytes() != 0 || next == number {
		t.Errorf("the move has left %+v", q.Snapshot())
	}
}

func TestDeal(t *testing.T) {
	for _, c := range []struct {
		name       string
		candidates []Candidate
		want       []Shard
	}{
		{"in turn", []Candidate{{Shard: 1}, {Shard: 2}}, []Shard{1, 2, 1}},
		{"by load", []Candidate{{1, 9e6, 1, 0}, {2, 0, 2, 0}}, []Shard{2, 1, 2}},
		{"by count when idle", []Candidate{{1, 0, 2, 0}, {2, 100, 1, 0}}, []Shard{2}},
		{"a stream evenly", []Candidate{{1, 0, 2, 2}, {2, 9e6, 9, 0}}, []Shard{2, 2, 1}},
	} {
		if got := Deal(c.candidates, len(c.want)); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}
