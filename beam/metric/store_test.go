package metric

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"github.com/google/go-cmp/cmp"

	"github.com/weirflow/weir/beam/urn"
)

// count is a counter's report.
func count(name string, n int64) *pipepb.MonitoringInfo {
	payload, err := Encode(Sum[int64]{n})
	if err != nil {
		panic(err)
	}
	return &pipepb.MonitoringInfo{Urn: urn.MetricUserSumInt64, Type: urn.TypeSumInt64, Payload: payload,
		Labels: map[string]string{"PTRANSFORM": "t", "NAME": name}}
}

func reports(all ...*pipepb.MonitoringInfo) []*pipepb.MonitoringInfo { return all }

// show is a store's counters.
func show(t *testing.T, infos []*pipepb.MonitoringInfo) string {
	t.Helper()
	var all []string
	for _, m := range infos {
		v, err := Decode(m.GetType(), m.GetPayload())
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, fmt.Sprintf("%s=%v", m.GetLabels()["NAME"], v.(Sum[int64]).Sum))
	}
	return strings.Join(all, " ")
}

func TestStore(t *testing.T) {
	s := NewStore(10)
	check := func(attempted, committed string) {
		t.Helper()
		if diff := cmp.Diff([]string{attempted, committed}, []string{show(t, s.Attempted()), show(t, s.Committed())}); diff != "" {
			t.Error(diff)
		}
	}
	do := func(err error) {
		t.Helper()
		if err != nil {
			t.Error(err)
		}
	}
	progress := &pipepb.MonitoringInfo{Urn: urn.MetricWorkCompleted, Type: urn.TypeProgress, Payload: []byte("\x00\x00\x00\x00")}
	do(s.Ended(reports(count("x", 3), count("y", 1), progress)))
	check("x=3 y=1", "")
	do(s.Commit(reports(count("x", 3), count("y", 1))))
	check("x=3 y=1", "x=3 y=1")
	do(s.Ended(reports(count("x", 4))))
	do(s.Ended(reports(count("x", 10))))
	do(s.Commit(reports(count("x", 4))))
	check("x=17 y=1", "x=7 y=1")

	other := NewStore(10)
	do(other.Add(s.Attempted(), s.Committed()))
	do(other.Add(s.Attempted(), s.Committed()))
	s = other
	check("x=34 y=2", "x=14 y=2")
	if v := s.Get(true, urn.MetricUserSumInt64, count("y", 0).GetLabels()); v != Value(Sum[int64]{2}) {
		t.Error(v)
	}
	if v := s.Get(true, urn.MetricUserSumInt64, nil); v != nil {
		t.Error(v)
	}
}

// What can't be kept is said, and the rest is.
func TestStoreRefuses(t *testing.T) {
	s := NewStore(3)
	err := s.Ended(reports(count("x", 1),
		&pipepb.MonitoringInfo{Urn: "urn:bad", Type: urn.TypeSumInt64},
		&pipepb.MonitoringInfo{Urn: "urn:strange", Type: "beam:metrics:moon:v1"},
		count("y", 1), count("z", 1), count("one too many", 1), count("two too many", 1), count("x", 1)))
	if !errors.Is(err, ErrPayload) || !errors.Is(err, ErrType) || !strings.Contains(err.Error(), "the limit of 3 is reached") || !strings.Contains(err.Error(), "and 1 more metrics") {
		t.Error(err)
	}
	if got := show(t, s.Attempted()); got != "x=2 y=1 z=1" {
		t.Error(got)
	}
}
