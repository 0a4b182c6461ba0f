package join

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/state/memory"
)

type row struct {
	Key  int
	Text string
}

// rowsOf is a source of rows that says how many bytes it read for each.
type rowsOf struct {
	rows []row
	each int64
}

func (s *rowsOf) Info() operator.SourceInfo { return operator.SourceInfo{Kind: "rows"} }
func (s *rowsOf) Enumerator() (operator.Enumerator, error) {
	return &oneSplit{}, nil
}

func (s *rowsOf) Reader(*operator.ReaderContext) (operator.Reader[row], error) {
	return &rowsReader{rowsOf: *s}, nil
}

type oneSplit struct{ operator.Enumerator }

func (*oneSplit) Discover(context.Context) (operator.Discovery, error) {
	return operator.Discovery{Splits: []operator.Split{{ID: "all"}}, Done: true}, nil
}
func (*oneSplit) Finished([]string) {}
func (*oneSplit) Close() error      { return nil }

type rowsReader struct {
	operator.Reader[row]
	rowsOf
}

func (r *rowsReader) Add(operator.Split) error { return nil }
func (r *rowsReader) Close() error             { return nil }

func (r *rowsReader) Read(into *operator.Records[row], most int) (operator.Status, error) {
	n := min(most, len(r.rows))
	into.Values = append(into.Values, r.rows[:n]...)
	r.rows = r.rows[n:]
	into.Done, into.Bytes = len(r.rows) == 0, int64(n)*r.each
	return operator.Status{}, nil
}

// joinTable joins the records with keys 0 to n with a table.
func joinTable(t *testing.T, table *rowsOf, n int) ([]string, error) {
	t.Helper()
	again, err := NewTable(Table[int, lrec, row]{Source: table, Key: func(l lrec) int { return l.Key }, RowKey: func(r row) int { return r.Key }},
		func(p Pair[lrec, row]) string { return fmt.Sprint(p.Left.ID, p.Right) })
	if err != nil {
		t.Fatal(err)
	}
	op, out := again(), collector[string]{}
	if err := op.Outlet(0).Attach(&out); err != nil {
		t.Fatal(err)
	}
	if err := op.Open(&operator.Context{BatchSize: 100, State: memory.New(memory.Options{}), Metrics: &obs.Operator{}, Task: fakeTask{}}); err != nil {
		return nil, err
	}
	var b flow.Batch[lrec]
	for k := range n {
		b.Append(lrec{Key: k, ID: k}, 0)
	}
	err = op.Inlet(0).(operator.Receiver[lrec]).Receive(&b)
	return out.vals, err
}

// TestTableOfManyKeys has more keys than are looked for without a filter.
func TestTableOfManyKeys(t *testing.T) {
	for _, keys := range []int{0, 10, worthFiltering, 5 * worthFiltering} {
		table := &rowsOf{}
		var want []string
		for i := range keys {
			for _, text := range []string{"first", "second"} {
				table.rows = append(table.rows, row{3 * i, text})
				want = append(want, fmt.Sprint(3*i, row{3 * i, text}))
			}
		}
		if got, err := joinTable(t, table, 3*keys+100); err != nil || !slices.Equal(got, want) {
			t.Errorf("%d keys: %d results and not %d, %v", keys, len(got), len(want), err)
		}
	}
}

// TestTableInAnyOrder: the rows of a key lie apart, in several reads, and have texts that are moved and texts that are not.
func TestTableInAnyOrder(t *testing.T) {
	const keys = 700
	r := rand.New(rand.NewPCG(1, 2))
	table := &rowsOf{}
	for i := range 3000 {
		text := strings.Repeat(fmt.Sprintf("%04d", i), []int{0, 1, 20, longText/4 - 1, longText / 4}[r.IntN(5)])
		table.rows = append(table.rows, row{r.IntN(keys), text})
	}
	sorted := slices.Clone(table.rows)
	slices.SortStableFunc(sorted, func(a, b row) int { return a.Key - b.Key })
	var want []string
	for _, v := range sorted {
		want = append(want, fmt.Sprint(v.Key, v))
	}
	if got, err := joinTable(t, table, keys); err != nil || !slices.Equal(got, want) {
		t.Errorf("%d results of %d, or others: %v", len(got), len(want), err)
	}
}

// TestTableCountsWhatIsHeld: how much was read for the rows does not matter.
func TestTableCountsWhatIsHeld(t *testing.T) {
	if _, err := joinTable(t, &rowsOf{rows: make([]row, 3000), each: mostTable}, 1); err != nil {
		t.Error(err)
	}
	text := strings.Repeat("x", 1<<20)
	if _, err := joinTable(t, &rowsOf{rows: slices.Repeat([]row{{1, text}}, mostTable/len(text))}, 1); err == nil || !strings.Contains(err.Error(), "its rows take more than 512 MB") {
		t.Error(err)
	}
}
