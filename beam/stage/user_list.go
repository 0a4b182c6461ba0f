package stage

import (
	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"

	"github.com/weirflow/weir/beam/coder"
)

// listState implements userState for ordered lists.
type listState struct {
	changes[listChange]
	lists lists
	value *coder.Coder
}

func (s *listState) serve(r *fnpb.StateRequest) (*fnpb.StateResponse, error) {
	k := r.GetStateKey().GetOrderedListUserState()
	if k == nil {
		return nil, unsupportedRequest(r)
	}
	if get := r.GetGet(); get != nil {
		return getResponse(s.lists.read(s.k.keyForRead(k.GetKey()), asString(k.GetWindow()), s.find(k.GetKey(), k.GetWindow()),
			spanOf(k.GetRange()), get.GetContinuationToken()))
	}
	c, err := s.of(k.GetKey(), k.GetWindow())
	if err != nil {
		return nil, err
	}
	s.bytes -= c.bytes
	defer func() { s.bytes += c.bytes }()
	switch {
	case r.GetAppend() != nil:
		return appended, c.add(r.GetAppend().GetData(), s.value)
	case r.GetClear() != nil:
		c.clear(spanOf(k.GetRange()))
		return cleared, nil
	}
	return nil, unsupportedRequest(r)
}

func (s *listState) apply(bool) error {
	for _, c := range s.all[:s.used] {
		if s.lists.write(c.owner, c.window, &c.change) {
			if err := s.k.scheduleExpiry(c.owner, c.window); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *listState) discard() { s.reset(func(c *listChange) { *c = listChange{} }) }

func (s *listState) expire(o stateKey, window string) {
	s.lists.clear(o, window, func(int64) bool { return true })
}
