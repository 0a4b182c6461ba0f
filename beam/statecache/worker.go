package statecache

import (
	"sync"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
)

// The limits of the cache.
const (
	// maxCacheBytes limits a worker's cache. Above half of it, scopes that no bundle uses are evicted.
	maxCacheBytes = 128 << 20
	// maxEntryBytes is the size of the largest state that is cached.
	maxEntryBytes = 1 << 20
	// overhead approximates the memory of an entry apart from its address and values.
	overhead = 256
)

func (c *entry) size() int {
	return overhead + len(c.addr.transform) + len(c.addr.state) + len(c.addr.window) + len(c.addr.key) + len(c.data)
}

// worker is the write-back state cache of one SDK worker.
//
// A bundle observes the same state as it would without the cache, because a runner gives a key to one bundle at a time,
// so nothing else changes a cached entry. A bundle's response is sent only after the runner has acknowledged all its
// writes, and becomes an error if a write fails, so a successful bundle never loses one. Entries outlive a bundle only
// under its cache token, and are discarded if the bundle fails, because the runner never commits its writes.
type worker struct {
	limit int
	mu    struct {
		sync.Mutex
		bundles map[string]*bundle // by instruction id
		scopes  map[string]*scope  // by cache token
		bytes   int                // of all scopes
	}
}

func newWorker() *worker {
	w := &worker{limit: maxCacheBytes}
	w.mu.bundles = map[string]*bundle{}
	w.mu.scopes = map[string]*scope{}
	return w
}

// scope holds the entries that are valid under one cache token, or for one bundle that has no token.
type scope struct {
	states  map[address]*entry
	bytes   int
	bundles int // the number of running bundles that use it
}

// address identifies a state cell.
type address struct{ transform, state, window, key string }

// entry is the complete content of a state cell: its concatenated encoded values.
type entry struct {
	addr address
	data []byte
	// unsent is the number of bytes at the end of data that the runner does not have yet. cleared says that a clear is
	// pending, and runnerHasData that the runner's copy may be non-empty.
	unsent                 int
	cleared, runnerHasData bool
	changed                bool // the entry is in its bundle's changes
}

// bundle is a running bundle.
type bundle struct {
	id    string
	token string // "" if it has none
	scope *scope
	// changes are the modified entries, which must be written back before the bundle ends.
	changes []*entry
	// via is the state stream that the bundle uses, and writes tracks the writes already sent on it. lost says that
	// writes were sent on an earlier stream, so it is unknown whether the runner received them.
	via    *stateStream
	writes *writeBack
	lost   bool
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
	if b.scope = w.mu.scopes[b.token]; b.scope == nil {
		b.scope = &scope{states: map[address]*entry{}}
		if b.token != "" {
			w.mu.scopes[b.token] = b.scope
			w.countLocked(b.scope, overhead+len(b.token))
		}
	}
	b.scope.bundles++
	w.mu.bundles[id] = b
}

func (w *worker) countLocked(s *scope, n int) {
	s.bytes += n
	w.mu.bytes += n
}

// end unregisters a bundle. Its scope is discarded if the bundle failed or has no cache token. If the cache is more
// than half full, all unused scopes are evicted.
func (w *worker) end(b *bundle, succeeded bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.mu.bundles, b.id)
	b.scope.bundles--
	if !succeeded && w.mu.scopes[b.token] == b.scope {
		delete(w.mu.scopes, b.token)
	}
	if b.scope.bundles == 0 && w.mu.scopes[b.token] != b.scope {
		w.mu.bytes -= b.scope.bytes
	}
	if w.mu.bytes <= w.limit/2 {
		return
	}
	for token, s := range w.mu.scopes {
		if s.bundles == 0 {
			w.mu.bytes -= s.bytes
			delete(w.mu.scopes, token)
		}
	}
}

// insertLocked caches an entry if it fits.
func (w *worker) insertLocked(b *bundle, c *entry) bool {
	if w.mu.bytes+c.size() > w.limit || len(c.data) > maxEntryBytes {
		return false
	}
	b.scope.states[c.addr] = c
	w.countLocked(b.scope, c.size())
	return true
}

// evictLocked removes an entry.
func (w *worker) evictLocked(b *bundle, c *entry) {
	delete(b.scope.states, c.addr)
	w.countLocked(b.scope, -c.size())
}

// addressOf returns the address for a state key. It copies the bytes.
func addressOf(k *fnpb.StateKey_BagUserState) address {
	return address{k.GetTransformId(), k.GetUserStateId(), string(k.GetWindow()), string(k.GetKey())}
}

// The responses to writes.
var (
	cleared  = &fnpb.StateResponse_Clear{Clear: new(fnpb.StateClearResponse)}
	appended = &fnpb.StateResponse_Append{Append: new(fnpb.StateAppendResponse)}
)

// serve answers a state request from the cache. If the response is nil, the caller must send the writes in first, and
// then forward r to the runner. b is nil if the request is not cacheable.
func (w *worker) serve(r *fnpb.StateRequest, via *stateStream) (a *fnpb.StateResponse, b *bundle, first []*fnpb.StateRequest) {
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
		b.lost = b.lost || b.writes != nil
		b.via = via
		b.writes = nil
	}
	c := b.scope.states[address{k.GetTransformId(), k.GetUserStateId(), string(k.GetWindow()), string(k.GetKey())}]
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
			if c = (&entry{addr: addressOf(k), runnerHasData: true}); !w.insertLocked(b, c) {
				return nil, b, nil
			}
		}
		w.countLocked(b.scope, -len(c.data))
		// Do not reuse the buffer: an earlier response may still alias it.
		c.data = nil
		c.unsent = 0
		c.cleared = true
		a.Response = cleared
	case *fnpb.StateRequest_Append:
		data := of.Append.GetData()
		if c == nil {
			return nil, b, nil
		}
		if len(c.data)+len(data) > maxEntryBytes || w.mu.bytes+len(data) > w.limit {
			first = c.takeWrites(r)
			w.evictLocked(b, c)
			if b.writes == nil {
				b.writes = new(writeBack)
			}
			return nil, b, first
		}
		c.data = append(c.data, data...)
		c.unsent += len(data)
		w.countLocked(b.scope, len(data))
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
	c := &entry{addr: addressOf(k), data: r.GetData()[:len(r.GetData()):len(r.GetData())], runnerHasData: len(r.GetData()) > 0}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.mu.bundles[b.id] == b && b.scope.states[c.addr] == nil {
		w.insertLocked(b, c)
	}
}

// takeWrites returns the requests that bring the runner's copy of c up to date, and marks c as clean. r supplies the
// instruction id and the state key.
func (c *entry) takeWrites(r *fnpb.StateRequest) (all []*fnpb.StateRequest) {
	if c.cleared && c.runnerHasData {
		all = append(all, &fnpb.StateRequest{InstructionId: r.GetInstructionId(), StateKey: r.GetStateKey(),
			Request: &fnpb.StateRequest_Clear{Clear: new(fnpb.StateClearRequest)}})
	}
	if c.unsent > 0 {
		all = append(all, &fnpb.StateRequest{InstructionId: r.GetInstructionId(), StateKey: r.GetStateKey(),
			Request: &fnpb.StateRequest_Append{Append: &fnpb.StateAppendRequest{Data: c.data[len(c.data)-c.unsent:]}}})
	}
	c.runnerHasData = len(c.data) > 0
	c.unsent = 0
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
		all = append(all, c.takeWrites(&fnpb.StateRequest{InstructionId: b.id, StateKey: &fnpb.StateKey{Type: &fnpb.StateKey_BagUserState_{
			BagUserState: &fnpb.StateKey_BagUserState{TransformId: c.addr.transform, UserStateId: c.addr.state, Window: []byte(c.addr.window), Key: []byte(c.addr.key)}}}})...)
	}
	return all
}

// running returns the bundle of an instruction, or nil.
func (w *worker) running(id string) *bundle {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.mu.bundles[id]
}
