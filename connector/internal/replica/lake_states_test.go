package replica

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/weirflow/weir/operator"
)

func TestSinkStatesSurviveCompression(t *testing.T) {
	s := &newLakeCommitter(nil, &operator.CommitterContext{}, nil).sinkStates
	want := map[string][]byte{}
	for round, tables := range []int{1000, 3, 100, 0} {
		for i := range tables {
			name := fmt.Sprint("public.t", i)
			want[name] = nil
			if i%5 != round {
				want[name] = fmt.Appendf(nil, "s3://lake/warehouse/%s at version %d", name, round)
			}
			s.set(name, want[name])
		}
		total, err := s.Total()
		must(t, err)
		if len(total) > 12_000 {
			t.Errorf("the states of 1,000 tables take %d bytes", len(total))
		}
		s = &newLakeCommitter(nil, &operator.CommitterContext{}, nil).sinkStates
		must(t, s.Resume(total))
		for name, state := range want {
			if !bytes.Equal(s.get(name), state) {
				t.Fatalf("round %d: %s has the state %q, want %q", round, name, s.get(name), state)
			}
		}
	}
}
