package stage

import (
	"fmt"
	"strings"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/beam/translate"
	"github.com/weirflow/weir/beam/urn"
	"github.com/weirflow/weir/state"
)

// userState is one declared state of a stage's DoFn. A bundle's changes are buffered until the bundle succeeds.
type userState interface {
	// serve handles a state request.
	serve(r *fnpb.StateRequest) (*fnpb.StateResponse, error)
	// size approximates the bytes of the buffered changes.
	size() int
	// apply writes the buffered changes to keyed state. With keepTokens, the bundle's continuation tokens stay valid.
	apply(keepTokens bool) error
	// discard discards the buffered changes.
	discard()
	// expire removes the state of a key and window.
	expire(o stateKey, window string)
}

// newUserState declares a user state in the engine's keyed state.
func newUserState(s *translate.State, k *keyedState) (userState, error) {
	d := state.Descriptor{Operator: k.o.Operator, Name: "user " + s.Local}
	switch s.Protocol {
	case urn.StateBag:
		u := &bagState{changes: changes[bagChange]{k: k}}
		return u, u.bags.open(k.o.State, d)
	case urn.StateMultimap:
		u := &mapState{changes: changes[mapChange]{k: k}, value: s.Value}
		return u, u.maps.open(k.o.State, d)
	case urn.StateOrderedList:
		u := &listState{changes: changes[listChange]{k: k}, value: s.Value}
		return u, u.lists.open(k.o.State, d)
	}
	return nil, fmt.Errorf("state %q: protocol %s is unknown", s.Local, s.Protocol)
}

// keyWindow identifies a state cell.
type keyWindow struct{ key, window string }

// changes has a bundle's changes, in the order in which their cells were first changed.
type changes[C any] struct {
	k     *keyedState
	at    map[keyWindow]*changed[C]
	all   []*changed[C] // entries beyond used are free for reuse
	used  int
	bytes int
}

type changed[C any] struct {
	owner  stateKey
	window string
	change C
}

// find returns the change of a cell, or nil.
func (s *changes[C]) find(key, window []byte) *C {
	if c := s.at[keyWindow{string(key), string(window)}]; c != nil {
		return &c.change
	}
	return nil
}

// of returns the change of a cell, and creates it if necessary.
func (s *changes[C]) of(key, window []byte) (*C, error) {
	if c := s.at[keyWindow{string(key), string(window)}]; c != nil {
		return &c.change, nil
	}
	o, err := s.k.keyForWrite(key)
	if err != nil {
		return nil, err
	}
	if s.at == nil {
		s.at = map[keyWindow]*changed[C]{}
	}
	if s.used == len(s.all) {
		s.all = append(s.all, new(changed[C]))
	}
	c := s.all[s.used]
	s.used++
	// Copy key and window, which alias a request that may be large.
	o.key = strings.Clone(o.key)
	c.owner = o
	c.window = string(window)
	s.at[keyWindow{o.key, c.window}] = c
	return &c.change, nil
}

func (s *changes[C]) size() int { return s.bytes }

// reset discards all changes. recycle prepares one for reuse.
func (s *changes[C]) reset(again func(*C)) {
	clear(s.at)
	for _, c := range s.all[:s.used] {
		c.owner = stateKey{}
		c.window = ""
		again(&c.change)
	}
	if s.used > 1<<14 {
		// Do not retain the memory of an unusually large bundle.
		s.all = nil
		s.at = nil
	}
	s.used, s.bytes = 0, 0
}

// The responses to writes.
var (
	appended = &fnpb.StateResponse{Response: &fnpb.StateResponse_Append{Append: &fnpb.StateAppendResponse{}}}
	cleared  = &fnpb.StateResponse{Response: &fnpb.StateResponse_Clear{Clear: &fnpb.StateClearResponse{}}}
)

func getResponse(data, next []byte, err error) (*fnpb.StateResponse, error) {
	if err != nil {
		return nil, err
	}
	return &fnpb.StateResponse{Response: &fnpb.StateResponse_Get{Get: &fnpb.StateGetResponse{Data: data, ContinuationToken: next}}}, nil
}

// unsupportedRequest returns the error for a request that this kind of state does not support.
func unsupportedRequest(r *fnpb.StateRequest) error {
	return fmt.Errorf("this kind of state does not support a request %T for %T", r.GetRequest(), r.GetStateKey().GetType())
}

// bagState implements userState for bags, on which SDKs also build value and combining state.
type bagState struct {
	changes[bagChange]
	bags bags
}

func (s *bagState) serve(r *fnpb.StateRequest) (*fnpb.StateResponse, error) {
	k := r.GetStateKey().GetBagUserState()
	if k == nil {
		return nil, unsupportedRequest(r)
	}
	if get := r.GetGet(); get != nil {
		return getResponse(s.bags.read(s.k.keyForRead(k.GetKey()), asString(k.GetWindow()), s.find(k.GetKey(), k.GetWindow()), get.GetContinuationToken()))
	}
	c, err := s.of(k.GetKey(), k.GetWindow())
	if err != nil {
		return nil, err
	}
	switch {
	case r.GetAppend() != nil:
		if data := r.GetAppend().GetData(); len(data) > 0 {
			c.add(data)
			s.bytes += len(data)
		}
		return appended, nil
	case r.GetClear() != nil:
		s.bytes -= c.bytes
		c.clear()
		return cleared, nil
	}
	return nil, unsupportedRequest(r)
}

func (s *bagState) apply(keepTokens bool) error {
	for _, c := range s.all[:s.used] {
		if was, is := s.bags.write(c.owner, c.window, &c.change, keepTokens); was && !is {
			if err := s.k.scheduleExpiry(c.owner, c.window); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *bagState) discard() { s.reset((*bagChange).reset) }

func (s *bagState) expire(o stateKey, window string) { s.bags.clear(o, window) }

// mapState implements userState for maps, multimaps and sets.
type mapState struct {
	changes[mapChange]
	maps  multimaps
	value *coder.Coder
}

func (s *mapState) serve(r *fnpb.StateRequest) (*fnpb.StateResponse, error) {
	if k, entries := wholeMap(r.GetStateKey()); k != nil {
		if get := r.GetGet(); get != nil {
			if entries {
				if s.value == nil {
					return nil, unsupportedRequest(r)
				}
				return getResponse(s.maps.entries(s.k.keyForRead(k.GetKey()), asString(k.GetWindow()), s.find(k.GetKey(), k.GetWindow()), s.value, get.GetContinuationToken()))
			}
			data, next := s.maps.keys(s.k.keyForRead(k.GetKey()), asString(k.GetWindow()), s.find(k.GetKey(), k.GetWindow()), get.GetContinuationToken())
			return getResponse(data, next, nil)
		}
		if r.GetClear() == nil {
			return nil, unsupportedRequest(r)
		}
		c, err := s.of(k.GetKey(), k.GetWindow())
		if err != nil {
			return nil, err
		}
		for _, e := range c.entries {
			s.bytes -= e.bytes
		}
		c.clear()
		return cleared, nil
	}
	k := r.GetStateKey().GetMultimapUserState()
	if k == nil {
		return nil, unsupportedRequest(r)
	}
	name := windowPrefix(asString(k.GetWindow())) + string(k.GetMapKey())
	if get := r.GetGet(); get != nil {
		return getResponse(s.maps.read(s.k.keyForRead(k.GetKey()), name, s.find(k.GetKey(), k.GetWindow()), get.GetContinuationToken()))
	}
	c, err := s.of(k.GetKey(), k.GetWindow())
	if err != nil {
		return nil, err
	}
	switch e := c.entry(name); {
	case r.GetAppend() != nil:
		// Java's sets are maps with empty values, so an empty append still adds the key.
		e.add(r.GetAppend().GetData())
		s.bytes += len(r.GetAppend().GetData())
		return appended, nil
	case r.GetClear() != nil:
		s.bytes -= e.bytes
		e.clear()
		return cleared, nil
	}
	return nil, unsupportedRequest(r)
}

func (s *mapState) apply(keepTokens bool) error {
	for _, c := range s.all[:s.used] {
		if s.maps.write(c.owner, c.window, &c.change, keepTokens) {
			if err := s.k.scheduleExpiry(c.owner, c.window); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *mapState) discard() { s.reset(func(c *mapChange) { *c = mapChange{} }) }

func (s *mapState) expire(o stateKey, window string) { s.maps.clear(o, window) }
