package metric

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strings"

	jobpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/jobmanagement_v1"
	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"github.com/klauspost/compress/s2"
	"google.golang.org/protobuf/proto"
)

// userPrefix is the URN prefix of user-defined metrics.
const userPrefix = "beam:metric:user:"

// Results are the metrics of a job or of a part of it.
type Results struct{ Attempted, Committed []*pipepb.MonitoringInfo }

// Pack serializes and compresses r into a string of at most limit bytes. To fit, it drops system metrics first, and
// then user metrics from the end.
func (r Results) Pack(limit int) string {
	for {
		// Metrics that were decoded can always be encoded.
		data, _ := proto.MarshalOptions{Deterministic: true}.Marshal(&jobpb.MetricResults{Attempted: r.Attempted, Committed: r.Committed})
		if len(data) == 0 {
			return ""
		}
		if compressed := s2.Encode(nil, data); base64.StdEncoding.EncodedLen(len(compressed)) <= limit {
			return base64.StdEncoding.EncodeToString(compressed)
		}
		r = Results{shrink(r.Attempted), shrink(r.Committed)}
	}
}

// shrink drops the system metrics or, if there are none, the second half of the user metrics.
func shrink(all []*pipepb.MonitoringInfo) []*pipepb.MonitoringInfo {
	users := slices.DeleteFunc(slices.Clone(all), func(m *pipepb.MonitoringInfo) bool { return !strings.HasPrefix(m.GetUrn(), userPrefix) })
	if len(users) < len(all) {
		return users
	}
	return all[:len(all)/2]
}

// maxDecompressed limits the decompressed size that Unpack accepts.
const maxDecompressed = 64 << 20

// Unpack is the inverse of Pack. An empty string holds no metrics.
func Unpack(text string) (r Results, err error) {
	if text == "" {
		return r, nil
	}
	compressed, err := base64.StdEncoding.DecodeString(text)
	if err == nil {
		var n int
		if n, err = s2.DecodedLen(compressed); err == nil && n > maxDecompressed {
			err = fmt.Errorf("they would need %d bytes", n)
		}
	}
	var data []byte
	if err == nil {
		data, err = s2.Decode(nil, compressed)
	}
	all := new(jobpb.MetricResults)
	if err == nil {
		err = proto.Unmarshal(data, all)
	}
	if err != nil {
		return r, fmt.Errorf("metric: decode: %w", err)
	}
	return Results{all.GetAttempted(), all.GetCommitted()}, nil
}
