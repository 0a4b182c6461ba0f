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

// splitResults accumulates the input that a worker has returned from a bundle, in split responses and in the final
// response: a suffix of whole elements, and the residuals of partly processed elements.
type splitResults struct {
	// first is the index of the first element that the worker does not process.
	first      int64
	remainders []*fnpb.DelayedBundleApplication
}

func newSplitResults() splitResults { return splitResults{first: math.MaxInt64} }

// split records a split response for the data source transform source.
func (r *splitResults) split(s *fnpb.ProcessBundleSplitResponse, source string) error {
	for _, c := range s.GetChannelSplits() {
		if id := c.GetTransformId(); id != source && id != "" { // the Java SDK leaves the id empty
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

// ended records the bundle's final response. Every element that the worker has read counts as processed, whatever an
// earlier split response said: if the split of a nearly finished element fails, the Go SDK returns that whole element,
// yet continues to process it.
func (r *splitResults) ended(res *fnapi.Result, source string) error {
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

// delayed is a residual with the processing time at which it may resume.
type delayed struct {
	residual
	due flow.Time
}

// residuals returns all the work that remains from a bundle with this input. c is the coder of the elements, and
// transform is the id of the splittable transform.
func (r *splitResults) residuals(input []piece, c *coder.Coder, transform string, now flow.Time) (all []delayed, err error) {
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

// earliest returns the number of elements in data, and their minimum timestamp.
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
