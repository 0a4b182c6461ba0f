package sdktest

import (
	"maps"
	"slices"
	"testing"

	"github.com/weirflow/weir/sdk"
)

// Counter returns the value of a user-defined counter (see [sdk.NewCounter]) after the steps taken so far. The test
// fails if the pipeline has no counter with that name.
func (h *Harness) Counter(name string) uint64 {
	h.t.Helper()
	return Counter(h.t, h.p, name)
}

// Counter returns the value of a user-defined counter of a pipeline, for example after [Run]. The test fails if the
// pipeline has no counter with that name.
func Counter(t testing.TB, p *sdk.Pipeline, name string) uint64 {
	t.Helper()
	all := p.Counters()
	v, ok := all[name]
	if !ok {
		t.Fatalf("sdktest: the pipeline has no counter %q; its counters are %q", name, slices.Sorted(maps.Keys(all)))
	}
	return v
}
