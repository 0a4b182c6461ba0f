package dbrow

import (
	"log/slog"
	"reflect"
	"strings"
	"testing"
	"unsafe"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// TestBadValues converts a good row, a row with a bad amount and its retraction, under each policy.
func TestBadValues(t *testing.T) {
	schema := table.Schema{Key: []string{"id"}, Columns: []table.Column{
		{Name: "id", Type: table.Text.Of()}, {Name: "amount", Type: table.Decimal.Of(), Optional: true},
		{Name: "note", Type: table.Text.Of(), Optional: true},
	}}
	rows := []map[string]string{{"id": "a", "amount": "1.5"}, {"id": "b", "amount": "NaN"}, {"id": "b", "amount": "NaN"}}
	for _, c := range []struct {
		policy, column, want string
		counted              int64
	}{
		{"fail", "amount", `table t: column "amount" of the row with id = 'b' has the value 'NaN', which the type numeric cannot hold`, 1},
		{"fail", "id", "+a +b -b", 0},
		{"null", "amount", "+1.5 +NULL -NULL", 1},
		{"skip", "amount", "+1.5", 1},
		{"skip", "id", "+a", 1},
	} {
		options := connector.Define("t", schema, map[string]string{"bad-values": c.policy}).Reader()
		policy := BadValuesOf(options)
		if err := options.Err(); err != nil {
			t.Fatal(err)
		}
		shape := (&Provider{Name: "t", Of: schema, Capture: &Capture{}, BadValues: policy}).shape([]string{c.column})
		task := &operator.ReaderContext{Context: t.Context(), Metrics: &obs.Operator{}, Log: slog.New(slog.DiscardHandler)}
		chunk, skipped, err := (&converter{shape, task, map[int]bool{}, nil}).fill(len(rows), []bool{false, false, true}, func(i int) Held {
			h := Held{row: reflect.New(shape.Row).UnsafePointer()}
			for j, column := range shape.Columns {
				if v, ok := rows[i][column.Name]; ok {
					shape.fields(h.row)[j] = unsafe.Pointer(&v)
				}
			}
			return h
		})
		chunk = without(chunk, skipped)
		if err != nil {
			chunk.Rows = 0
		}
		chunk.Columns = chunk.Columns[:shape.emitted]
		var changes []string
		for i := range chunk.Rows {
			sign := map[bool]string{false: "+", true: "-"}[chunk.Back(i)]
			changes = append(changes, sign+strings.Trim(shape.literal(&chunk, i, 0, nil), "'"))
		}
		got := strings.Join(changes, " ")
		if err != nil && strings.Contains(err.Error(), c.want) {
			got = c.want
		}
		if got != c.want || task.Metrics.Bad.Load() != c.counted || len(chunk.Columns) > 1 {
			t.Errorf("%+v: got %q and the error %v, with %d bad records", c, got, err, task.Metrics.Bad.Load())
		}
	}
	options := connector.Define("t", schema, map[string]string{"bad-values": "ignore"}).Reader()
	BadValuesOf(options)
	if options.Err() == nil {
		t.Error("an unknown policy is accepted")
	}
}
