package statecache

import (
	"sync"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
)

// The limits of the cache.
const (
	// maxCacheBytes limits a worker's cache. Above half of it, scopes that no bundle uses are evicted.
	most = 128 << 20
	// maxEntryBytes is the size of the largest state that is cached.
	mostOfOne = 1 << 20
	// overhead approximates the memory of an entry apart from its address and values.
	overhead = 256
)

func (c *content) size() int {
	return overhead + len(c.at.transform) + len(c.at.state) + len(c.at.window) + len(c.at.key) + len(c.data)
}

// worker is the write-back state cache of one SDK worker.
//
// A bundle observes the same state as it would without the cache, because a runner gives a key to one bundle at a time,
// so nothing else changes a cached entry. A bundle's response is sent only after the runner has acknowledged all its
// writes, and becomes an error if a write fails, so a successful bundle never loses one. Entries outlive a bundle only
// under its cache token, and are discarded if the bundle fails, because the runner never commits its writes.
type worker struct {
	most int
	mu   struct {
		sync.Mutex
		bundles map[string]*bundle // by instruction id
		shelves map[string]*shelf  // by cache token
		bytes   int                // of all scopes
	}
}

func newWorker() *worker {
	w := &worker{most: most}
	w.mu.bundles = map[string]*bundle{}
	w.mu.shelves = map[string]*shelf{}
	return w
}

// scope holds the entries that are valid under one cache token, or for one bundle that has no token.
type shelf struct {
	states  map[place]*content
	bytes   int
	bundles int // the number of running bundles that use it
}

// address identifies a state cell.
type place struct{ transform, state, window, key string }

// entry is the complete content of a state cell: its concatenated encoded values.
type content struct {
	at   place
	data []byte
	// unsent is the number of bytes at the end of data that the runner does not have yet. cleared says that a clear is
	// pending, and runnerHasData that the runner's copy may be non-empty.
	ahead           int
	cleared, filled bool
	changed         bool // the entry is in its bundle's changes
}

// bundle is a running bundle.
type bundle struct {
	id    string
	token string // "" if it has none
	shelf *shelf
	// changes are the modified entries, which must be written back before the bundle ends.
	changes []*content
	// via is the state stream that the bundle uses, and writes tracks the writes already sent on it. lost says that
	// writes were sent on an earlier stream, so it is unknown whether the runner received them.
	via  *questions
	told *told
	lost bool
}

// begin registers a bundle before the SDK receives its request.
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

// end unregisters a bundle. Its scope is discarded if the bundle failed or has no cache token. If the cache is more
// than half full, all unused scopes are evicted.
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

// insertLocked caches an entry if it fits.
func (w *worker) keepLocked(b *bundle, c *content) bool {
	if w.mu.bytes+c.size() > w.most || len(c.data) > mostOfOne {
		return false
	}
	b.shelf.states[c.at] = c
	w.countLocked(b.shelf, c.size())
	return true
}

// evictLocked removes an entry.
func (w *worker) releaseLocked(b *bundle, c *content) {
	delete(b.shelf.states, c.at)
	w.countLocked(b.shelf, -c.size())
}

// addressOf returns the address for a state key. It copies the bytes.
func placeOf(k *fnpb.StateKey_BagUserState) place {
	return place{k.GetTransformId(), k.GetUserStateId(), string(k.GetWindow()), string(k.GetKey())}
}

// The responses to writes.
var (
	cleared  = &fnpb.StateResponse_Clear{Clear: new(fnpb.StateClearResponse)}
	appended = &fnpb.StateResponse_Append{Append: new(fnpb.StateAppendResponse)}
)

// serve answers a state request from the cache. If the response is nil, the caller must send the writes in first, and
// then forward r to the runner. b is nil if the request is not cacheable.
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
		// Do not reuse the buffer: an earlier response may still alias it.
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

// read caches the runner's response to a read, if it holds the complete state.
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

// takeWrites returns the requests that bring the runner's copy of c up to date, and marks c as clean. r supplies the
// instruction id and the state key.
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

// changes returns the requests that write back all of a bundle's unsent changes.
func (w *worker) changes(b *bundle) (all []*fnpb.StateRequest) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, c := range b.changes {
		if !c.changed {
			continue // it outgrew the cache, and was written back then
		}
		all = append(all, c.tell(&fnpb.StateRequest{InstructionId: b.id, StateKey: &fnpb.StateKey{Type: &fnpb.StateKey_BagUserState_{
			BagUserState: &fnpb.StateKey_BagUserState{TransformId: c.at.transform, UserStateId: c.at.state, Window: []byte(c.at.window), Key: []byte(c.at.key)}}}})...)
	}
	return all
}

// running returns the bundle of an instruction, or nil.
func (w *worker) running(id string) *bundle {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.mu.bundles[id]
}
