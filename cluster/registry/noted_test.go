package registry

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weirflow/weir/api"
)

// TestNoted checks that each note of a coordinator becomes exactly one event, if it was reported in time.
func TestNoted(t *testing.T) {
	c := &change{s: &state{jobs: map[string]*Job{"j": {Name: "j"}}, allocs: map[api.AllocID]*Alloc{}}}
	var was api.JobReport
	tell := func(attempt, noted uint64, notes ...string) {
		now := api.JobReport{Attempt: attempt, Noted: noted}
		c.addNoteEvents("j", strings.Join(notes, "\n"), now, was)
		was = now
	}
	var many []string
	for i := range 2 * maxNotes {
		many = append(many, fmt.Sprint("n", i))
	}
	for i, step := range []struct {
		coordinator    uint64 // its term
		attempt, noted uint64
		notes          []string
		want           string
	}{
		{1, 1, 0, nil, ""},
		{1, 1, 2, []string{"a", "b"}, "a b"},
		{1, 1, 2, []string{"a", "b"}, ""},
		{1, 1, 3, []string{"a", "b", "c"}, "c"},
		{1, 2, 3, []string{"a", "b", "c"}, ""}, // the same coordinator has started the job again
		{1, 2, 4, []string{"a", "b", "c", "d"}, "d"},
		{1, 3, 9, []string{"h", "i"}, "h i"}, // others were not told in time
		{2, 4, 1, []string{"x"}, "x"},
		{3, 5, 9, []string{"y", "z"}, "y z"},
		{4, 6, 9, []string{"y", "z"}, "y z"}, // has noted as much as the one before
		{4, 6, 1 << 60, many, strings.Join(many[maxNotes:], " ")},
		{4, 6, 1<<60 + 1, nil, ""},
	} {
		c.index++
		if j := c.s.jobs["j"]; j.Term != step.coordinator {
			id := api.AllocID(fmt.Sprint("j.", step.coordinator))
			c.s.allocs[id] = &Alloc{Alloc: api.Alloc{ID: id, Job: "j", Coordinator: true, Term: step.coordinator}, Made: c.index}
			j.Term, j.Allocs = step.coordinator, append(j.Allocs, id)
			c.addEvent(Event{Kind: EventPlaced, Job: "j"})
			c.index++
		}
		tell(step.attempt, step.noted, step.notes...)
		var heard []string
		for _, e := range c.s.jobs["j"].Events {
			if e.Index == c.index {
				heard = append(heard, e.Text)
			}
		}
		if got := strings.Join(heard, " "); got != step.want {
			t.Errorf("step %d: %q, not %q", i, got, step.want)
		}
	}
	// Other events have taken the place of those that there were.
	for range MaxJobEvents {
		c.index++
		c.addEvent(Event{Kind: EventStatus, Job: "j"})
	}
	c.index++
	tell(7, 1<<60+2, "old", "new")
	if events := c.s.jobs["j"].Events; events[len(events)-1].Text != "new" || events[len(events)-2].Kind != EventStatus {
		t.Errorf("%+v", events[len(events)-2:])
	}
}
