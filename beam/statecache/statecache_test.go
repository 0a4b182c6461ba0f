package statecache

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
)

// runner is a minimal runner: it buffers a bundle's changes until the bundle succeeds.
type runner struct {
	mu      sync.Mutex
	states  map[address]string
	changed map[string]map[address]string // by instruction
	asked   int
	refuses bool // changes of state
}

func (r *runner) answer(q *fnpb.StateRequest) *fnpb.StateResponse {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.asked++
	k := q.GetStateKey().GetBagUserState()
	at := addressOf(k)
	mine := r.changed[q.GetInstructionId()]
	if mine == nil {
		return &fnpb.StateResponse{Id: q.GetId(), Error: "no such bundle"}
	}
	has, ok := mine[at]
	if !ok {
		has = r.states[at]
	}
	a := &fnpb.StateResponse{Id: q.GetId()}
	switch of := q.GetRequest().(type) {
	case *fnpb.StateRequest_Get:
		const page = 1000
		from := 0
		if token := of.Get.GetContinuationToken(); len(token) > 0 {
			_, _ = fmt.Sscan(string(token), &from)
		}
		g := &fnpb.StateGetResponse{Data: []byte(has[from:min(len(has), from+page)])}
		if len(has) > from+page {
			g.ContinuationToken = fmt.Append(nil, from+page)
		}
		a.Response = &fnpb.StateResponse_Get{Get: g}
		return a
	case *fnpb.StateRequest_Clear:
		mine[at] = ""
		a.Response = cleared
	case *fnpb.StateRequest_Append:
		mine[at] = has + string(of.Append.GetData())
		a.Response = appended
	}
	if r.refuses {
		a.Error, a.Response = "refused", nil
	}
	return a
}

// pipe is a stream whose other end is the test.
type pipe struct {
	grpc.ClientStream
	ctx  context.Context
	send func(any)
	recv chan any
}

func (p *pipe) Context() context.Context { return p.ctx }

func (p *pipe) SendMsg(m any) error {
	p.send(m)
	return nil
}

func (p *pipe) RecvMsg(m any) error {
	x, ok := <-p.recv
	if !ok {
		return io.EOF
	}
	switch x := x.(type) {
	case *fnpb.StateResponse:
		to := m.(*fnpb.StateResponse)
		to.Id, to.Error, to.Response = x.GetId(), x.GetError(), x.GetResponse()
	case *fnpb.InstructionRequest:
		to := m.(*fnpb.InstructionRequest)
		to.InstructionId, to.Request = x.GetInstructionId(), x.GetRequest()
	}
	return nil
}

// harness imitates the SDK harness, with one state request at a time.
type harness struct {
	t              *testing.T
	r              *runner
	w              *worker
	control, state grpc.ClientStream
	toControl      chan any
	ended          chan *fnpb.InstructionResponse
	last           int
}

func start(t *testing.T, r *runner) *harness {
	conn, err := grpc.NewClient("passthrough:///runner", grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	ctx := metadata.AppendToOutgoingContext(t.Context(), "worker_id", "w1")
	h := &harness{t: t, r: r, toControl: make(chan any, 1), ended: make(chan *fnpb.InstructionResponse, 1)}
	answers := make(chan any, 1000)
	all := new(workers)
	open := func(p *pipe) grpc.Streamer {
		return func(context.Context, *grpc.StreamDesc, *grpc.ClientConn, string, ...grpc.CallOption) (grpc.ClientStream, error) {
			return p, nil
		}
	}
	if h.control, err = all.intercept(ctx, nil, conn, controlMethod, open(&pipe{ctx: ctx, recv: h.toControl, send: func(m any) {
		h.ended <- m.(*fnpb.InstructionResponse)
	}})); err != nil {
		t.Fatal(err)
	}
	h.w = all.byID[workerID{"w1", conn.Target()}]
	if h.state, err = all.intercept(ctx, nil, conn, stateMethod, open(&pipe{ctx: ctx, recv: answers, send: func(m any) {
		answers <- r.answer(m.(*fnpb.StateRequest))
	}})); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		close(answers)
		if err := h.state.RecvMsg(new(fnpb.StateResponse)); !errors.Is(err, io.EOF) {
			t.Error(err)
		}
		close(h.toControl)
		if err := h.control.RecvMsg(new(fnpb.InstructionRequest)); !errors.Is(err, io.EOF) || len(all.byID) > 0 {
			t.Error(err, all.byID)
		}
		_ = conn.Close()
	})
	return h
}

// begin has the worker begin a bundle.
func (h *harness) begin(id, token string) {
	b := new(fnpb.ProcessBundleRequest)
	if token != "" {
		b.CacheTokens = []*fnpb.ProcessBundleRequest_CacheToken{{Token: []byte(token),
			Type: &fnpb.ProcessBundleRequest_CacheToken_UserState_{UserState: new(fnpb.ProcessBundleRequest_CacheToken_UserState)}}}
	}
	h.r.mu.Lock()
	h.r.changed[id] = map[address]string{}
	h.r.mu.Unlock()
	h.toControl <- &fnpb.InstructionRequest{InstructionId: id, Request: &fnpb.InstructionRequest_ProcessBundle{ProcessBundle: b}}
	if err := h.control.RecvMsg(new(fnpb.InstructionRequest)); err != nil {
		h.t.Fatal(err)
	}
}

// end has the worker end a bundle, and the runner keep what it has changed if all went well.
func (h *harness) end(id, failure string) (well bool) {
	if err := h.control.SendMsg(&fnpb.InstructionResponse{InstructionId: id, Error: failure}); err != nil {
		h.t.Fatal(err)
	}
	r := <-h.ended
	h.r.mu.Lock()
	defer h.r.mu.Unlock()
	if r.GetError() == "" {
		maps.Copy(h.r.states, h.r.changed[id])
	}
	delete(h.r.changed, id)
	return r.GetError() == ""
}

func (h *harness) ask(q *fnpb.StateRequest) *fnpb.StateResponse {
	h.last++
	q.Id = fmt.Sprint("r", h.last)
	if err := h.state.SendMsg(q); err != nil {
		h.t.Fatal(err)
	}
	a := new(fnpb.StateResponse)
	if err := h.state.RecvMsg(a); err != nil || a.GetId() != q.GetId() || a.GetError() != "" {
		h.t.Fatalf("%v: %v, %v", q, a, err)
	}
	return a
}

func keyOf(at address) *fnpb.StateKey {
	return &fnpb.StateKey{Type: &fnpb.StateKey_BagUserState_{BagUserState: &fnpb.StateKey_BagUserState{
		TransformId: at.transform, UserStateId: at.state, Window: []byte(at.window), Key: []byte(at.key)}}}
}

func (h *harness) read(id string, at address) string {
	var all []byte
	var token []byte
	for {
		g := h.ask(&fnpb.StateRequest{InstructionId: id, StateKey: keyOf(at), Request: &fnpb.StateRequest_Get{Get: &fnpb.StateGetRequest{ContinuationToken: token}}}).GetGet()
		all = append(all, g.GetData()...)
		if token = g.GetContinuationToken(); len(token) == 0 {
			return string(all)
		}
	}
}

func (h *harness) clear(id string, at address) {
	h.ask(&fnpb.StateRequest{InstructionId: id, StateKey: keyOf(at), Request: &fnpb.StateRequest_Clear{Clear: new(fnpb.StateClearRequest)}})
}

func (h *harness) add(id string, at address, data string) {
	h.ask(&fnpb.StateRequest{InstructionId: id, StateKey: keyOf(at), Request: &fnpb.StateRequest_Append{Append: &fnpb.StateAppendRequest{Data: []byte(data)}}})
}

// Functions find what they would find without a cache, and the runner ends with the same states. Bundles fail, keys come back from
// elsewhere with other states, and all begins again from earlier ones: then tokens are new.
func TestRandom(t *testing.T) {
	for seed := range uint64(60) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 1))
			r := &runner{states: map[address]string{}, changed: map[string]map[address]string{}}
			h := start(t, r)
			h.w.limit = []int{0, 3000, 20_000, maxCacheBytes}[random.IntN(4)]
			want, snapshot := map[address]string{}, map[address]string{}
			token := 0
			for n := range 60 {
				id := fmt.Sprint(n)
				switch random.IntN(8) {
				case 0:
					h.begin(id, "")
					token++ // who gives none for a time has to give a new one after it
				case 1:
					snapshot = maps.Clone(want)
					h.begin(id, fmt.Sprint(token))
				case 2:
					want = maps.Clone(snapshot)
					r.states = maps.Clone(snapshot)
					token++
					h.begin(id, fmt.Sprint(token))
				default:
					h.begin(id, fmt.Sprint(token))
				}
				mine := maps.Clone(want)
				for range random.IntN(30) {
					at := address{"t", "s", fmt.Sprint(random.IntN(2)), fmt.Sprint(random.IntN(5))}
					switch random.IntN(4) {
					case 0:
						h.clear(id, at)
						mine[at] = ""
					case 1:
						v := strings.Repeat(fmt.Sprint(random.IntN(10)), 1+random.IntN(5)*random.IntN(200))
						h.add(id, at, v)
						mine[at] += v
					default:
						if got := h.read(id, at); got != mine[at] {
							t.Fatalf("bundle %s: %v is %q, want %q", id, at, got, mine[at])
						}
					}
				}
				failure := ""
				if random.IntN(6) == 0 {
					failure = "the function has failed"
				}
				if h.end(id, failure) != (failure == "") {
					t.Fatalf("bundle %s has not ended as the worker says", id)
				}
				if failure == "" {
					want = mine
				} else {
					token++
				}
				for at, v := range want {
					if r.states[at] != v {
						t.Fatalf("after bundle %s the runner has %q for %v, want %q", id, r.states[at], at, v)
					}
				}
			}
			if h.w.mu.bytes > h.w.limit || len(h.w.mu.bundles) > 0 {
				t.Errorf("%d bytes are kept, and %d bundles", h.w.mu.bytes, len(h.w.mu.bundles))
			}
		})
	}
}

// A value is read once, and written back once per bundle.
func TestQuestions(t *testing.T) {
	r := &runner{states: map[address]string{}, changed: map[string]map[address]string{}}
	h := start(t, r)
	at := address{"t", "sum", "", "k"}
	for n := range 3 {
		id := fmt.Sprint(n)
		h.begin(id, "token")
		for i := range 100 {
			h.read(id, at)
			h.clear(id, at)
			h.add(id, at, fmt.Sprint(i))
		}
		h.end(id, "")
	}
	// One of the first bundle's two changes is not needed: there was nothing to be cleared.
	if r.asked != 1+1+2+2 || r.states[at] != "99" {
		t.Errorf("%d questions, %q", r.asked, r.states[at])
	}
}

// What grows too large is the runner's alone.
func TestLarge(t *testing.T) {
	r := &runner{states: map[address]string{}, changed: map[string]map[address]string{}}
	h := start(t, r)
	at := address{"t", "all", "", "k"}
	h.begin("1", "token")
	h.clear("1", at)
	var want []string
	for i := range 5 {
		v := strings.Repeat(fmt.Sprint(i), maxEntryBytes/3)
		h.add("1", at, v)
		want = append(want, v)
	}
	if !h.end("1", "") || r.states[at] != strings.Join(slices.Clone(want), "") {
		t.Errorf("the runner has %d bytes", len(r.states[at]))
	}
}

// A bundle whose changes the runner refuses has failed.
func TestRefused(t *testing.T) {
	r := &runner{states: map[address]string{}, changed: map[string]map[address]string{}}
	h := start(t, r)
	at := address{"t", "sum", "", "k"}
	h.begin("1", "token")
	h.clear("1", at)
	h.add("1", at, "1")
	r.refuses = true
	if h.end("1", "") {
		t.Error("the bundle has ended well")
	}
	r.refuses = false
	h.begin("2", "token 2")
	if got := h.read("2", at); got != "" {
		t.Errorf("got %q", got)
	}
	h.end("2", "")
}
