package exec

import (
	"context"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/rowenc"
	"github.com/weirflow/weir/sql/internal/teststore"
	"github.com/weirflow/weir/table"
)

// keyedJob runs the subtasks of one keyed operator, with checkpoints, restores and rescaling.
type keyedJob[O operator.Operator] struct {
	*teststore.Job
	t        testing.TB
	create   func() O
	types    []table.Type // of the output
	subtasks []O
	metrics  obs.Operator
	chunks   []table.Chunk // not yet decoded, so that a chunk which references state shows later modifications
}

// backgroundTask is a task that is never cancelled.
type backgroundTask struct{ operator.Task }

func (backgroundTask) Advance(operator.Operator, flow.Time) error { return nil }

func (backgroundTask) Context() context.Context { return context.Background() }

func startKeyedJob[O operator.Operator](t testing.TB, stores *teststore.Job, output []table.Column, create func() O) *keyedJob[O] {
	j := &keyedJob[O]{Job: stores, t: t, create: create, types: typesOf(output)}
	j.open()
	return j
}

func (j *keyedJob[O]) check(err error) {
	j.t.Helper()
	if err != nil {
		j.t.Fatal(err)
	}
}

func (j *keyedJob[O]) open() {
	j.subtasks = nil
	for _, store := range j.Stores {
		o := j.create()
		j.check(o.Outlet(0).Attach(j))
		j.check(o.Open(&operator.Context{Operator: "test", State: store, Metrics: &j.metrics,
			Task: backgroundTask{}, Log: slog.New(slog.DiscardHandler)}))
		j.subtasks = append(j.subtasks, o)
	}
}

// Receive collects the output.
func (j *keyedJob[O]) Receive(b *flow.Batch[table.Chunk]) error {
	j.chunks = append(j.chunks, b.Values...)
	return nil
}

// send partitions one batch among the subtasks.
func (j *keyedJob[O]) send(port int, records ...rowenc.Encoded) {
	batches := make([]flow.Batch[rowenc.Encoded], len(j.subtasks))
	for _, r := range records {
		b := &batches[j.Subtask(hashText(r.Key))]
		b.Values = append(b.Values, r)
	}
	for i, o := range j.subtasks {
		inlet := o.Inlet(flow.Port(port)).(interface {
			Receive(*flow.Batch[rowenc.Encoded]) error
		})
		j.check(inlet.Receive(&batches[i]))
	}
	j.Step()
}

func (j *keyedJob[O]) watermark(t flow.Time) {
	for _, o := range j.subtasks {
		_, err := o.Watermark(t)
		j.check(err)
	}
}

// disturb sometimes takes a checkpoint, and sometimes restores it with a random parallelism.
func (j *keyedJob[O]) disturb(r *rand.Rand) {
	if r.IntN(12) > 0 {
		return
	}
	for _, o := range j.subtasks {
		_, err := o.Barrier(flow.Barrier{Epoch: 1})
		j.check(err)
	}
	if checkpoint := j.Checkpoint(); r.IntN(2) == 0 {
		j.Restore(checkpoint, 1+r.IntN(3))
		j.open()
	}
}

// rowChange is an encoded output row, with 1 for an insertion or -1 for a retraction.
type rowChange struct {
	row   string
	count int
}

// output returns the changes since the last call.
func (j *keyedJob[O]) output() (changes []rowChange) {
	for _, c := range j.chunks {
		columns := make([]*table.Vector, len(c.Columns))
		for i := range columns {
			columns[i] = &c.Columns[i]
		}
		for i := range c.Rows {
			change := rowChange{string(rowenc.AppendRow(nil, j.types, columns, i)), 1}
			if c.Back(i) {
				change.count = -1
			}
			changes = append(changes, change)
		}
	}
	j.chunks = nil
	return changes
}

// rowBag is a multiset of encoded rows.
type rowBag map[string]int

// apply applies a changelog, in which no row may be retracted before it is inserted.
func (b rowBag) apply(t testing.TB, changes []rowChange) rowBag {
	t.Helper()
	for _, c := range changes {
		if b[c.row] += c.count; b[c.row] < 0 {
			t.Fatalf("%q was retracted, but is not in the result", c.row)
		} else if b[c.row] == 0 {
			delete(b, c.row)
		}
	}
	return b
}

func (b rowBag) expect(t testing.TB, want rowBag, when string) {
	t.Helper()
	if maps.Equal(b, want) {
		return
	}
	for _, row := range slices.Concat(slices.Sorted(maps.Keys(want)), slices.Sorted(maps.Keys(b))) {
		if b[row] != want[row] {
			t.Fatalf("%s: the result has %d copies of %q, want %d", when, b[row], row, want[row])
		}
	}
}

// encodeValues encodes a row of int64, string and nil values.
func encodeValues(values ...any) string {
	var b []byte
	for _, value := range values {
		t, v := table.Int64.Of(), table.Vector{Integers: []int64{0}, Nulls: []bool{true}}
		switch value := value.(type) {
		case int64:
			v = table.Vector{Integers: []int64{value}}
		case string:
			t, v = table.Text.Of(), table.Vector{Texts: []string{value}}
		}
		b = rowenc.AppendRow(b, []table.Type{t}, []*table.Vector{&v}, 0)
	}
	return string(b)
}

// keyedRecord returns the record that the exchange delivers for a row with an integer key.
func keyedRecord(key int64, row string, count int) rowenc.Encoded {
	if count < 0 {
		row = retractionPrefix + row
	}
	return rowenc.Encoded{Key: "\x01" + encodeValues(key), Row: row}
}

// testInput has the columns key bigint, value bigint and payload text.
var testInput = &logical.Values{Schema: []table.Column{
	{Name: "key", Type: table.Int64.Of()},
	{Name: "value", Type: table.Int64.Of(), Optional: true},
	{Name: "payload", Type: table.Text.Of()},
}}

// testRow is a row of testInput.
type testRow struct {
	key, value int64
	null       bool // value
	payload    string
}

func (r testRow) encode() string {
	if r.null {
		return encodeValues(r.key, nil, r.payload)
	}
	return encodeValues(r.key, r.value, r.payload)
}

func (r testRow) record(count int) rowenc.Encoded { return keyedRecord(r.key, r.encode(), count) }
