package optest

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
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/sql/teststore"
	"github.com/weirflow/weir/table"
)

// KeyedJob runs the subtasks of one keyed operator, with checkpoints, restores and rescaling.
type KeyedJob[O operator.Operator] struct {
	*teststore.Job
	T        testing.TB
	create   func() O
	Types    []table.Type // of the output
	Subtasks []O
	Metrics  obs.Operator
	Now      flow.Time     // the processing time
	Chunks   []table.Chunk // not yet decoded, so that a chunk which references state shows later modifications
}

// backgroundTask is a task that is never cancelled.
type backgroundTask struct {
	operator.Task
	now *flow.Time
}

func (t backgroundTask) Now() flow.Time { return *t.now }

func (backgroundTask) WakeAt(operator.Operator, flow.Time) {}

func (backgroundTask) Advance(operator.Operator, flow.Time) error { return nil }

func (backgroundTask) Context() context.Context { return context.Background() }

// StartKeyedJob opens one subtask for each store. output has the columns that the operator emits.
func StartKeyedJob[O operator.Operator](t testing.TB, stores *teststore.Job, output []table.Column, create func() O) *KeyedJob[O] {
	j := &KeyedJob[O]{Job: stores, T: t, create: create, Types: logical.ColumnTypes(output)}
	j.Open()
	return j
}

// Check ends the test if there is an error.
func (j *KeyedJob[O]) Check(err error) {
	j.T.Helper()
	if err != nil {
		j.T.Fatal(err)
	}
}

// Open replaces the subtasks by new ones for the current stores.
func (j *KeyedJob[O]) Open() {
	j.Subtasks = nil
	for _, store := range j.Stores {
		o := j.create()
		j.Check(o.Outlet(0).Attach(j))
		j.Check(o.Open(&operator.Context{Operator: "test", State: store, KeyGroups: store.KeyGroups(), MaxParallelism: teststore.MaxParallelism,
			Metrics: &j.Metrics,
			Task:    backgroundTask{now: &j.Now}, Log: slog.New(slog.DiscardHandler)}))
		j.Subtasks = append(j.Subtasks, o)
	}
}

// Receive collects the output.
func (j *KeyedJob[O]) Receive(b *flow.Batch[table.Chunk]) error {
	j.Chunks = append(j.Chunks, b.Values...)
	return nil
}

// Send partitions one batch among the subtasks.
func (j *KeyedJob[O]) Send(port int, records ...rowenc.Encoded) {
	batches := make([]flow.Batch[rowenc.Encoded], len(j.Subtasks))
	for _, r := range records {
		b := &batches[j.Subtask(base.HashKey(r.Key))]
		b.Values = append(b.Values, r)
	}
	for i, o := range j.Subtasks {
		inlet := o.Inlet(flow.Port(port)).(interface {
			Receive(*flow.Batch[rowenc.Encoded]) error
		})
		j.Check(inlet.Receive(&batches[i]))
	}
	j.Step()
}

// Watermark passes a watermark to all subtasks.
func (j *KeyedJob[O]) Watermark(t flow.Time) {
	for _, o := range j.Subtasks {
		_, err := o.Watermark(t)
		j.Check(err)
	}
}

// Pass advances the processing time.
func (j *KeyedJob[O]) Pass(time flow.Time) {
	j.Now += time
	for _, o := range j.Subtasks {
		j.Check(o.ProcessingTime(j.Now))
	}
}

// MaybeRestore sometimes takes a checkpoint, and sometimes restores it with a random parallelism.
func (j *KeyedJob[O]) MaybeRestore(r *rand.Rand) {
	if r.IntN(12) > 0 {
		return
	}
	for _, o := range j.Subtasks {
		_, err := o.Barrier(flow.Barrier{Epoch: 1})
		j.Check(err)
	}
	if checkpoint := j.Checkpoint(); r.IntN(2) == 0 {
		j.Restore(checkpoint, 1+r.IntN(3))
		j.Open()
	}
}

// ExpectBoundedChunks fails the test if the texts of a chunk exceed [base.BytesPerChunk] by more than half.
func (j *KeyedJob[O]) ExpectBoundedChunks() {
	j.T.Helper()
	for _, c := range j.Chunks {
		size := 0
		for _, v := range c.Columns {
			for _, text := range v.Texts {
				size += len(text)
			}
		}
		if size > base.BytesPerChunk*3/2 {
			j.T.Fatalf("a chunk of %d rows has %d bytes", c.Rows, size)
		}
	}
}

// Change is an encoded output row, with 1 for an insertion or -1 for a retraction.
type Change struct {
	Row   string
	Count int
}

// Output returns the changes since the last call.
func (j *KeyedJob[O]) Output() (changes []Change) {
	for _, c := range j.Chunks {
		columns := make([]*table.Vector, len(c.Columns))
		for i := range columns {
			columns[i] = &c.Columns[i]
		}
		for _, row := range eval.Selection(&c) {
			i := int(row)
			change := Change{string(rowenc.AppendRow(nil, j.Types, columns, i)), 1}
			if c.Back(i) {
				change.Count = -1
			}
			changes = append(changes, change)
		}
	}
	j.Chunks = nil
	return changes
}

// Bag is a multiset of encoded rows.
type Bag map[string]int

// Apply applies a changelog, in which no row may be retracted before it is inserted.
func (b Bag) Apply(t testing.TB, changes []Change) Bag {
	t.Helper()
	for _, c := range changes {
		b[c.Row] += c.Count
		if b[c.Row] < 0 {
			t.Fatalf("%q was retracted, but is not in the result", c.Row)
		} else if b[c.Row] == 0 {
			delete(b, c.Row)
		}
	}
	return b
}

// Expect ends the test unless the bags are equal.
func (b Bag) Expect(t testing.TB, want Bag, when string) {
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

// EncodeValues encodes a row of int64, string and nil values.
func EncodeValues(values ...any) string {
	var b []byte
	for _, value := range values {
		t := table.Int64.Of()
		v := table.Vector{Integers: []int64{0}, Nulls: []bool{true}}
		switch value := value.(type) {
		case int64:
			v = table.Vector{Integers: []int64{value}}
		case string:
			t = table.Text.Of()
			v = table.Vector{Texts: []string{value}}
		}
		b = rowenc.AppendRow(b, []table.Type{t}, []*table.Vector{&v}, 0)
	}
	return string(b)
}

// keyedRecord returns the record that the exchange delivers for a row with an integer key.
func keyedRecord(key int64, row string, count int) rowenc.Encoded {
	if count < 0 {
		row = rowenc.RetractionPrefix + row
	}
	return rowenc.Encoded{Key: "\x01" + EncodeValues(key), Row: row}
}

// Input has the columns key bigint, value bigint and payload text.
var Input = &logical.Values{Schema: []table.Column{
	{Name: "key", Type: table.Int64.Of()},
	{Name: "value", Type: table.Int64.Of(), Optional: true},
	{Name: "payload", Type: table.Text.Of()},
}}

// Row is a row of [Input].
type Row struct {
	Key, Value int64
	Null       bool // value
	Payload    string
}

// Encode returns the encoded row.
func (r Row) Encode() string {
	if r.Null {
		return EncodeValues(r.Key, nil, r.Payload)
	}
	return EncodeValues(r.Key, r.Value, r.Payload)
}

// Record returns the record that inserts the row if count is 1, or retracts it if count is -1.
func (r Row) Record(count int) rowenc.Encoded { return keyedRecord(r.Key, r.Encode(), count) }

// Mail discards f, so that the timers of an operator cannot affect a test.
func (backgroundTask) Mail(func() error) bool { return false }
