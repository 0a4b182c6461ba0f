package worker

import (
	"errors"
	"reflect"
	"testing"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/flow"
)

func TestFailureIsSentWithExplanation(t *testing.T) {
	remedy := flow.Remedy{Before: "wait, and ", Action: flow.StartFresh, Option: "x", After: " now"}
	err := flow.During("step", flow.CodePositionLost.Wrap(errors.New("lost"), remedy))
	m := finalState(1, flow.TaskID{Chain: "c"}, &flow.Failure{Operator: "op", Cause: err}).Failure
	want := &api.Explanation{Code: "position_lost", Parts: []api.Part{{Kind: 2, Text: "step: "}, {Text: "lost"},
		{Kind: 3, Text: "; " + remedy.String(), Before: "wait, and ", Action: "start_fresh", Option: "x", After: " now"}}}
	if m.Message != err.Error() || !reflect.DeepEqual(m.Explanation, want) {
		t.Errorf("got %q with %+v", m.Message, m.Explanation)
	}
	if m := finalState(1, flow.TaskID{Chain: "c"}, &flow.Failure{Message: "plain"}).Failure; m.Explanation != nil {
		t.Errorf("a plain message has %+v", m.Explanation)
	}
}
