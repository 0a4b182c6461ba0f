package agent

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/registry"
)

// CheckpointHistory asks the job's coordinator for its recent checkpoints.
func (b *backend) CheckpointHistory(ctx context.Context, name string) (h api.CheckpointHistory, err error) {
	v := b.view()
	all, err := runningExecutors(v, name)
	if err != nil {
		return h, err
	}
	err = b.askJSON(ctx, v, all[0], api.AskCheckpoints, &h)
	return h, err
}

// Subtasks asks all executors of the job for the subtasks of an operator.
func (b *backend) Subtasks(ctx context.Context, name, operator string) (l api.SubtaskList, err error) {
	v := b.view()
	all, err := runningExecutors(v, name)
	if err != nil {
		return l, err
	}
	g, err := b.Graph(ctx, name)
	if err != nil {
		return l, err
	}
	if _, err := chainOf(&g, operator); err != nil {
		return l, err
	}
	parts := make([]api.SubtaskList, len(all))
	asks, asking := errgroup.WithContext(ctx)
	asks.SetLimit(maxParallelAsks)
	for i, a := range all {
		asks.Go(func() error { return b.askJSON(asking, v, a, api.AskSubtasks(operator), &parts[i]) })
	}
	if err := asks.Wait(); err != nil {
		return l, err
	}
	l = api.SubtaskList{Job: name, Operator: operator, Items: []api.SubtaskStats{}}
	for i := range parts {
		l.Attempt = max(l.Attempt, parts[i].Attempt)
	}
	for i := range parts {
		for _, s := range parts[i].Items {
			s.Alloc = all[i].Alloc.ID
			if parts[i].Attempt == l.Attempt {
				l.Items = append(l.Items, s)
			}
		}
	}
	slices.SortFunc(l.Items, func(x, y api.SubtaskStats) int { return cmp.Compare(x.Subtask, y.Subtask) })
	return l, nil
}

// runningExecutors is liveExecutors, except that its error for a job that has ended is not retryable.
func runningExecutors(v *registry.View, name string) ([]*registry.Alloc, error) {
	if j := v.Job(name); j != nil && j.Status.Ended() {
		return nil, api.Errorf(api.CodeConflict, "job %q is %s, and only a running job reports this", name, j.Status)
	}
	return liveExecutors(v, name)
}

// rejectsUnknownRequest reports whether an executor does not know a request. The program of such an executor was built with
// an earlier release, whose answers have no codes, so only the two wordings that releases have used identify the case.
func rejectsUnknownRequest(err error) bool {
	return strings.Contains(err.Error(), "this program does not know what") ||
		strings.Contains(err.Error(), "this program does not support the request")
}

// askJSON sends a request to an executor and decodes the answer.
func (b *backend) askJSON(ctx context.Context, v *registry.View, x *registry.Alloc, ask string, answer any) error {
	text, err := b.a.askAt(ctx, v, x, ask, 0)
	if err != nil && rejectsUnknownRequest(err) {
		return api.Errorf(api.CodeConflict, "the job's program was built with an older release of Weir, which does not report this").
			WithHint("build the program with this release and submit it again")
	}
	if err == nil {
		err = json.Unmarshal([]byte(text), answer)
	}
	return unreachable(err)
}
