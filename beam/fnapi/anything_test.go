package fnapi

import (
	"sync"
	"testing"
	"time"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
	"pgregory.net/rapid"

	"github.com/weirflow/weir/beam/urn"
)

// strict is a sink that counts what may not be.
type strict struct {
	mu      sync.Mutex
	done    int
	after   int
	result  *Result
	err     error
	held    []*Chunk
	asked   []*StateCall
	over    chan struct{}
	release bool
}

func (s *strict) call() {
	if s.done > 0 {
		s.after++
	}
}

func (s *strict) Output(_ string, c *Chunk) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.call()
	if s.release {
		c.Release()
		return
	}
	s.held = append(s.held, c)
}

func (s *strict) Timers(_, _ string, c *Chunk) { s.Output("", c) }

func (s *strict) State(q *StateCall) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.call()
	s.asked = append(s.asked, q)
}

func (s *strict) Resume() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.call()
}

func (s *strict) Spill() { s.Resume() }

func (s *strict) Done(r *Result, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.done++
	s.result, s.err = r, err
	if s.done == 1 {
		close(s.over)
	}
}

// Whatever the worker and the sender do, each bundle ends once, nothing is called
// afterwards, and no byte remains counted.
func TestAnything(t *testing.T) {
	d := timed(t)
	rapid.Check(t, func(r *rapid.T) {
		s := serve(t, Options{Inbound: 2000, Outbound: 1000, Embed: 100, Stall: 5 * time.Millisecond})
		o := WorkerOptions{ID: "w1"}
		if rapid.Bool().Draw(r, "embeds") {
			o.Capabilities = []string{urn.ProtocolControlRequestElementsEmbedding}
		}
		w := add(t, s, o)
		f := work(t, s, w)
		var bundles []*Bundle
		var sinks []*strict
		var answers sync.WaitGroup
		id := func() string { return rapid.SampledFrom([]string{"1", "2", "3", "4", "9"}).Draw(r, "id") }
		bundle := func() (*Bundle, bool) {
			if len(bundles) == 0 {
				return nil, false
			}
			return rapid.SampledFrom(bundles).Draw(r, "bundle"), true
		}
		open := map[*Bundle]bool{}
		transform := rapid.SampledFrom([]string{"sink", "sink", "sink", "fn"})
		for range rapid.IntRange(1, 25).Draw(r, "steps") {
			switch step := rapid.SampledFrom([]string{
				"begin", "begin", "send", "send", "close", "abandon", "flush", "split", "finalize",
				"finish", "finish", "fail", "out", "out", "out", "timers", "timers", "state", "reply", "end data", "end control",
			}).Draw(r, "step"); step {
			case "begin":
				sink := &strict{over: make(chan struct{}), release: rapid.Bool().Draw(r, "releases")}
				if b, err := w.Begin(d, BundleOptions{}, sink); err == nil {
					bundles, sinks = append(bundles, b), append(sinks, sink)
					open[b] = true
				}
			case "send", "close", "abandon", "flush":
				b, ok := bundle()
				if !ok || !open[b] {
					continue
				}
				switch step {
				case "send":
					b.SendTo(rapid.IntRange(0, 2).Draw(r, "input"), make([]byte, rapid.IntRange(0, 300).Draw(r, "bytes")))
				case "flush":
					b.Flush()
				case "close":
					b.CloseInput()
					open[b] = false
				case "abandon":
					b.Abandon(nil)
					open[b] = false
				}
			case "split":
				if b, ok := bundle(); ok {
					answers.Add(1)
					b.Split(nil, func(*fnpb.ProcessBundleSplitResponse, error) { answers.Done() })
				}
			case "finalize":
				if b, ok := bundle(); ok {
					answers.Add(1)
					b.Finalize(func(error) { answers.Done() })
				}
			case "finish":
				_ = f.control.Send(finished(id(), &fnpb.ProcessBundleResponse{MonitoringData: map[string][]byte{
					rapid.SampledFrom([]string{"a", "b"}).Draw(r, "metric"): nil}}))
			case "fail":
				_ = f.control.Send(&fnpb.InstructionResponse{InstructionId: id(), Error: "no"})
			case "out":
				_ = f.data.Send(&fnpb.Elements{Data: []*fnpb.Elements_Data{{InstructionId: id(), TransformId: transform.Draw(r, "transform"),
					Data: make([]byte, rapid.IntRange(0, 1500).Draw(r, "bytes")), IsLast: rapid.Bool().Draw(r, "last")}}})
			case "timers":
				_ = f.data.Send(&fnpb.Elements{Timers: []*fnpb.Elements_Timers{{InstructionId: id(), TransformId: "fn",
					TimerFamilyId: rapid.SampledFrom([]string{"early", "late"}).Draw(r, "family"), IsLast: rapid.Bool().Draw(r, "last")}}})
			case "state":
				_ = f.state.Send(&fnpb.StateRequest{Id: "q", InstructionId: id()})
			case "reply":
				for _, sink := range sinks {
					sink.mu.Lock()
					asked := sink.asked
					sink.asked = nil
					sink.mu.Unlock()
					for _, q := range asked {
						q.Reply(new(fnpb.StateResponse))
					}
				}
			case "end data":
				_ = f.data.CloseSend()
			case "end control":
				_ = f.control.CloseSend()
			}
		}
		w.Fail(ErrClosed)
		for i, sink := range sinks {
			within(t, sink.over, "a bundle has ended")
			sink.mu.Lock()
			if sink.done != 1 || sink.after != 0 || (sink.result == nil) == (sink.err == nil) {
				r.Fatalf("bundle %d: %d times done, %d calls after, %v, %v", i, sink.done, sink.after, sink.result, sink.err)
			}
			for _, c := range sink.held {
				c.Release()
			}
			for _, q := range sink.asked {
				q.Reply(new(fnpb.StateResponse))
			}
			sink.mu.Unlock()
		}
		answers.Wait()
		_ = f.conn.Close()
		s.Close() // waits for the streams' goroutines, which may still count
		for _, b := range []*budget{w.outputBudget, w.stateBudget} {
			if n := b.used.Load(); n != 0 {
				r.Errorf("%d bytes are still counted", n)
			}
		}
	})
}

// A worker that reads nothing, with much to read, stops nobody from closing.
func TestCloseHanging(t *testing.T) {
	s := serve(t, Options{})
	w := add(t, s, WorkerOptions{ID: "w1"})
	work(t, s, w)
	b, sink := begin(t, w, plain(t))
	for range 40 {
		b.SendTo(0, make([]byte, 1<<20))
	}
	closed := make(chan struct{})
	go func() {
		s.Close()
		close(closed)
	}()
	within(t, closed, "the services are closed")
	sink.badly(t)
}
