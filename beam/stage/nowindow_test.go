package stage

import (
	"bytes"
	"strings"
	"testing"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/beam/translate"
	"github.com/weirflow/weir/beam/urn"
	"github.com/weirflow/weir/beam/window"
)

// What a worker puts out in no window is left out wherever it stands, and counted with the metrics of the job.
func TestNoWindow(t *testing.T) {
	in := pairs(t, fixed)
	st, err := window.Compile(fixed)
	if err != nil {
		t.Fatal(err)
	}
	none := coder.AppendHeader(nil, &coder.Header{Time: 5, Pane: coder.NoPane})
	none = coder.AppendBytes(coder.AppendBytes(none, []byte("k")), []byte("in none"))
	for _, order := range []string{"-", "a", "-ab--c-", "a-b", "--", "ab-"} {
		opt := &Options{Metrics: NewJobMetrics(100)}
		opt.EnsureDefaults()
		o := newStage(&stageSpec{opt: opt, step: &translate.Step{Name: "assign", Outputs: []string{"out"}}, coders: []*coder.Coder{in.Windowed}})
		o.Context = opContext(t)
		s := &shard{t: &bundleAttempt{o: o, spec: o.stageSpec}, chunkers: []chunker{{coder: in.Windowed}}}
		var all, want, got []byte
		for _, v := range order {
			if v == '-' {
				all = append(all, none...)
				continue
			}
			e := element(st, 0, "k", string(v))
			all, want = append(all, e...), append(want, e...)
		}
		count := 0
		for len(all) > 0 { // in pieces
			cut := max(1, len(all)-10)
			err := s.chunkers[0].add(bytes.Clone(all[:cut]), func(c Chunk) { got, count = append(got, c.Data...), count+int(c.Count) })
			if err != nil {
				t.Fatal(err)
			}
			all = all[cut:]
		}
		dropped := strings.Count(order, "-")
		if err := s.chunkers[0].end(); err != nil || !bytes.Equal(got, want) || count != len(order)-dropped {
			t.Errorf("%s: %d elements, %q, %v", order, count, got, err)
		}
		o.counts.add(s.dropped())
		n := int64(0)
		for _, m := range opt.Metrics.Attempted() {
			if m.GetUrn() == urn.MetricUserSumInt64 && m.GetLabels()["NAME"] == "dropped_in_no_window" {
				n, _, _ = coder.Varint(m.GetPayload())
			}
		}
		if n != int64(dropped) {
			t.Errorf("%s: %d are counted", order, n)
		}
	}
}
