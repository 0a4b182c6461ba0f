package statecache

import (
	"sync"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
)

// What is kept.
const (
	// most is how many bytes a worker keeps. Above half of it, it lets go of what no bundle uses.
	most = 128 << 20
	// mostOfOne is the largest state that is kept.
	mostOfOne = 1 << 20
	// overhead is about what a state costs beside its name and its values.
	overhead = 256
)

func (c *content) size() int {
	return overhead + len(c.at.transform) + len(c.at.state) + len(c.at.window) + len(c.at.key) + len(c.data)
}

// worker is what one worker keeps. A key is one bundle's at a time, so that nobody else changes what a bundle has kept.
type worker struct {
	most int
	mu   struct {
		sync.Mutex
		bundles map[string]*bundle // by instruction
		shelves map[string]*shelf  // by cache token
		bytes   int                // of all shelves
	}
}

func newWorker() *worker {
	w := &worker{most: most}
	w.mu.bundles = map[string]*bundle{}
	w.mu.shelves = map[string]*shelf{}
	return w
}

// shelf is what is good under one cache token, or for one bundle that has none.
type shelf struct {
	states  map[place]*content
	bytes   int
	bundles int // that use it
}

// place is where a state is.
type place struct{ transform, state, window, key string }

// content is all that a state holds: encoded values, one behind the other.
type content struct {
	at   place
	data []byte
	// ahead is how many bytes at the end of data the runner does not have. cleared says that it is to forget what it
	// has, filled that it may have something.
	ahead           int
	cleared, filled bool
	changed         bool // it is among its bundle's changes
}

// bundle is one that runs.
type bundle struct {
	id    string
	token string // "" if it has none
	shelf *shelf
	// changes are the states that it has changed: the runner is to hear of them before the bundle ends.
	changes []*content
	// via is the stream through which it asks, told what the runner was told there already. lost says that it was told
	// something through an earlier stream, and nobody knows whether it has heard.
	via  *questions
	told *told
	lost bool
}

// begin notes a bundle before the worker hears of it.
func (w *worker) begin(id string, r *fnpb.ProcessBundleRequest) {
	b := &bundle{id: id}
	for _, t := range r.GetCacheTokens() {
		if t.GetUserState() != nil {
			b.token = string(t.GetToken())
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if b.shelf = w.mu.shelves[b.token]; b.shelf == nil {
		b.shelf = &shelf{states: map[place]*content{}}
		if b.token != "" {
			w.mu.shelves[b.token] = b.shelf
			w.countLocked(b.shelf, overhead+len(b.token))
		}
	}
	b.shelf.bundles++
	w.mu.bundles[id] = b
}

func (w *worker) countLocked(s *shelf, n int) {
	s.bytes += n
	w.mu.bytes += n
}

// end forgets a bundle. What it has kept is good for no other if it has failed or has no token. What lies on shelves that
// nobody uses goes when there is too much.
func (w *worker) end(b *bundle, well bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.mu.bundles, b.id)
	b.shelf.bundles--
	if !well && w.mu.shelves[b.token] == b.shelf {
		delete(w.mu.shelves, b.token)
	}
	if b.shelf.bundles == 0 && w.mu.shelves[b.token] != b.shelf {
		w.mu.bytes -= b.shelf.bytes
	}
	if w.mu.bytes <= w.most/2 {
		return
	}
	for token, s := range w.mu.shelves {
		if s.bundles == 0 {
			w.mu.bytes -= s.bytes
			delete(w.mu.shelves, token)
		}
	}
}

// keepLocked keeps a state, if there is room.
func (w *worker) keepLocked(b *bundle, c *content) bool {
	if w.mu.bytes+c.size() > w.most || len(c.data) > mostOfOne {
		return false
	}
	b.shelf.states[c.at] = c
	w.countLocked(b.shelf, c.size())
	return true
}

// releaseLocked lets go of a state.
func (w *worker) releaseLocked(b *bundle, c *content) {
	delete(b.shelf.states, c.at)
	w.countLocked(b.shelf, -c.size())
}

// placeOf copies the name of a state.
func placeOf(k *fnpb.StateKey_BagUserState) place {
	return place{k.GetTransformId(), k.GetUserStateId(), string(k.GetWindow()), string(k.GetKey())}
}

// The answers to changes.
var (
	cleared  = &fnpb.StateResponse_Clear{Clear: new(fnpb.StateClearResponse)}
	appended = &fnpb.StateResponse_Append{Append: new(fnpb.StateAppendResponse)}
)

// ask answers a question of a bundle. The answer is nil where the runner has to give it, after it was told of the
// changes in first; b is nil where nothing is kept.
func (w *worker) ask(r *fnpb.StateRequest, via *questions) (a *fnpb.StateResponse, b *bundle, first []*fnpb.StateRequest) {
	k := r.GetStateKey().GetBagUserState()
	if k == nil {
		return nil, nil, nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if b = w.mu.bundles[r.GetInstructionId()]; b == nil {
		return nil, nil, nil
	}
	if b.via != via {
		b.lost = b.lost || b.told != nil
		b.via = via
		b.told = nil
	}
	c := b.shelf.states[place{k.GetTransformId(), k.GetUserStateId(), string(k.GetWindow()), string(k.GetKey())}]
	a = &fnpb.StateResponse{Id: r.GetId()}
	switch of := r.GetRequest().(type) {
	case *fnpb.StateRequest_Get:
		if c == nil || len(of.Get.GetContinuationToken()) > 0 {
			return nil, b, nil
		}
		a.Response = &fnpb.StateResponse_Get{Get: &fnpb.StateGetResponse{Data: c.data[:len(c.data):len(c.data)]}}
		return a, b, nil
	case *fnpb.StateRequest_Clear:
		if c == nil {
			if c = (&content{at: placeOf(k), filled: true}); !w.keepLocked(b, c) {
				return nil, b, nil
			}
		}
		w.countLocked(b.shelf, -len(c.data))
		// a reader may yet have the old ones
		c.data = nil
		c.ahead = 0
		c.cleared = true
		a.Response = cleared
	case *fnpb.StateRequest_Append:
		data := of.Append.GetData()
		if c == nil {
			return nil, b, nil
		}
		if len(c.data)+len(data) > mostOfOne || w.mu.bytes+len(data) > w.most {
			first = c.tell(r)
			w.releaseLocked(b, c)
			if b.told == nil {
				b.told = new(told)
			}
			return nil, b, first
		}
		c.data = append(c.data, data...)
		c.ahead += len(data)
		w.countLocked(b.shelf, len(data))
		a.Response = appended
	default:
		return nil, b, nil
	}
	if !c.changed {
		c.changed = true
		b.changes = append(b.changes, c)
	}
	return a, b, nil
}

// read keeps what the runner has answered to a bundle, if it is all.
func (w *worker) read(b *bundle, k *fnpb.StateKey_BagUserState, r *fnpb.StateGetResponse) {
	if len(r.GetContinuationToken()) > 0 {
		return
	}
	c := &content{at: placeOf(k), data: r.GetData()[:len(r.GetData()):len(r.GetData())], filled: len(r.GetData()) > 0}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.mu.bundles[b.id] == b && b.shelf.states[c.at] == nil {
		w.keepLocked(b, c)
	}
}

// tell makes the requests that tell the runner what has become of a state, like r, which is one about it. It knows then.
func (c *content) tell(r *fnpb.StateRequest) (all []*fnpb.StateRequest) {
	if c.cleared && c.filled {
		all = append(all, &fnpb.StateRequest{InstructionId: r.GetInstructionId(), StateKey: r.GetStateKey(),
			Request: &fnpb.StateRequest_Clear{Clear: new(fnpb.StateClearRequest)}})
	}
	if c.ahead > 0 {
		all = append(all, &fnpb.StateRequest{InstructionId: r.GetInstructionId(), StateKey: r.GetStateKey(),
			Request: &fnpb.StateRequest_Append{Append: &fnpb.StateAppendRequest{Data: c.data[len(c.data)-c.ahead:]}}})
	}
	c.filled = len(c.data) > 0
	c.ahead = 0
	c.cleared = false
	c.changed = false
	return all
}

// changes are the requests by which the runner hears of all that a bundle has changed and it does not know.
func (w *worker) changes(b *bundle) (all []*fnpb.StateRequest) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, c := range b.changes {
		if !c.changed {
			continue // it has become too large, and was told at once
		}
		all = append(all, c.tell(&fnpb.StateRequest{InstructionId: b.id, StateKey: &fnpb.StateKey{Type: &fnpb.StateKey_BagUserState_{
			BagUserState: &fnpb.StateKey_BagUserState{TransformId: c.at.transform, UserStateId: c.at.state, Window: []byte(c.at.window), Key: []byte(c.at.key)}}}})...)
	}
	return all
}

// running is the bundle of an instruction, nil if it is none.
func (w *worker) running(id string) *bundle {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.mu.bundles[id]
}
