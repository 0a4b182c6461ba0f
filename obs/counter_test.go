package obs

import (
	"fmt"
	"strings"
	"sync"
	"testing"
)

func TestCounterSumsAllGoroutines(t *testing.T) {
	var c Counter
	var all sync.WaitGroup
	for range 16 {
		all.Go(func() {
			for range 1000 {
				c.Inc()
			}
			c.Add(5)
		})
	}
	all.Wait()
	if got := c.Value(); got != 16*1005 {
		t.Errorf("the value is %d", got)
	}
	if n := testing.AllocsPerRun(100, c.Inc); n != 0 {
		t.Errorf("Inc allocates %v times", n)
	}
}

func TestCountersAreBounded(t *testing.T) {
	var s Counters
	for i := range MaxCounters {
		s.Get(fmt.Sprint("c", i)).Inc()
	}
	s.Get("c7").Inc()
	if err := s.Err(); err != nil {
		t.Fatal(err)
	}
	for i := range 1000 {
		s.Get(fmt.Sprint("more", i)).Inc()
	}
	if v := s.Values(); len(v) != MaxCounters+1 || v["c7"] != 2 || v[RejectedCounter] != 1000 {
		t.Errorf("the values are %v", v)
	}
	if err := s.Err(); err == nil || !strings.Contains(err.Error(), `"more0": a job can have at most 100 counters`) {
		t.Errorf("the error is %v", err)
	}
	for _, name := range []string{"", "1st", "a b", "a\n", "\xff", RejectedCounter, strings.Repeat("a", 65)} {
		var s Counters
		s.Get(name)
		if s.Err() == nil {
			t.Errorf("the name %q is accepted", name)
		}
	}
}

func BenchmarkCounter(b *testing.B) {
	var c Counter
	b.ReportAllocs()
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			c.Inc()
		}
	})
}
