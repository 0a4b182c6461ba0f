package scheduler

import (
	"slices"
	"testing"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/flow"
)

func TestFailureOfKeepsExplanation(t *testing.T) {
	m := &api.Failure{Operator: "op", Message: "step: lost; wait, and restart the job with --fresh and x now"}
	if e := flow.Explain(failureOf(flow.TaskID{}, m)); e.Code != "" || e.Message() != m.Message {
		t.Errorf("from an earlier release: got %#v", e)
	}
	m.Explanation = &api.Explanation{Code: "position_lost", Parts: []api.Part{{Kind: 2, Text: "step: "}, {Text: "lost"},
		{Kind: 3, Text: m.Message[len("step: lost"):], Before: "wait, and ", Action: "start_fresh", Option: "x", After: " now"}}}
	want := []flow.Remedy{{Before: "wait, and ", Action: flow.StartFresh, Option: "x", After: " now"}}
	if e := flow.Explain(failureOf(flow.TaskID{}, m)); e.Code != flow.CodePositionLost || e.Message() != "lost" || !slices.Equal(e.Remedies(), want) {
		t.Errorf("got %#v", e)
	}
}
