package replica

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// loadManyTables resumes a job from a state, and loads 1,000 tables. It returns the last state and the number of distinct states.
func loadManyTables(t *testing.T, from string) (last string, distinct int) {
	t.Helper()
	tables := map[Name]simulatedTable{}
	for i := range 1000 {
		d := &Definition{Name: Name{"public", fmt.Sprint("t", i)}, Key: []int{0}}
		for id := 1; id <= 5; id++ {
			d.Columns = append(d.Columns, Column{ID: id, Name: fmt.Sprint("c", id), Type: table.Text.Of()})
		}
		tables[d.Name] = simulatedTable{definition: d}
	}
	d := &simulatedDatabase{Rand: rand.New(rand.NewPCG(1, 0)), quiet: true, at: 1, events: []simulatedEvent{{commit: true, after: tables}}}
	j := testJob(t, Options{})
	j.Source.Open = func(_ context.Context, _ []byte, tracker *Tracker, _ *operator.ReaderContext) (Log, error) {
		d.tracker = tracker
		for _, n := range sortedNames(tables) {
			_, err := tracker.Define(tables[n].definition)
			must(t, err)
		}
		return d, nil
	}
	s, err := (&reading{job: j, task: &operator.ReaderContext{}}).open(t.Context(), connector.Split[position]{At: position{State: from}})
	must(t, err)
	var page connector.Page[Record, position]
	states := map[string]bool{}
	for page.InTransaction || d.tracker.progress().SnapshotTables > 0 {
		page.Reset()
		must(t, s.Next(t.Context(), &page))
		states[page.Next.State] = true
	}
	restored, err := NewTracker(j, page.Next.State, nil)
	must(t, err)
	if len(restored.records) != len(tables) {
		t.Errorf("%d tables were restored", len(restored.records))
	}
	return page.Next.State, len(states)
}

// TestManyTables checks that the definitions of 1,000 tables are not encoded again for each of them, and take little space.
func TestManyTables(t *testing.T) {
	for _, from := range []string{"", `{"compress":true}`} {
		if last, distinct := loadManyTables(t, from); distinct > 20 || len(last) > 48<<10 {
			t.Errorf("after %q there were %d states, of which the last has %d bytes", from, distinct, len(last))
		}
	}
}

func TestUpgradedJobStaysUncompressed(t *testing.T) {
	last, _ := loadManyTables(t, `{"last_id":1}`)
	if len(last) < packedBytes || !json.Valid([]byte(last)) {
		t.Errorf("release 0.3.0 cannot read the state %.20q of %d bytes", last, len(last))
	}
}

func TestChangedTableKeepsOtherFrames(t *testing.T) {
	before, _ := loadManyTables(t, "")
	tracker, err := NewTracker(testJob(t, Options{}), before, nil)
	must(t, err)
	tracker.Forget(Name{"public", "t100"}, "")
	tracker.tables[Name{"public", "t900"}].Resync(Reload, "")
	after, err := tracker.State()
	must(t, err)
	changed := 0
	for frame := range strings.SplitSeq(after, "\x28\xb5\x2f\xfd") {
		if !strings.Contains(before, frame) {
			changed += len(frame)
		}
	}
	if changed == 0 || changed > 2<<10 {
		t.Errorf("two tables have changed %d of %d bytes", changed, len(after))
	}
}
