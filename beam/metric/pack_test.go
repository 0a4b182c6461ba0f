package metric

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/testing/protocmp"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"

	"github.com/weirflow/weir/beam/urn"
)

func infos(u string, n int) (all []*pipepb.MonitoringInfo) {
	for i := range n {
		all = append(all, &pipepb.MonitoringInfo{Urn: u, Type: urn.TypeSumInt64, Payload: fmt.Append(nil, i*7919), Labels: map[string]string{"NAME": fmt.Sprint(i)}})
	}
	return all
}

func TestPack(t *testing.T) {
	users, system := infos(urn.MetricUserSumInt64, 500), infos(urn.MetricElementCount, 500)
	all := Results{Attempted: append(system, users...), Committed: users}
	for _, c := range []struct {
		most      int
		attempted int // at least
	}{{1 << 20, 1000}, {14_000, 500}, {2000, 1}, {0, 0}} {
		text := all.Pack(c.most)
		got, err := Unpack(text)
		if err != nil || len(text) > c.most {
			t.Fatalf("%d bytes of %d, %v", len(text), c.most, err)
		}
		if len(got.Attempted) < c.attempted {
			t.Errorf("%d bytes have %d metrics, want %d", c.most, len(got.Attempted), c.attempted)
		}
		if c.attempted == 1000 {
			if diff := cmp.Diff(all, got, protocmp.Transform()); diff != "" {
				t.Error(diff)
			}
		} else if len(got.Attempted) > 0 && got.Attempted[0].GetUrn() != urn.MetricUserSumInt64 {
			t.Error("what users have made went first")
		}
	}
	for _, bad := range []string{"?", "////////", "AAAA"} {
		if _, err := Unpack(bad); err == nil || !strings.Contains(err.Error(), "metric: decode") {
			t.Errorf("%q: %v", bad, err)
		}
	}
}
