package stage

import (
	"fmt"
	"testing"
	"time"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/beam/translate"
	"github.com/weirflow/weir/beam/window"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state/memory"
)

// When all input has ended timers in processing time don't wait for their time, and neither do those that they set, for
// some rounds. Before the end, and while a test stream has the clock, they wait.
func TestTimersHurryAtTheEnd(t *testing.T) {
	c := timerCoder(t)
	k, clock := openKeys(t, memory.New(memory.Options{}), pairs(t, fixed), &translate.Stage{Keyed: true,
		Timers: []translate.Timer{{Family: "clock", Coder: c, Domain: pipepb.TimeDomain_PROCESSING_TIME}}})
	clock.now = coder.Millis(time.Now().UnixMilli()).Time()
	set := func(key string) {
		k.o.open = &bundle{}
		timer := coder.Timer{Key: coder.AppendBytes(nil, []byte(key)), Windows: appendWindow(nil, window.Span(0, 1000)), Count: 1,
			Fire: coder.MillisOf(clock.now.Add(time.Hour)), Hold: 999, Pane: coder.NoPane}
		k.addTimerWrites(0, coder.AppendTimer(nil, &timer))
		if err := k.end(nil); err != nil {
			t.Fatal(err)
		}
	}
	fired := func() (keys string) {
		b := &bundle{attempt: &bundleAttempt{done: true, shards: make([]*shard, k.o.shards)}}
		k.o.open = b
		if err := k.feed(flow.MaxTime, clock.now); err != nil {
			t.Fatal(err)
		}
		for _, key := range []string{"a", "b"} {
			if _, ok := k.fired[string(coder.AppendBytes(nil, []byte(key)))]; ok {
				keys += key
			}
		}
		return keys
	}
	set("a")
	set("b")
	if got := fired(); got != "" {
		t.Errorf("%s fires before the end", got)
	}
	k.o.ended, k.o.clockFrozen = true, true
	if got := fired(); got != "" {
		t.Errorf("%s fires though the clock stands", got)
	}
	k.o.clockFrozen = false
	want := "ab"
	for round := range maxRounds {
		if got := fired(); got != want {
			t.Errorf("%q fires in round %d, not %q", got, round, want)
		}
		set("a")
		want = "a"
	}
	if got := fired(); got != "" || k.wake() != clock.now.Add(time.Hour) {
		t.Errorf("%q fires after %d rounds; the next is due at %v", got, maxRounds, k.wake())
	}
	clock.now = clock.now.Add(time.Hour)
	if got := fired(); got != "a" || k.hold() != flow.MaxTime {
		t.Errorf("%q fires when its time has come", got)
	}
}

// A test stream has the clock from its first barrier with a time on, up to the one that lets it go; before that other
// input may end.
func TestClockStands(t *testing.T) {
	k, _ := openKeys(t, memory.New(memory.Options{}), pairs(t, fixed), &translate.Stage{Keyed: true})
	for _, played := range []bool{false, true} {
		k.o.testClock, k.o.clockSeen = played, false
		got := ""
		for _, at := range []flow.Time{0, 5, 6, 0, 0} {
			if _, err := k.o.Barrier(flow.Barrier{Clock: at}); err != nil {
				t.Fatal(err)
			}
			got += fmt.Sprint(k.o.clockFrozen, " ")
		}
		if want := map[bool]string{false: "false false false false false ", true: "true true true false false "}[played]; got != want {
			t.Errorf("played %t: %s", played, got)
		}
	}
}
