package webtest

import (
	"context"
	"encoding/json"
	"strconv"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/internal/base/frames"
	"github.com/weirflow/weir/web"
)

// KeyedState is one state of each job, "sums/value", which has the length of each key.
func (c *Cluster) KeyedState(name string) (web.KeyedState, error) {
	if _, err := c.Job(context.Background(), name); err != nil {
		return nil, err
	}
	return lengths{name}, nil
}

type lengths struct{ job string }

func (lengths) States(context.Context) (api.StateList, error) {
	return api.StateList{Items: []api.StateInfo{{State: "sums/value", Operator: "sums", OperatorName: "sum", Name: "value", Kind: "value", Key: "string", Value: "int64"}}}, nil
}

func (l lengths) of(state string, keys ...string) (a api.StateAnswer, err error) {
	if state != "sums/value" && state != "sums" {
		return a, api.Errorf(api.CodeNotFound, "the job has no state %q; it has sums/value", state)
	}
	s := api.StateEntries{Operator: "sums", Name: "value", Kind: "value", Entries: []api.StateEntry{}}
	for _, k := range keys {
		text, err := json.Marshal(k)
		if err != nil {
			return a, err
		}
		s.Entries = append(s.Entries, api.StateEntry{Key: text, Value: json.RawMessage(strconv.Itoa(len(k)))})
	}
	return api.StateAnswer{Job: l.job, Attempt: 1, Time: 1, States: []api.StateEntries{s}}, nil
}

func (l lengths) Get(_ context.Context, q *api.StateQuery) (a api.StateAnswer, err error) {
	var keys []string
	for _, k := range q.Get[0].Keys {
		var text string
		if err := json.Unmarshal(k, &text); err != nil {
			return a, api.Errorf(api.CodeInvalid, "%s is not a string", k)
		}
		keys = append(keys, text)
	}
	return l.of(q.Get[0].State, keys...)
}

func (l lengths) GetOne(_ context.Context, _, state, key, _ string) (api.StateAnswer, error) {
	return l.of(state, key)
}

func (l lengths) Page(_ context.Context, state string, _ api.KeyRange, _ int, _ string) (api.StateAnswer, error) {
	return l.of(state, "a", "bb")
}

func (l lengths) Answer(r *frames.Request, spend func(int) error, told func(error) any) {
	r.Apart(frames.OrError(func(ctx context.Context, body, dst []byte) ([]byte, error) { return l.Call(ctx, dst, body, spend) }, told))
}

func (l lengths) Call(_ context.Context, dst, call []byte, spend func(int) error) ([]byte, error) {
	return append(dst, call...), spend(1)
}
