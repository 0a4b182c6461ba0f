package sdk_test

import (
	"testing"

	"github.com/weirflow/weir/connector/blackhole"
	"github.com/weirflow/weir/connector/slice"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sdk"
)

// sums is the table of how much each shop has sold.
func sums(p *sdk.Pipeline) *sdk.Stream[sdk.Change[sdk.KeyValue[string, int]]] {
	sold := sdk.Aggregate(byShop(p), sdk.Sum(amount))
	return sdk.Changes(sdk.KeyBy(sold, func(s sdk.KeyValue[string, int]) string { return s.Key }))
}

func TestChanges(t *testing.T) {
	everyWay(t, sums, "{{x 5} inserted}", "{{x 5} updated from}", "{{x 8} updated to}", "{{x 8} updated from}", "{{x 17} updated to}",
		"{{y 7} inserted}", "{{y 7} updated from}", "{{y 14} updated to}")
}

// TestNewest: what has only keys becomes whole.
func TestNewest(t *testing.T) {
	type change = sdk.Change[order]
	everyWay(t, func(p *sdk.Pipeline) *sdk.Stream[sdk.Change[int]] {
		changes := sdk.Read(p, slice.Of(
			change{Row: order{Shop: "x", Amount: 5}, Kind: sdk.Inserted}, change{Row: order{Shop: "y", Amount: 7}, Kind: sdk.Inserted},
			change{Row: order{Shop: "x", Amount: 6}, Kind: sdk.UpdatedTo}, change{Row: order{Shop: "z"}, Kind: sdk.Deleted}, change{Row: order{Shop: "x"}, Kind: sdk.Deleted}))
		newest := sdk.Newest(sdk.KeyBy(changes, func(c change) string { return c.Row.Shop }))
		return sdk.MapRows(newest, func(in *order, out *int) bool { *out = in.Amount; return in.Shop != "y" })
	}, "{5 inserted}", "{5 updated from}", "{6 updated to}", "{6 deleted}")
}

func TestRows(t *testing.T) {
	everyWay(t, func(p *sdk.Pipeline) *sdk.Stream[sdk.KeyValue[string, int]] { return sdk.Rows(sums(p)) }, "{x 5}", "{x 8}", "{x 17}", "{y 7}", "{y 14}")
	everyWay(t, func(p *sdk.Pipeline) *sdk.Stream[int] { return sdk.Rows(sdk.Inserts(sdk.Read(p, slice.Of(1, 2)))) }, "1", "2")
}

// appending takes no updates.
type appending[T any] struct{ operator.Sink[T] }

func (s appending[T]) Info() operator.SinkInfo {
	info := s.Sink.Info()
	info.Takes = flow.Appends
	return info
}

func TestSinkRefusesChanges(t *testing.T) {
	type sum = sdk.Change[sdk.KeyValue[string, int]]
	refused(t, func(p *sdk.Pipeline) {
		sdk.Write(sdk.Update(sums(p), func(*sum) {}), appending[sum]{blackhole.New[sum]()})
	}, "accepts only appends", `changes "changes"`)
	p := sdk.New("appends")
	sdk.Write(sdk.Inserts(sdk.Read(p, slice.Of(1))), appending[sdk.Change[int]]{blackhole.New[sdk.Change[int]]()})
	if _, err := p.Graph(); err != nil {
		t.Error(err)
	}
}
