package replica

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// TestManyTables checks that the definitions of 1,000 tables are not encoded again for each of them, and take little space.
func TestManyTables(t *testing.T) {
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
	s, err := (&reading{job: j, task: &operator.ReaderContext{}}).open(t.Context(), connector.Split[position]{})
	must(t, err)
	var page connector.Page[Record, position]
	states := map[string]bool{}
	for page.InTransaction || d.tracker.progress().SnapshotTables > 0 {
		page.Reset()
		must(t, s.Next(t.Context(), &page))
		states[page.Next.State] = true
	}
	if len(states) > 20 || len(page.Next.State) > 20<<10 {
		t.Errorf("there were %d states, of which the last has %d bytes", len(states), len(page.Next.State))
	}
	restored, err := NewTracker(j, page.Next.State, nil)
	must(t, err)
	if len(restored.records) != len(tables) {
		t.Errorf("%d tables were restored", len(restored.records))
	}
}
