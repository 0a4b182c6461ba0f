package stage

import (
	"errors"
	"fmt"
	"math"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/beam/fnapi"
	"github.com/weirflow/weir/beam/urn"
	"github.com/weirflow/weir/flow"
)

// returned is what a worker has given back of the input of a bundle, in any number of splits
// and at its end: whole elements at the end of the input, and remainders of others.
type returned struct {
	// first is the first element that the worker does not process.
	first      int64
	remainders []*fnpb.DelayedBundleApplication
}

func newReturned() returned { return returned{first: math.MaxInt64} }

// split notes a split of source's input.
func (r *returned) split(s *fnpb.ProcessBundleSplitResponse, source string) error {
	for _, c := range s.GetChannelSplits() {
		if id := c.GetTransformId(); id != source && id != "" { // Java's SDK does not name it
			return fmt.Errorf("the worker split the input of %q, but the bundle's input is %q", c.GetTransformId(), source)
		}
		if c.GetFirstResidualElement() <= c.GetLastPrimaryElement() || c.GetLastPrimaryElement() < -1 {
			return fmt.Errorf("the worker's split is inconsistent: last primary element %d, first residual element %d", c.GetLastPrimaryElement(), c.GetFirstResidualElement())
		}
		r.first = min(r.first, c.GetFirstResidualElement())
	}
	if len(s.GetResidualRoots()) > 0 && len(s.GetChannelSplits()) == 0 {
		return errors.New("the worker split an element without identifying it")
	}
	r.remainders = append(r.remainders, s.GetResidualRoots()...)
	return nil
}

// ended notes what the worker says at the end. What it has read of the input it has also
// processed, whatever it has answered before: a split of an element of which it had done nearly
// all may have come to nothing, and Go's SDK then gives back all of that element, while it goes on.
func (r *returned) ended(res *fnapi.Result, source string) error {
	r.remainders = append(r.remainders, res.Residuals...)
	for _, m := range res.Metrics {
		if m.GetUrn() != urn.MetricDataChannelReadIndex || m.GetLabels()["PTRANSFORM"] != source {
			continue
		}
		n, _, err := coder.Varint(m.GetPayload())
		if err != nil {
			return fmt.Errorf("the worker's read progress: %w", err)
		}
		r.first = max(r.first, n)
	}
	return nil
}

// delayed is a residual with the time from which on it may be processed.
type delayed struct {
	residual
	due flow.Time
}

// residuals are all that is to be processed later, after the bundle with this input. c is the
// coder of its elements, transform that which processes them.
func (r *returned) residuals(input []piece, c *coder.Coder, transform string, now flow.Time) (all []delayed, err error) {
	for _, d := range r.remainders {
		a := d.GetApplication()
		if a.GetTransformId() != transform {
			return nil, fmt.Errorf("the worker returned a residual for %q, which is not splittable", a.GetTransformId())
		}
		x := delayed{residual{Data: a.GetElement(), Count: 1}, now}
		if delay := d.GetRequestedTimeDelay(); delay != nil {
			x.due = now.Add(max(0, delay.AsDuration()))
		}
		n := 0
		if n, x.Hold, err = earliest(c, a.GetElement()); err != nil {
			return nil, fmt.Errorf("the residual of an element for %q: %w", transform, err)
		}
		if n != 1 {
			return nil, fmt.Errorf("the residual of an element for %q has %d elements", transform, n)
		}
		if marks := a.GetOutputWatermarks(); len(marks) > 0 {
			least := flow.MaxTime
			for _, at := range marks {
				least = min(least, coder.Millis(at.AsTime().UnixMilli()).Time())
			}
			x.Hold = max(x.Hold, least)
		}
		all = append(all, x)
	}
	index := int64(0)
	for _, p := range input {
		data := p.data
		for len(data) > 0 && index < r.first {
			n, err := c.Skip(data)
			if err != nil {
				return nil, err
			}
			data = data[n:]
			index++
		}
		if len(data) == 0 {
			continue
		}
		n, hold, err := earliest(c, data)
		if err != nil {
			return nil, err
		}
		index += int64(n)
		all = append(all, delayed{residual{Data: data, Count: int32(n), Hold: hold}, now})
	}
	return all, nil
}

// earliest counts elements and finds the least of their times.
func earliest(c *coder.Coder, data []byte) (n int, at flow.Time, err error) {
	least := coder.MaxMillis
	var h coder.Header
	for len(data) > 0 {
		if _, err := c.ReadHeader(data, &h); err != nil {
			return n, 0, err
		}
		size, err := c.Skip(data)
		if err != nil {
			return n, 0, err
		}
		least = min(least, h.Time)
		data = data[size:]
		n++
	}
	return n, least.Time(), nil
}
