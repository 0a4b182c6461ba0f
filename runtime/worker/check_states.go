package worker

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/state"
)

// CheckStates rejects a plan whose keyed states cannot restore a checkpoint. It opens one instance of each stateful
// operator as a task would, but without records, and lets each state check the schema that was saved.
//
// It reports only incompatible types. An operator may fail to open in this minimal environment, which is not an error.
func CheckStates(ctx context.Context, plan *graph.Plan, m *checkpoint.Manifest) error {
	saved := map[flow.OperatorID]map[string]state.Schema{}
	for i := range m.Tasks {
		k := m.Tasks[i].Keyed
		if k == nil {
			continue
		}
		for _, s := range k.States {
			op := flow.OperatorID(s.Operator)
			if saved[op] == nil {
				saved[op] = map[string]state.Schema{}
			}
			var schema state.Schema
			if _, ok := saved[op][s.Name]; ok || json.Unmarshal(s.Schema, &schema) != nil {
				continue
			}
			saved[op][s.Name] = schema
		}
	}
	var errs []error
	for i := range plan.Chains {
		c := &plan.Chains[i]
		for _, o := range c.Operators {
			impl, ok := o.Impl.(*operator.Impl)
			if !ok || len(saved[o.ID]) == 0 || o.Kind == graph.KindSource || o.Kind == graph.KindSink {
				continue
			}
			if err := checkOperator(ctx, plan, c, o, impl, saved[o.ID]); err != nil {
				errs = append(errs, fmt.Errorf("%s: %w", o, err))
			}
		}
	}
	return errors.Join(errs...)
}

// checkOperator opens an operator on a store that compares its states with the saved schemas.
func checkOperator(ctx context.Context, plan *graph.Plan, c *graph.Chain, o *graph.Operator, impl *operator.Impl, saved map[string]state.Schema) (err error) {
	f := &schemaCheck{max: plan.MaxParallelism, saved: saved}
	op := impl.New()
	defer func() {
		_ = recover() // the operator needs more than this environment provides
		err = errors.Join(f.errs...)
	}()
	id := flow.TaskID{Chain: c.ID}
	openErr := op.Open(&operator.Context{
		Operator: o.ID, Name: o.Name, TaskID: id, Parallelism: c.Parallelism, MaxParallelism: plan.MaxParallelism,
		KeyGroups: f.KeyGroups(), BatchSize: 1, State: f, Log: slog.New(slog.DiscardHandler), Task: idleTask{ctx},
		Metrics: new(obs.Registry).Operator(&obs.Task{}, string(o.ID), o.Name, o.Kind, 0),
	})
	if errors.Is(openErr, state.ErrIncompatible) && len(f.errs) == 0 {
		f.errs = append(f.errs, openErr)
	}
	_ = op.Close() // the operator has processed nothing
	return nil
}

// schemaCheck is an empty store that compares each registered state with its saved schema.
type schemaCheck struct {
	max   int
	saved map[string]state.Schema
	errs  []error
}

func (f *schemaCheck) MaxParallelism() int { return f.max }

func (f *schemaCheck) KeyGroups() flow.KeyGroupRange { return flow.RangeOf(f.max, 1, 0) }

func (f *schemaCheck) Register(r state.Resident) error {
	written, ok := f.saved[r.Descriptor().Name]
	if !ok {
		return nil
	}
	_, err := r.Loader(f.max, written)
	if err != nil {
		f.errs = append(f.errs, err)
	}
	return err
}

func (*schemaCheck) Restore(context.Context, []state.Saved) error { return nil }

func (*schemaCheck) Freeze(state.Form) (state.Snapshot, error) {
	return nil, errors.New("worker: state is not available during validation")
}
func (*schemaCheck) Step() bool                    { return false }
func (*schemaCheck) Notify(func())                 {}
func (*schemaCheck) Unclaimed() []state.Descriptor { return nil }
func (*schemaCheck) Bytes() int64                  { return 0 }
func (*schemaCheck) Err() error                    { return nil }
func (*schemaCheck) Close() error                  { return nil }

// idleTask is an operator.Task that does nothing.
type idleTask struct{ ctx context.Context }

func (t idleTask) Context() context.Context          { return t.ctx }
func (idleTask) Now() flow.Time                      { return 0 }
func (idleTask) WakeAt(operator.Operator, flow.Time) {}
func (idleTask) Mail(func() error) bool              { return false }
func (idleTask) Wake()                               {}
func (idleTask) Yield(func() bool) error {
	return errors.New("worker: tasks do not run during validation")
}
func (idleTask) Advance(operator.Operator, flow.Time) error         { return nil }
func (idleTask) RequestSplit(flow.OperatorID)                       {}
func (idleTask) FinishedSplit(flow.OperatorID, string)              {}
func (idleTask) ReportWatermark(flow.OperatorID, string, flow.Time) {}
