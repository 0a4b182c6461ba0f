package translate

import (
	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/beam/urn"
)

// Merging describes how a worker merges the windows of a GroupByKey with a custom window function.
type Merging struct {
	Environment string
	// Bundle runs merge_windows. Its input is KV<nonce, windows>, where the runner chooses the nonce. Its output is
	// KV<nonce, KV<unmerged windows, iterable<KV<merged window, source windows>>>>.
	Bundle *Bundle
	// Input and Output are the runner coders of the bundle's windowed values, which are in the global window. The
	// windows to merge have the same encoding as in element headers.
	Input, Output *coder.Coder
}

// merging returns the Merging for the GroupByKey n with input c. It returns nil if the windows do not merge, or if the
// runner merges them itself.
func (b *builder) merging(n *node, c *Collection) (*Merging, error) {
	w := c.Windowing
	if w.GetMergeStatus() != pipepb.MergeStatus_NEEDS_MERGE || w.GetWindowFn().GetUrn() == urn.SessionWindows {
		return nil, nil
	}
	m := &Merging{Environment: w.GetEnvironmentId()}
	envs := b.comps.GetEnvironments()
	if m.Environment == "" && len(envs) == 1 {
		m.Environment = sorted(envs)[0]
	}
	if envs[m.Environment] == nil {
		return nil, reject(n.t, "its windows are merged by %s, whose environment %q is not in the components", w.GetWindowFn().GetUrn(), m.Environment)
	}
	if r := checkEnvironment(m.Environment, envs[m.Environment]); r != nil {
		r.Transform = n.t.GetUniqueName()
		return nil, r
	}
	b.plan.Environments[m.Environment] = envs[m.Environment]
	return m, b.mergeBundle(m, w)
}

// mergeBundle builds m's bundle for the windows of strategy w.
func (b *builder) mergeBundle(m *Merging, w *pipepb.WindowingStrategy) error {
	one := w.GetWindowCoderId()
	many := b.wire.Add("windows "+one, urn.CoderIterable, one)
	name := b.wire.Add("bytes", urn.CoderBytes)
	merged := b.wire.Add("merged "+one, urn.CoderIterable, b.wire.Add("merge "+one, urn.CoderKV, one, many))
	in := b.wire.Add("to merge "+one, urn.CoderKV, name, many)
	out := b.wire.Add("from merge "+one, urn.CoderKV, name, b.wire.Add("stay and merged "+one, urn.CoderKV, many, merged))
	global := b.wire.Add("global window", urn.CoderGlobalWindow)
	x := b.emptyBundle()
	x.desc.WindowingStrategies["global"] = &pipepb.WindowingStrategy{
		WindowFn:    &pipepb.FunctionSpec{Urn: urn.GlobalWindows},
		MergeStatus: pipepb.MergeStatus_NON_MERGING, WindowCoderId: global,
		Trigger:          &pipepb.Trigger{Trigger: &pipepb.Trigger_Default_{Default: &pipepb.Trigger_Default{}}},
		AccumulationMode: pipepb.AccumulationMode_DISCARDING, OutputTime: pipepb.OutputTime_END_OF_WINDOW,
		ClosingBehavior: pipepb.ClosingBehavior_EMIT_IF_NONEMPTY, OnTimeBehavior: pipepb.OnTimeBehavior_FIRE_ALWAYS,
		AssignsToOneWindow: true, EnvironmentId: m.Environment,
	}
	x.coders = append(x.coders, global)
	x.environment(m.Environment)
	for _, end := range []struct {
		id, coder string
		compiled  **coder.Coder
	}{{"windows", in, &m.Input}, {"merged", out, &m.Output}} {
		worker, err := b.wire.Windowed(end.coder, global)
		if err != nil {
			return err
		}
		if *end.compiled, err = b.wire.Coder(worker); err != nil {
			return err
		}
		x.desc.Pcollections[end.id] = &pipepb.PCollection{
			UniqueName: end.id, CoderId: end.coder, WindowingStrategyId: "global", IsBounded: pipepb.IsBounded_BOUNDED,
		}
		x.coders = append(x.coders, end.coder)
		if end.id == "windows" {
			x.Source = x.port(urn.DataSource, "source/windows", worker)
			x.desc.Transforms[x.Source].Outputs = map[string]string{"i0": end.id}
			continue
		}
		sink := x.port(urn.DataSink, "sink/merged", worker)
		x.desc.Transforms[sink].Inputs = map[string]string{"i0": end.id}
		x.Sinks = []Sink{{Transform: sink}}
	}
	x.desc.Transforms[fresh(x.desc.Transforms, "merge")] = &pipepb.PTransform{
		UniqueName: "merge", EnvironmentId: m.Environment,
		Spec:   &pipepb.FunctionSpec{Urn: urn.MergeWindows, Payload: marshal(w.GetWindowFn())},
		Inputs: map[string]string{"i0": "windows"}, Outputs: map[string]string{"i0": "merged"},
	}
	m.Bundle = x.finish()
	return nil
}
