package stage

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/beam/fnapi"
	"github.com/weirflow/weir/beam/translate"
	"github.com/weirflow/weir/beam/window"
	"github.com/weirflow/weir/flow"
	opwindow "github.com/weirflow/weir/operator/window"
	"github.com/weirflow/weir/state"
)

// keyedState is the stage feature that provides user state and timers.
//
// Both are stored in the engine's keyed state. A bundle's changes are buffered, and applied only when the bundle
// succeeds, so a retry sees the same state as the first attempt.
//
// A window's state lives until the stage's output watermark passes the window's end plus the allowed lateness, that is,
// until no timer holds it back. A processing-time timer therefore finds its state even if it fires because all input
// has ended.
type keyedState struct {
	o        *stage
	from     *translate.Collection
	strategy *window.Strategy

	states map[string]userState // by local name
	order  []userState
	timers timers
	// sorted buffers elements for RequiresTimeSortedInput. It is nil if order does not matter.
	sorted *sortedInput
	// families are the stage's timer families.
	families []family
	// expiring is the OnWindowExpiration timer family, or nil.
	expiring *family
	// expiries has a cleanup timer for each key and window that has state.
	expiries *state.Timers[string, string]

	marks *opwindow.Marks
	input window.Time // the input watermark as the DoFn sees it: see eventTime

	// timerWrites has the bundle's timer changes in arrival order. expired has the windows that expire when the bundle
	// succeeds.
	timerWrites     []timerChunk
	timerWriteBytes int
	expired         []expired
	fired           map[string]struct{} // the keys for which feed has put a timer into the bundle
	inputs          []shardInput        // by shard
	hashes          []flow.Hash
	windows         map[string]liveWindow
	header          coder.Header
	windowsLeft     []byte
	cacheTokens     []cacheToken // by shard
	lastToken       int
}

// maxWindows limits the cache of decoded windows.
const maxWindows = 1000

// liveWindow is a decoded window with its interned encoding.
type liveWindow struct {
	raw          string
	last, expiry flow.Time
	global       bool
}

// noPane is the encoded pane of timers that the runner itself sets.
var noPane = coder.AppendPane(nil, &coder.NoPane)

// family is a timer family.
type family struct {
	translate.Timer
	input int // index in the descriptor's inputs
	// firing has the timers that are about to be sent to the bundle, by shard.
	firing []shardInput
}

// timerChunk is a run of encoded timers of one family, as a worker sent them.
type timerChunk struct {
	family *family
	data   []byte
}

type expired struct {
	owner  stateKey
	window liveWindow
}

func newKeyedState(o *stage) *keyedState {
	k := &keyedState{o: o, from: o.from, strategy: o.strategy, states: map[string]userState{}, windows: map[string]liveWindow{},
		fired: map[string]struct{}{}, inputs: make([]shardInput, o.shards), cacheTokens: make([]cacheToken, o.shards)}
	for i := range o.step.Stage.Timers {
		t := &o.step.Stage.Timers[i]
		k.families = append(k.families, family{Timer: *t, firing: make([]shardInput, o.shards)})
	}
	return k
}

// open declares the states. inputs are the descriptor's input streams.
func (k *keyedState) open(inputs []fnapi.Stream) (err error) {
	for i := range k.families {
		f := &k.families[i]
		f.input = slices.Index(inputs, fnapi.Stream{Transform: f.Transform, Family: f.Family})
		if f.Expiration {
			k.expiring = f
		}
	}
	for i := range k.o.step.Stage.States {
		s := &k.o.step.Stage.States[i]
		u, err := newUserState(s, k)
		if err != nil {
			return err
		}
		k.states[s.Local], k.order = u, append(k.order, u)
	}
	if err := k.timers.open(k.o.State, k.o.Operator); err != nil {
		return err
	}
	if k.o.step.Stage.SortedInput {
		k.sorted = new(sortedInput)
		if err := k.sorted.open(k.o.State, k.o.Operator); err != nil {
			return err
		}
	}
	if k.expiries, err = state.NewTimers[string, string](k.o.State, state.Descriptor{Operator: k.o.Operator, Name: "ends of windows"}); err != nil {
		return err
	}
	var at flow.Time
	k.marks, at, err = opwindow.OpenMarks(k.o.Context, "watermark")
	k.input = coder.MillisOf(at)
	return err
}

// keyForRead returns the stateKey for reading a key's state.
func (k *keyedState) keyForRead(key []byte) stateKey {
	return stateKey{keyHash(asString(key)), asString(key)}
}

// keyForWrite returns the stateKey for changing a key's state, and checks that this task owns the key. The result
// aliases key.
func (k *keyedState) keyForWrite(key []byte) (stateKey, error) {
	o := k.keyForRead(key)
	if g := flow.KeyGroupOf(o.hash, k.o.State.MaxParallelism()); !k.o.State.KeyGroups().Contains(g) {
		return o, fmt.Errorf("the worker wrote state or set a timer for key %.40q, which is not in the bundle", key)
	}
	return o, nil
}

// window decodes a window, and caches the result.
func (k *keyedState) window(raw string) (liveWindow, error) {
	if w, known := k.windows[raw]; known {
		return w, nil
	}
	win, _, err := windowOf(k.from.Windowed.Part(1), asBytes(raw))
	if err != nil {
		return liveWindow{}, err
	}
	w := liveWindow{strings.Clone(raw), win.Last().Time(), k.strategy.Expiry(win).Time(), win.Kind == window.Global}
	if len(k.windows) >= maxWindows {
		clear(k.windows)
	}
	k.windows[w.raw] = w
	return w, nil
}

// scheduleExpiry sets the cleanup timer of a key and window. The global window needs none unless it has an expiration
// callback, because its state ends with the job.
func (k *keyedState) scheduleExpiry(o stateKey, raw string) error {
	w, err := k.window(raw)
	if err == nil && (!w.global || k.expiring != nil) {
		k.expiries.Add(o.hash, o.key, w.raw, w.expiry)
	}
	return err
}

// begin discards the changes of an earlier attempt.
func (k *keyedState) begin(*bundleAttempt) { k.discard() }

// serve handles a request for user state.
func (k *keyedState) serve(q *fnapi.StateCall) bool {
	var id string
	switch s := q.Request.GetStateKey().GetType().(type) {
	case *fnpb.StateKey_BagUserState_:
		id = s.BagUserState.GetUserStateId()
	case *fnpb.StateKey_MultimapUserState_:
		id = s.MultimapUserState.GetUserStateId()
	case *fnpb.StateKey_MultimapKeysUserState_:
		id = s.MultimapKeysUserState.GetUserStateId()
	case *fnpb.StateKey_OrderedListUserState_:
		id = s.OrderedListUserState.GetUserStateId()
	default:
		all, _ := wholeMap(q.Request.GetStateKey())
		if all == nil {
			return false
		}
		id = all.GetUserStateId()
	}
	s := k.states[id]
	err := errNoState
	var r *fnpb.StateResponse
	if s != nil {
		r, err = s.serve(q.Request)
	}
	if err != nil {
		err = fmt.Errorf("stage %q, state %q: %w", k.o.step.Name, id, err)
		q.Fail(err)
		k.o.open.attempt.fail(err) // the worker may already have received an acknowledgement
		return true
	}
	q.Reply(r)
	if s.size() > k.o.opt.Output {
		k.flushEarly()
	}
	return true
}

var errNoState = errors.New("the stage has no state with this name")

// addTimerWrites buffers timers that a worker has set or cleared.
func (k *keyedState) addTimerWrites(family int, data []byte) {
	k.timerWrites = append(k.timerWrites, timerChunk{&k.families[family], data})
	k.timerWriteBytes += len(data)
	if k.timerWriteBytes > k.o.opt.Output {
		k.flushEarly()
	}
}

// flushEarly applies changes that are too large to buffer until the bundle ends. The bundle can then not be retried.
func (k *keyedState) flushEarly() {
	k.o.open.flushedEarly = true
	if err := k.apply(true); err != nil {
		k.o.open.attempt.fail(err)
	}
}

// apply applies the bundle's state changes (see userState) and timer changes.
func (k *keyedState) apply(keepTokens bool) error {
	for _, s := range k.order {
		if err := s.apply(keepTokens); err != nil {
			return fmt.Errorf("stage %q: %w", k.o.step.Name, err)
		}
	}
	for _, c := range k.timerWrites {
		if err := k.setTimers(c); err != nil {
			return fmt.Errorf("stage %q, timers of family %q: %w", k.o.step.Name, c.family.Family, err)
		}
	}
	k.discard()
	return nil
}

// discard discards the bundle's buffered changes.
func (k *keyedState) discard() {
	for _, s := range k.order {
		s.discard()
	}
	clear(k.timerWrites)
	k.timerWrites = k.timerWrites[:0]
	k.timerWriteBytes = 0
}

// end applies the bundle's changes, and clears the windows that expire with it.
func (k *keyedState) end(*bundleAttempt) error {
	if err := k.apply(false); err != nil {
		return err
	}
	for _, e := range k.expired {
		k.expire(e)
	}
	clear(k.expired)
	k.expired = k.expired[:0]
	return nil
}

// setTimers sets or clears the timers of a chunk.
func (k *keyedState) setTimers(c timerChunk) error {
	var t coder.Timer
	for data := c.data; len(data) > 0; {
		n, err := c.family.Coder.ReadTimer(data, &t)
		if err != nil {
			return err
		}
		data = data[n:]
		o, err := k.keyForWrite(t.Key)
		if err != nil {
			return err
		}
		for range t.Count {
			_, l, err := windowOf(c.family.Coder.Part(1), t.Windows)
			if err != nil {
				return err
			}
			w, err := k.window(asString(t.Windows[:l]))
			if err != nil {
				return err
			}
			t.Windows = t.Windows[l:]
			name := timerName{Window: w.raw, Family: c.family.Family, Tag: string(t.Tag)}
			if t.Clear {
				k.timers.remove(o, name)
				continue
			}
			inClock := c.family.Domain == pipepb.TimeDomain_PROCESSING_TIME
			if inClock {
				t.Fire = k.toTaskTime(t.Fire)
			}
			k.timers.put(o, name, newTimer(&t, w, inClock))
		}
	}
	return nil
}

// toTaskTime converts a processing time from the worker's wall clock to the task's clock. The two differ if a
// TestStream drives the job's clock.
func (k *keyedState) toTaskTime(at coder.Millis) coder.Millis {
	if !k.o.testClock {
		return at
	}
	return at.Plus(coder.MillisOf(k.o.Task.Now()) - coder.Millis(time.Now().UnixMilli()))
}

// expire removes the state of an expired window.
func (k *keyedState) expire(e expired) {
	for _, s := range k.order {
		s.expire(e.owner, e.window.raw)
	}
	// The expiration callback may have written state, which sets the cleanup timer again.
	k.expiries.Delete(e.owner.hash, e.owner.key, e.window.raw, e.window.expiry)
}

// hold returns the watermark hold.
func (k *keyedState) hold() flow.Time {
	at := k.timers.hold()
	if k.sorted != nil {
		at = min(at, k.sorted.hold(), k.input.Time())
	}
	if k.o.sides.replaying() {
		at = min(at, k.input.Time())
	}
	return at
}

// wake returns the time of the next processing-time timer.
func (k *keyedState) wake() flow.Time {
	if at, ok := k.timers.clock.Next(); ok {
		return at
	}
	return flow.MaxTime
}
