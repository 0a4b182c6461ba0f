package flame_test

import (
	"bytes"
	"testing"
	"time"

	"github.com/google/pprof/profile"

	"github.com/weirflow/weir/obs/profile/flame"
)

// TestAddWaiting checks which goroutines count as a chain's waiting tasks.
func TestAddWaiting(t *testing.T) {
	const run, park = "github.com/weirflow/weir/runtime/task.(*Task).Run", "github.com/weirflow/weir/runtime/task.(*Task).park"
	mine := map[string][]string{"job": {"j-abc"}, "chain": {"1"}, "operator": {"a > b"}}
	for _, c := range []struct {
		name   string
		labels map[string][]string
		stack  []string // innermost first
		counts bool
	}{
		{"a sleep", mine, []string{"runtime.gopark", "time.Sleep", run}, true},
		{"a system call", mine, []string{"syscall.Syscall", "os.(*File).Read", run}, true},
		{"a program of an earlier release", map[string][]string{"job": {"j-abc"}, "operator": {"a > b"}}, []string{"runtime.gopark", run}, true},
		{"another chain with the same names", map[string][]string{"chain": {"2"}, "operator": {"a > b"}}, []string{"runtime.gopark", run}, false},
		{"no labels", nil, []string{"runtime.gopark", run}, false},
		{"an idle task", mine, []string{"runtime.gopark", park, run}, false},
		{"a task that computes", mine, []string{"main.compute", run}, false},
		{"a background goroutine", mine, []string{"runtime.gopark", "pebble.compact"}, false},
	} {
		s := &profile.Sample{Value: []int64{2}, Label: c.labels}
		p := &profile.Profile{SampleType: []*profile.ValueType{{Type: "goroutine", Unit: "count"}}, Sample: []*profile.Sample{s}}
		for i, name := range c.stack {
			f := &profile.Function{ID: uint64(i + 1), Name: name}
			p.Function, p.Location = append(p.Function, f), append(p.Location, &profile.Location{ID: f.ID, Line: []profile.Line{{Function: f}}})
		}
		s.Location = p.Location
		var b bytes.Buffer
		if err := p.Write(&b); err != nil {
			t.Fatal(err)
		}
		var root flame.Frame
		if err := root.AddWaiting(&b, map[string]string{"chain": "1", "operator": "a > b"}, time.Second); err != nil {
			t.Fatal(err)
		}
		if c.counts && (root.Waiting != 2e9 || root.Below[0].Name != run) || !c.counts && root.Waiting != 0 {
			t.Errorf("%s: %+v", c.name, root)
		}
	}
}
