package flow_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"pgregory.net/rapid"

	"github.com/weirflow/weir/flow"
)

// frontierStep does one line of a script.
func frontierStep(f *flow.Frontier, input int, op string, at flow.Time) bool {
	switch op {
	case "watermark":
		return f.Watermark(input, at)
	case "idle":
		return f.SetIdle(input)
	case "active":
		return f.SetActive(input)
	case "end":
		return f.End(input)
	}
	panic("unknown command " + op)
}

func TestFrontierScripts(t *testing.T) {
	datadriven.Walk(t, "testdata/frontier", func(t *testing.T, path string) {
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			n, err := strconv.Atoi(d.CmdArgs[0].Key)
			if err != nil {
				d.Fatalf(t, "%v", err)
			}
			f := flow.NewFrontier(n)
			if d.HasArg("siblings") {
				f.Siblings(1, 0, n)
			}
			if d.HasArg("together") {
				f.Together(1, 0, n)
			}
			var out strings.Builder
			for line := range strings.Lines(d.Input) {
				words := strings.Fields(line)
				input, err := strconv.Atoi(words[1])
				if err != nil {
					d.Fatalf(t, "%v", err)
				}
				at := flow.MaxTime
				if len(words) > 2 && words[2] != "max" {
					s, err := strconv.Atoi(words[2])
					if err != nil {
						d.Fatalf(t, "%v", err)
					}
					at = flow.Time(s) * 1e6
				}
				moved := ""
				if frontierStep(f, input, words[0], at) {
					moved = "advanced "
				}
				fmt.Fprintf(&out, "%s: %s%s", strings.TrimSpace(line), moved, f.Describe())
				if f.Ended() {
					out.WriteString(" ended")
				}
				out.WriteByte('\n')
			}
			return strings.ReplaceAll(out.String(), "1970-01-01T00:", "")
		})
	})
}

// model says the same as a Frontier, from the definition.
type model struct {
	inputs   []modelInput
	time     flow.Time
	from, to int // the inputs that fall idle together
	before   int // the first inputs that are not among them, after which these wake
	siblings int // the first ones, that end together
}

type modelInput struct {
	time        flow.Time
	idle, ended bool
}

func (m *model) step(i int, op string, at flow.Time) {
	in := &m.inputs[i]
	switch op {
	case "watermark":
		in.idle = false
		in.time = max(in.time, at)
	case "idle":
		in.idle = true
	case "active":
		in.idle = false
	case "end":
		in.ended = true
	}
	active, over := m.count()
	least := flow.MaxTime
	for i, in := range m.inputs {
		if m.active(i) || over == len(m.inputs) {
			least = min(least, in.time)
		}
	}
	if active == 0 && over < len(m.inputs) {
		least = flow.MinTime
		together := flow.MaxTime
		for i, in := range m.inputs {
			if !in.over() && m.from <= i && i < m.to {
				together = min(together, in.time)
			}
		}
		for i, in := range m.inputs {
			switch {
			case in.over():
			case m.from <= i && i < m.to || m.ahead(i):
				least = max(least, min(together, in.time))
			default:
				least = max(least, in.time)
			}
		}
	}
	m.time = max(m.time, least)
}

// active reports whether input i counts: one of those that belong together does as
// long as any of them is not idle, and a sibling of one that is over does.
func (m *model) active(i int) bool {
	if m.inputs[i].over() || !m.inputs[i].idle {
		return !m.inputs[i].over()
	}
	for j := range m.siblings {
		if i < m.siblings && m.inputs[j].over() {
			return true
		}
	}
	for j := range m.inputs {
		if m.from <= i && i < m.to && (m.from <= j && j < m.to || m.ahead(j)) && !m.inputs[j].over() && !m.inputs[j].idle {
			return true
		}
	}
	return false
}

// ahead reports whether an input wakes before those that wake together.
func (m *model) ahead(i int) bool { return i < m.before && (i < m.from || i >= m.to) }

// over says that no record will come: the end was announced at least.
func (in modelInput) over() bool { return in.ended || in.time == flow.MaxTime }

func (m *model) ended() bool {
	for _, in := range m.inputs {
		if !in.ended {
			return false
		}
	}
	return true
}

func (m *model) count() (active, over int) {
	for i, in := range m.inputs {
		switch {
		case in.over():
			over++
		case m.active(i):
			active++
		}
	}
	return active, over
}

func TestFrontierAgreesWithModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.IntRange(1, 4).Draw(t, "inputs")
		f := flow.NewFrontier(n)
		m := &model{inputs: make([]modelInput, n), time: flow.MinTime}
		for i := range m.inputs {
			m.inputs[i].time = flow.MinTime
		}
		if rapid.Bool().Draw(t, "together") {
			m.from = rapid.IntRange(0, n-1).Draw(t, "from")
			m.to = rapid.IntRange(m.from+1, n).Draw(t, "to")
			f.Together(1, m.from, m.to)
			m.before = rapid.IntRange(0, n).Draw(t, "before")
			for i := range m.before {
				if m.ahead(i) {
					f.Apart(2, i, i+1)
				}
			}
			f.After(1, 2)
		}
		if m.siblings = rapid.IntRange(0, n).Draw(t, "siblings"); m.siblings > 0 {
			f.Siblings(1, 0, m.siblings)
		}
		times := rapid.OneOf(rapid.Int64Range(0, 20), rapid.Just(int64(flow.MaxTime)), rapid.Just(int64(flow.MinTime)))
		t.Repeat(map[string]func(*rapid.T){"step": func(t *rapid.T) {
			i := rapid.IntRange(0, n-1).Draw(t, "input")
			op := rapid.SampledFrom([]string{"watermark", "watermark", "idle", "active", "end"}).Draw(t, "op")
			if m.inputs[i].ended {
				op = "end"
			}
			at := flow.Time(times.Draw(t, "time"))
			before := f.Time()
			moved := frontierStep(f, i, op, at)
			m.step(i, op, at)
			active, over := m.count()
			if f.Time() != m.time || moved != (f.Time() > before) {
				t.Fatalf("%s %d %v: moved %t, %s; want time %v", op, i, at, moved, f.Describe(), m.time)
			}
			if f.Ended() != m.ended() || f.Idle() != (active == 0 && over < n) || f.InputEnded(i) != m.inputs[i].ended {
				t.Fatalf("%s %d: %s", op, i, f.Describe())
			}
		}})
	})
}

// In whatever order inputs reach their last watermarks and then fall idle, the combined time
// is the same: the least of those that stay active, or the greatest of all if none does.
func TestFrontierKnowsNoOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		type input struct {
			times []int64
			idle  bool
		}
		inputs := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) input {
			return input{rapid.SliceOfN(rapid.Int64Range(0, 20), 0, 4).Draw(t, "times"), rapid.Bool().Draw(t, "idle")}
		}), 1, 4).Draw(t, "inputs")
		var steps []int // which input goes on
		least, greatest := flow.MaxTime, flow.MinTime
		for i, in := range inputs {
			reached := flow.MinTime
			for _, at := range in.times {
				steps = append(steps, i)
				reached = max(reached, flow.Time(at))
			}
			steps = append(steps, i)
			if !in.idle {
				least = min(least, reached)
			}
			greatest = max(greatest, reached)
		}
		want := least
		if least == flow.MaxTime {
			want = greatest
		}
		f := flow.NewFrontier(len(inputs))
		for _, i := range rapid.Permutation(steps).Draw(t, "order") {
			in := &inputs[i]
			switch {
			case len(in.times) > 0:
				f.Watermark(i, flow.Time(in.times[0]))
				in.times = in.times[1:]
			case in.idle:
				f.SetIdle(i)
			}
		}
		if f.Time() != want {
			t.Fatalf("%s; want %v", f.Describe(), want)
		}
	})
}
