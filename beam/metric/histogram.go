package metric

import (
	"fmt"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"google.golang.org/protobuf/proto"

	"github.com/weirflow/weir/beam/urn"
)

// Histogram counts values in buckets.
type Histogram struct{ p *pipepb.HistogramValue }

// maxBuckets limits the size of a histogram.
const maxBuckets = 10_000

func decodeHistogram(payload []byte) (Value, error) {
	p := new(pipepb.HistogramValue)
	if err := proto.Unmarshal(payload, p); err != nil {
		return nil, fmt.Errorf("%w of %s: %w", ErrPayload, urn.TypeHistogram, err)
	}
	if n := len(p.GetBucketCounts()); n > maxBuckets {
		return nil, fmt.Errorf("%w of %s: %d buckets", ErrPayload, urn.TypeHistogram, n)
	}
	return Histogram{p}, nil
}

// Type is the URN of the encoding.
func (Histogram) Type() string { return urn.TypeHistogram }

func (h Histogram) merge(v Value) (Value, error) {
	o := v.(Histogram)
	if !proto.Equal(h.p.GetBucketOptions(), o.p.GetBucketOptions()) {
		return nil, fmt.Errorf("metric: histograms with buckets %v and %v cannot be merged", h.p.GetBucketOptions(), o.p.GetBucketOptions())
	}
	r := &pipepb.HistogramValue{
		Count: proto.Int64(h.p.GetCount() + o.p.GetCount()), BucketOptions: h.p.GetBucketOptions(),
		BucketCounts: make([]int64, max(len(h.p.GetBucketCounts()), len(o.p.GetBucketCounts()))),
	}
	for i, n := range h.p.GetBucketCounts() {
		r.BucketCounts[i] += n
	}
	for i, n := range o.p.GetBucketCounts() {
		r.BucketCounts[i] += n
	}
	return Histogram{r}, nil
}

func (h Histogram) append(b []byte) ([]byte, error) {
	return proto.MarshalOptions{Deterministic: true}.MarshalAppend(b, h.p)
}
