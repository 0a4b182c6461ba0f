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

// keys is the part of a stage whose function keeps state and timers by key.
//
// Both are the engine's keyed state. What a bundle changes is kept beside it and becomes part
// of it when the bundle has ended well, so that the next try of one that has failed finds what
// the first has found.
//
// The state of a window lives until the watermark that the stage passes on is after the
// window's end and the allowed lateness: until no timer holds it back. So a timer in
// processing time finds its state, also when all input has ended and it fires at once.
type keys struct {
	o        *stage
	from     *translate.Collection
	strategy *window.Strategy

	states map[string]userState // by local name
	order  []userState
	timers timers
	// sorted has elements that wait for earlier ones, nil where their order does not matter.
	sorted *sortedInput
	// families are the streams of the stage's timers, by their places among the descriptor's.
	families []family
	// expiring is the family that is told when a window expires, nil if none is.
	expiring *family
	// ends has for each owner and window with state when it expires.
	ends *state.Timers[string, string]

	marks *opwindow.Marks
	input window.Time // event time, see time

	// set is what the bundle has done to timers, as it came; over are the owners whose
	// windows expire with it.
	set         []timerChunk
	setBytes    int
	expired     []expired
	fired       map[string]struct{} // keys with a timer in the bundle, of feed
	inputs      []shardInput        // of the shards
	hashes      []flow.Hash
	windows     map[string]liveWindow
	header      coder.Header
	windowsLeft []byte
	cacheTokens []cacheToken // of the shards
	lastToken   int
}

// maxWindows is how many windows are remembered as names.
const maxWindows = 1000

// liveWindow is a window as a name, of which there is one copy.
type liveWindow struct {
	raw          string
	last, expiry flow.Time
	global       bool
}

// noPane is the pane of what the runner itself sets, encoded.
var noPane = coder.AppendPane(nil, &coder.NoPane)

// family is a family of timers.
type family struct {
	translate.Timer
	input int // of bundles
	// firing are timers that are about to be put into the bundle, by shard.
	firing []shardInput
}

// timerChunk is some timers of a family, as a worker has sent them.
type timerChunk struct {
	family *family
	data   []byte
}

type expired struct {
	owner  stateKey
	window liveWindow
}

func newKeys(o *stage) *keys {
	k := &keys{o: o, from: o.from, strategy: o.strategy, states: map[string]userState{}, windows: map[string]liveWindow{},
		fired: map[string]struct{}{}, inputs: make([]shardInput, o.shards), cacheTokens: make([]cacheToken, o.shards)}
	for i := range o.step.Stage.Timers {
		t := &o.step.Stage.Timers[i]
		k.families = append(k.families, family{Timer: *t, firing: make([]shardInput, o.shards)})
	}
	return k
}

// open declares the states. inputs are the descriptor's.
func (k *keys) open(inputs []fnapi.Stream) (err error) {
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
	if k.ends, err = state.NewTimers[string, string](k.o.State, state.Descriptor{Operator: k.o.Operator, Name: "ends of windows"}); err != nil {
		return err
	}
	var at flow.Time
	k.marks, at, err = opwindow.OpenMarks(k.o.Context, "watermark")
	k.input = coder.MillisOf(at)
	return err
}

// reader is the owner for a key of which state is read.
func (k *keys) reader(key []byte) stateKey { return stateKey{keyHash(asString(key)), asString(key)} }

// owner is the owner for a key whose state is to be changed. It keeps the key.
func (k *keys) owner(key []byte) (stateKey, error) {
	o := k.reader(key)
	if g := flow.KeyGroupOf(o.hash, k.o.State.MaxParallelism()); !k.o.State.KeyGroups().Contains(g) {
		return o, fmt.Errorf("the worker wrote state or set a timer for key %.40q, which is not in the bundle", key)
	}
	return o, nil
}

// window is what is to be known of an encoded window.
func (k *keys) window(raw string) (liveWindow, error) {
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

// live notes that there is something to do when the window of an owner expires. The global
// window ends with the job, and its state with it.
func (k *keys) live(o stateKey, raw string) error {
	w, err := k.window(raw)
	if err == nil && (!w.global || k.expiring != nil) {
		k.ends.Add(o.hash, o.key, w.raw, w.expiry)
	}
	return err
}

// begin forgets what an earlier try has changed.
func (k *keys) begin(*try) { k.forget() }

// answer has the state that is meant answer.
func (k *keys) answer(q *fnapi.StateCall) bool {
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
		r, err = s.answer(q.Request)
	}
	if err != nil {
		err = fmt.Errorf("stage %q, state %q: %w", k.o.step.Name, id, err)
		q.Fail(err)
		k.o.open.try.fail(err) // the worker may have had its answer
		return true
	}
	q.Reply(r)
	if s.size() > k.o.opt.Output {
		k.early()
	}
	return true
}

var errNoState = errors.New("the stage has no state with this name")

// changed takes timers that a worker has set or taken back.
func (k *keys) changed(family int, data []byte) {
	k.set = append(k.set, timerChunk{&k.families[family], data})
	k.setBytes += len(data)
	if k.setBytes > k.o.opt.Output {
		k.early()
	}
}

// early keeps changes that are too many to wait for the bundle's end. It can't be tried again.
func (k *keys) early() {
	k.o.open.early = true
	if err := k.keep(true); err != nil {
		k.o.open.try.fail(err)
	}
}

// keep makes the bundle's changes those of the states, see userState, and sets its timers.
func (k *keys) keep(whole bool) error {
	for _, s := range k.order {
		if err := s.keep(whole); err != nil {
			return fmt.Errorf("stage %q: %w", k.o.step.Name, err)
		}
	}
	for _, c := range k.set {
		if err := k.setTimers(c); err != nil {
			return fmt.Errorf("stage %q, timers of family %q: %w", k.o.step.Name, c.family.Family, err)
		}
	}
	k.forget()
	return nil
}

// forget forgets the bundle's changes.
func (k *keys) forget() {
	for _, s := range k.order {
		s.forget()
	}
	clear(k.set)
	k.set = k.set[:0]
	k.setBytes = 0
}

// end keeps what the bundle has changed, and ends the windows that expire with it.
func (k *keys) end(*try) error {
	if err := k.keep(false); err != nil {
		return err
	}
	for _, e := range k.expired {
		k.expire(e)
	}
	clear(k.expired)
	k.expired = k.expired[:0]
	return nil
}

// setTimers sets the timers of a chunk, and takes back others.
func (k *keys) setTimers(c timerChunk) error {
	var t coder.Timer
	for data := c.data; len(data) > 0; {
		n, err := c.family.Coder.ReadTimer(data, &t)
		if err != nil {
			return err
		}
		data = data[n:]
		o, err := k.owner(t.Key)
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
				t.Fire = k.clock(t.Fire)
			}
			k.timers.put(o, name, newTimer(&t, w, inClock))
		}
	}
	return nil
}

// clock makes of a time as workers have it, whose clock is that of their machine, the task's. They
// differ where a test stream drives the job's.
func (k *keys) clock(at coder.Millis) coder.Millis {
	if !k.o.testClock {
		return at
	}
	return at.Plus(coder.MillisOf(k.o.Task.Now()) - coder.Millis(time.Now().UnixMilli()))
}

// expire removes what is kept of a window that is over.
func (k *keys) expire(e expired) {
	for _, s := range k.order {
		s.expire(e.owner, e.window.raw)
	}
	// What was called at the end may have written again.
	k.ends.Delete(e.owner.hash, e.owner.key, e.window.raw, e.window.expiry)
}

// hold is what the watermark may not pass.
func (k *keys) hold() flow.Time {
	at := k.timers.hold()
	if k.sorted != nil {
		at = min(at, k.sorted.hold(), k.input.Time())
	}
	if k.o.sides.behind() {
		at = min(at, k.input.Time())
	}
	return at
}

// wake is when the next timer in processing time is due.
func (k *keys) wake() flow.Time {
	if at, ok := k.timers.clock.Next(); ok {
		return at
	}
	return flow.MaxTime
}
