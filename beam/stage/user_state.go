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

// userState is one state of a stage's function. What a bundle changes is kept beside it until
// the bundle has ended well.
type userState interface {
	// answer does what a worker asks for.
	answer(r *fnpb.StateRequest) (*fnpb.StateResponse, error)
	// size is about how many bytes have been changed.
	size() int
	// keep makes the changes the state's. With whole, tokens of the bundle stay good.
	keep(whole bool) error
	// forget forgets the changes.
	forget()
	// expire removes what there is for a window.
	expire(o stateKey, window string)
}

// newUserState declares a state in the engine's.
func newUserState(s *translate.State, k *keys) (userState, error) {
	d := state.Descriptor{Operator: k.o.Operator, Name: "user " + s.Local}
	switch s.Protocol {
	case urn.StateBag:
		u := &bagState{changes: changes[change]{k: k}}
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

// place is where a change was made.
type place struct{ key, window string }

// changes are those of a bundle, in the order in which their places were first changed.
type changes[C any] struct {
	k     *keys
	at    map[place]*changed[C]
	all   []*changed[C] // those beyond used are there to be used again
	used  int
	bytes int
}

type changed[C any] struct {
	owner  stateKey
	window string
	change C
}

// find is the change of a place, nil if there is none.
func (s *changes[C]) find(key, window []byte) *C {
	if c := s.at[place{string(key), string(window)}]; c != nil {
		return &c.change
	}
	return nil
}

// of is the change of a place, made if there is none.
func (s *changes[C]) of(key, window []byte) (*C, error) {
	if c := s.at[place{string(key), string(window)}]; c != nil {
		return &c.change, nil
	}
	o, err := s.k.owner(key)
	if err != nil {
		return nil, err
	}
	if s.at == nil {
		s.at = map[place]*changed[C]{}
	}
	if s.used == len(s.all) {
		s.all = append(s.all, new(changed[C]))
	}
	c := s.all[s.used]
	s.used++
	// They lie in the message, which may be large.
	o.key = strings.Clone(o.key)
	c.owner = o
	c.window = string(window)
	s.at[place{o.key, c.window}] = c
	return &c.change, nil
}

func (s *changes[C]) size() int { return s.bytes }

// reset forgets all changes; again makes one ready to be used again.
func (s *changes[C]) reset(again func(*C)) {
	clear(s.at)
	for _, c := range s.all[:s.used] {
		c.owner = stateKey{}
		c.window = ""
		again(&c.change)
	}
	if s.used > 1<<14 {
		// a large bundle is not the rule
		s.all = nil
		s.at = nil
	}
	s.used, s.bytes = 0, 0
}

// The answers to all but questions.
var (
	appended = &fnpb.StateResponse{Response: &fnpb.StateResponse_Append{Append: &fnpb.StateAppendResponse{}}}
	cleared  = &fnpb.StateResponse{Response: &fnpb.StateResponse_Clear{Clear: &fnpb.StateClearResponse{}}}
)

func got(data, next []byte, err error) (*fnpb.StateResponse, error) {
	if err != nil {
		return nil, err
	}
	return &fnpb.StateResponse{Response: &fnpb.StateResponse_Get{Get: &fnpb.StateGetResponse{Data: data, ContinuationToken: next}}}, nil
}

// wrong is the error for a request that the state has no answer to.
func wrong(r *fnpb.StateRequest) error {
	return fmt.Errorf("this kind of state does not support a request %T for %T", r.GetRequest(), r.GetStateKey().GetType())
}

// bagState is values, bags, and what SDKs make of them.
type bagState struct {
	changes[change]
	bags bags
}

func (s *bagState) answer(r *fnpb.StateRequest) (*fnpb.StateResponse, error) {
	k := r.GetStateKey().GetBagUserState()
	if k == nil {
		return nil, wrong(r)
	}
	if get := r.GetGet(); get != nil {
		return got(s.bags.read(s.k.reader(k.GetKey()), asString(k.GetWindow()), s.find(k.GetKey(), k.GetWindow()), get.GetContinuationToken()))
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
	return nil, wrong(r)
}

func (s *bagState) keep(whole bool) error {
	for _, c := range s.all[:s.used] {
		if was, is := s.bags.write(c.owner, c.window, &c.change, whole); was && !is {
			if err := s.k.live(c.owner, c.window); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *bagState) forget() { s.reset((*change).reset) }

func (s *bagState) expire(o stateKey, window string) { s.bags.clear(o, window) }

// mapState is maps, multimaps and sets.
type mapState struct {
	changes[mapChange]
	maps  multimaps
	value *coder.Coder
}

func (s *mapState) answer(r *fnpb.StateRequest) (*fnpb.StateResponse, error) {
	if k, entries := wholeMap(r.GetStateKey()); k != nil {
		if get := r.GetGet(); get != nil {
			if entries {
				if s.value == nil {
					return nil, wrong(r)
				}
				return got(s.maps.entries(s.k.reader(k.GetKey()), asString(k.GetWindow()), s.find(k.GetKey(), k.GetWindow()), s.value, get.GetContinuationToken()))
			}
			data, next := s.maps.keys(s.k.reader(k.GetKey()), asString(k.GetWindow()), s.find(k.GetKey(), k.GetWindow()), get.GetContinuationToken())
			return got(data, next, nil)
		}
		if r.GetClear() == nil {
			return nil, wrong(r)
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
		return nil, wrong(r)
	}
	name := within(asString(k.GetWindow())) + string(k.GetMapKey())
	if get := r.GetGet(); get != nil {
		return got(s.maps.read(s.k.reader(k.GetKey()), name, s.find(k.GetKey(), k.GetWindow()), get.GetContinuationToken()))
	}
	c, err := s.of(k.GetKey(), k.GetWindow())
	if err != nil {
		return nil, err
	}
	switch e := c.entry(name); {
	case r.GetAppend() != nil:
		// Java's sets are maps whose values have no bytes: the key is in the map all the same.
		e.add(r.GetAppend().GetData())
		s.bytes += len(r.GetAppend().GetData())
		return appended, nil
	case r.GetClear() != nil:
		s.bytes -= e.bytes
		e.clear()
		return cleared, nil
	}
	return nil, wrong(r)
}

func (s *mapState) keep(whole bool) error {
	for _, c := range s.all[:s.used] {
		if s.maps.write(c.owner, c.window, &c.change, whole) {
			if err := s.k.live(c.owner, c.window); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *mapState) forget() { s.reset(func(c *mapChange) { *c = mapChange{} }) }

func (s *mapState) expire(o stateKey, window string) { s.maps.clear(o, window) }
