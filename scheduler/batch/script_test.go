package batch

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/scheduler/job"
	"github.com/weirflow/weir/shuffle/spill"
)

// planOf builds a plan from lines "CHAIN PARALLELISM [INPUT[/EXCHANGE]]...". The parallelism "-" is unset, and is
// planned as 4.
func planOf(t interface {
	Helper()
	Fatalf(string, ...any)
}, text string) *graph.Plan {
	t.Helper()
	g := &graph.Graph{Name: "script"}
	kinds := map[string]graph.ExchangeKind{"": graph.Hash, "hash": graph.Hash, "forward": graph.Forward, "rebalance": graph.Rebalance, "broadcast": graph.Broadcast}
	for line := range strings.Lines(text) {
		f := strings.Fields(line)
		o := &graph.Operator{ID: flow.OperatorID(f[0]), UserID: true, Name: f[0], Kind: "map", NoChain: true, Outputs: []graph.Output{{}}}
		if f[1] == "-" {
			o.Parallelism = 0
		} else if _, err := fmt.Sscan(f[1], &o.Parallelism); err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		if len(f) == 2 {
			o.Kind = graph.KindSource
		}
		if strings.HasPrefix(f[0], "sink") {
			o.Kind, o.Outputs = graph.KindSink, nil
		}
		for _, in := range f[2:] {
			from, kind, _ := strings.Cut(in, "/")
			o.Inputs = append(o.Inputs, graph.Input{Edges: []graph.Edge{{From: flow.OperatorID(from), Exchange: graph.Exchange{Kind: kinds[kind]}}}})
		}
		g.Operators = append(g.Operators, o)
	}
	p, err := graph.Build(g, graph.PlanOptions{Mode: graph.Batch, Parallelism: 4})
	if err != nil {
		t.Fatalf("%v", err)
	}
	return p
}

// TestScripts runs the scripts in testdata. Rewrite them with
//
//	go test ./scheduler/batch -run Scripts -rewrite
func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		if strings.HasSuffix(path, ".hex") || strings.Contains(path, "fuzz") {
			return
		}
		var m *Machine
		var s *Splits
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			var out strings.Builder
			say := func(acts []Action) {
				for _, a := range acts {
					fmt.Fprintln(&out, a)
				}
			}
			deals := func(ds []Assignment) {
				for _, a := range ds {
					fmt.Fprintln(&out, a)
				}
			}
			var id, slots, n int
			var node, why, edge string
			var bytes, delay int64
			for _, arg := range d.CmdArgs {
				switch arg.Key {
				case "id", "at", "of":
					arg.Scan(t, 0, map[string]*int{"id": &id, "at": &n, "of": &slots}[arg.Key])
				case "slots", "failures":
					arg.Scan(t, 0, &slots)
				case "delay":
					arg.Scan(t, 0, &delay)
				case "bytes":
					arg.Scan(t, 0, &bytes)
				case "node":
					arg.Scan(t, 0, &node)
				case "why":
					arg.Scan(t, 0, &why)
				case "edge":
					arg.Scan(t, 0, &edge)
				}
			}
			there := map[Node][]Source{}
			if d.Cmd == "node-lost" || d.Cmd == "holds" {
				there = outputsOf(t, d.Input)
			}
			f := &flow.Failure{Domain: flow.DomainExternal, Retryable: !d.HasArg("final"), Message: why}
			switch d.Cmd {
			case "plan":
				opt := Options{First: 1, Keep: d.HasArg("keep")}
				if d.HasArg("first") {
					d.ScanArgs(t, "first", &opt.First)
				}
				if d.HasArg("target") {
					d.ScanArgs(t, "target", &opt.Target)
				}
				if d.HasArg("failures") {
					opt.Restart = job.FixedDelay{Delay: time.Duration(delay) * time.Second, MaxFailures: slots}
				}
				m = New(planOf(t, d.Input), opt)
			case "join":
				say(m.Join(Executor(id), Node(node), slots))
			case "leave":
				say(m.Leave(Executor(id), f))
			case "done":
				for line := range strings.Lines(d.Input) {
					fmt.Sscan(line, &n, &bytes)
					var written []Written
					for _, w := range strings.Fields(line)[2:] {
						written = append(written, writtenOf(t, w))
					}
					say(m.Done(flow.Attempt(n), bytes, written...))
				}
			case "failed":
				say(m.Failed(flow.Attempt(n), f))
			case "cancelled":
				for line := range strings.Lines(d.Input) {
					fmt.Sscan(line, &n)
					say(m.Cancelled(flow.Attempt(n)))
				}
			case "lost-input":
				var producer, of int
				d.ScanArgs(t, "producer", &producer)
				d.ScanArgs(t, "of", &of)
				say(m.LostInput(flow.Attempt(n), Source{Edge: flow.EdgeID{To: flow.OperatorID(edge)}, Producer: producer, Attempt: flow.Attempt(of), Node: Node(node)}, d.HasArg("gone"), f, nil))
			case "node-lost":
				say(m.NodeLost(Node(node), f, there))
			case "holds":
				say(m.Holds(Node(node), there[Node(node)]))
			case "resume":
				journal, there := journalOf(t, d.Input)
				if err := m.Resume(journal, there); err != nil {
					return err.Error()
				}
				// The compacted journal must be equivalent.
				fmt.Fprint(&out, journalText(m.Journal()))
			case "journal":
				fmt.Fprint(&out, journalText(m.Journal()))
			case "due":
				var chain string
				var subtask int
				d.ScanArgs(t, "unit", &chain, &subtask)
				say(m.Due(flow.TaskID{Chain: flow.ChainID(chain), Subtask: subtask}, flow.Attempt(n)))
			case "fail":
				say(m.Fail(f))
			case "cancel":
				say(m.Fail(nil))
			case "committed":
				say(m.Committed())
			case "commit-failed":
				say(m.CommitFailed(f))
			case "units":
				for _, c := range m.chains {
					for _, u := range c.units {
						fmt.Fprintln(&out, u)
					}
				}
				fmt.Fprintf(&out, "%+v\n", m.Progress())
			case "splits":
				s = NewSplits(slots, d.HasArg("spread"))
			case "found":
				deals(s.Found(strings.Fields(d.Input)...))
			case "resume-splits":
				own := map[int][]string{}
				var all []string
				for line := range strings.Lines(d.Input) {
					f := strings.Fields(line)
					if f[0] == "all" {
						all = f[1:]
						continue
					}
					fmt.Sscan(f[0], &n)
					own[n] = f[1:]
				}
				if err := s.Resume(all, own); err != nil {
					return err.Error()
				}
			case "no-more":
				deals(s.NoMore())
			case "stop":
				deals(s.Stop())
			case "begin":
				deals(s.Begin(id))
			case "ask":
				deals(s.Request(id))
			case "gone":
				s.Ended(id, d.HasArg("finished"))
			default:
				d.Fatalf(t, "unknown command %s", d.Cmd)
			}
			return out.String()
		})
	})
}

func unitOf(t *testing.T, text string) flow.TaskID {
	t.Helper()
	chain, n, _ := strings.Cut(text, "/")
	id := flow.TaskID{Chain: flow.ChainID(chain)}
	if _, err := fmt.Sscan(n, &id.Subtask); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return id
}

// writtenOf reads "EDGE:SIZE,SIZE...".
func writtenOf(t *testing.T, text string) Written {
	t.Helper()
	edge, list, _ := strings.Cut(text, ":")
	w := Written{Edge: flow.EdgeID{To: flow.OperatorID(edge)}}
	for n := range strings.SplitSeq(list, ",") {
		var size int64
		if _, err := fmt.Sscan(n, &size); err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		w.Sizes = append(w.Sizes, size)
	}
	return w
}

// outputsOf reads lines "NODE EDGE PRODUCER ATTEMPT".
func outputsOf(t *testing.T, text string) map[Node][]Source {
	t.Helper()
	there := map[Node][]Source{}
	for line := range strings.Lines(text) {
		var node, edge string
		var o Source
		if _, err := fmt.Sscan(line, &node, &edge, &o.Producer, &o.Attempt); err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		o.Edge.To = flow.OperatorID(edge)
		there[Node(node)] = append(there[Node(node)], o)
	}
	return there
}

// journalOf reads lines "finished UNIT ATTEMPT [NODE [EDGE:SIZES...]]", "again UNIT ATTEMPT",
// "sized CHAIN FIRST-END..." and "there NODE EDGE PRODUCER ATTEMPT".
func journalOf(t *testing.T, text string) (journal []Entry, there map[Node][]Source) {
	t.Helper()
	var have strings.Builder
	for line := range strings.Lines(text) {
		f := strings.Fields(line)
		var at flow.Attempt
		if f[0] == "finished" || f[0] == "again" {
			fmt.Sscan(f[2], &at)
		}
		switch f[0] {
		case "finished":
			e := &Finished{Unit: unitOf(t, f[1]), Attempt: at}
			if len(f) > 3 {
				e.Node = Node(f[3])
				for _, w := range f[4:] {
					e.Written = append(e.Written, writtenOf(t, w))
				}
			}
			journal = append(journal, Entry{Finished: e})
		case "again":
			journal = append(journal, Entry{Again: &Gone{unitOf(t, f[1]), at}})
		case "sized":
			w := &Width{Chain: flow.ChainID(f[1])}
			for _, text := range f[2:] {
				var r spill.Range
				if _, err := fmt.Sscanf(text, "%d-%d", &r.First, &r.End); err != nil {
					t.Fatalf("%s: %v", line, err)
				}
				w.Ranges = append(w.Ranges, r)
			}
			journal = append(journal, Entry{Sized: w})
		case "there":
			fmt.Fprintln(&have, strings.Join(f[1:], " "))
		default:
			t.Fatalf("%s: what is that?", line)
		}
	}
	return journal, outputsOf(t, have.String())
}

func journalText(all []Entry) string {
	var b strings.Builder
	for _, e := range all {
		switch {
		case e.Finished != nil:
			fmt.Fprintf(&b, "finished %s %d %s", e.Finished.Unit, e.Finished.Attempt, e.Finished.Node)
			for _, w := range e.Finished.Written {
				fmt.Fprintf(&b, " %s:%v", w.Edge, w.Sizes)
			}
			fmt.Fprintln(&b)
		case e.Sized != nil:
			fmt.Fprintf(&b, "sized %s %v\n", e.Sized.Chain, e.Sized.Ranges)
		}
	}
	return b.String()
}

// Progress counts units.
type Progress struct{ Waiting, Running, Finished int }

// Progress counts the units by state.
func (m *Machine) Progress() (p Progress) {
	for _, c := range m.chains {
		p.Waiting += c.idle
		p.Finished += c.finished
		p.Running += len(c.units) - c.idle - c.finished
	}
	return p
}
