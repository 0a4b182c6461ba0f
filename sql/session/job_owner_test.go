package session

import (
	"slices"
	"testing"

	"github.com/weirflow/weir/connector/delta"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
)

// Earlier releases appended to a Delta Lake table with a primary key. Their checkpoints must belong to the job that now upserts.
func TestDeltaSinksHaveOneLocation(t *testing.T) {
	type row struct{ ID int64 }
	location := func(info operator.SinkInfo) []string {
		return locations(&graph.Graph{Operators: []*graph.Operator{{Kind: graph.KindSink, Attrs: info.Attrs}}}, graph.KindSink)
	}
	appends, upserts := location(delta.Sink[row]("d").Info()), location(delta.ChangeSink[row]("d", delta.Key("ID")).Info())
	if !slices.Equal(appends, upserts) || appends[0] == "" {
		t.Errorf("the sinks write to %q and %q", appends, upserts)
	}
}
