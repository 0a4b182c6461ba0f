package translate

import (
	"fmt"
	"slices"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"google.golang.org/protobuf/proto"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/beam/urn"
)

// alignCoders makes the inputs of each runner node use the encoding of its output. SDKs do not guarantee this (Python
// may flatten strings into a PCollection of any type). Where the coders differ, it inserts a Flatten with one input,
// which every SDK supports: the worker decodes with one coder and encodes with the other.
func (b *builder) alignCoders(*pipepb.Pipeline) error {
	for _, n := range slices.Clone(b.nodes) {
		if n.executor == byRunner && n.kind == TestStream {
			if err := b.alignTestStream(n); err != nil {
				return err
			}
		}
		if n.executor != byRunner || len(n.mains) == 0 {
			continue
		}
		out := b.comps.GetPcollections()[values(n.t.GetOutputs())[0]]
		for _, local := range sorted(n.t.GetInputs()) {
			in := b.comps.GetPcollections()[n.t.GetInputs()[local]]
			if err := b.checkSameWindows(n, in, out); err != nil {
				return err
			}
			want := b.inputCoder(n, in.GetCoderId(), out.GetCoderId())
			if b.wire.Same(in.GetCoderId(), want) {
				continue
			}
			if err := b.transcode(n, local, want); err != nil {
				return err
			}
		}
		n.mains = values(n.t.GetInputs())
	}
	return nil
}

// inputCoder returns the coder that an input of n must have.
func (b *builder) inputCoder(n *node, in, out string) string {
	if n.kind != Group {
		return out
	}
	pair := b.wire.Proto(out).GetComponentCoderIds()
	value := b.wire.Proto(pair[1]).GetComponentCoderIds()[0]
	if ids := b.wire.Proto(in).GetComponentCoderIds(); b.wire.Same(ids[0], pair[0]) && b.wire.Same(ids[1], value) {
		return in
	}
	return b.wire.Add("input of "+n.id, urn.CoderKV, pair[0], value)
}

// checkSameWindows rejects an input and output with different window coders, because the runner copies windows as bytes.
func (b *builder) checkSameWindows(n *node, in, out *pipepb.PCollection) error {
	all := b.comps.GetWindowingStrategies()
	x := all[in.GetWindowingStrategyId()].GetWindowCoderId()
	y := all[out.GetWindowingStrategyId()].GetWindowCoderId()
	if !b.wire.Same(x, y) {
		return reject(n.t, "its input's windows are encoded by %q, those of its output by %q; use the same windows for both", x, y)
	}
	return nil
}

// transcode inserts a transcoding node before an input of n.
func (b *builder) transcode(n *node, local, want string) error {
	from := n.t.GetInputs()[local]
	if _, err := b.wire.SDKCoderID(want); err != nil {
		return reject(n.t, "its input %q: %v", local, err)
	}
	env := n.t.GetEnvironmentId()
	if b.comps.GetEnvironments()[env] == nil {
		env = b.neighbour(n)
	}
	if m := b.producer[from]; m != nil && m.executor != byRunner {
		env = m.env // so that it is fused with the producer
	}
	if b.comps.GetEnvironments()[env] == nil {
		return reject(n.t, "its input %q has a different coder than its output, and no adjacent environment has an SDK that could re-encode it", local)
	}
	name := fmt.Sprintf("%s/Transcode %s", n.t.GetUniqueName(), local)
	to := b.pcollection(n.id+"/"+local, name, want, b.comps.GetPcollections()[from])
	n.t.Inputs[local] = to
	return b.addTranscoder(n.id+"/transcode "+local, name, env, from, to)
}

// addTranscoder adds a Flatten that a worker in env runs to re-encode the PCollection from as the PCollection to.
func (b *builder) addTranscoder(id, name, env, from, to string) error {
	t := &pipepb.PTransform{
		UniqueName: name, Spec: &pipepb.FunctionSpec{Urn: urn.Flatten}, EnvironmentId: env,
		Inputs: map[string]string{"i0": from}, Outputs: map[string]string{"i0": to},
	}
	id = fresh(b.comps.GetTransforms(), id)
	b.comps.Transforms[id] = t
	_, err := b.node(id, t, bySDK, Run)
	return err
}

// alignTestStream makes a TestStream emit its elements in the coder that its payload names, in which the events store
// them. The Python SDK gives the output PCollection another coder if its consumers need keys, so a Flatten transcodes
// between the two. The Go SDK always names the pipeline's first coder, so its outputs are left alone. An element whose
// components only the SDK can delimit is emitted whole with a length prefix, and is transcoded in the same way.
func (b *builder) alignTestStream(n *node) error {
	test := new(pipepb.TestStreamPayload)
	if err := proto.Unmarshal(n.t.GetSpec().GetPayload(), test); err != nil {
		return reject(n.t, "its payload is not a TestStreamPayload")
	}
	stored := test.GetCoderId()
	if b.wire.Proto(stored) == nil {
		return nil
	}
	own, err := coder.Compile(b.comps.GetCoders(), stored)
	if err != nil {
		return reject(n.t, "its elements: %v", err)
	}
	for _, tag := range sorted(n.t.GetOutputs()) {
		p := n.t.GetOutputs()[tag]
		env := n.t.GetEnvironmentId()
		if b.comps.GetEnvironments()[env] == nil {
			env = b.consumerEnvironment(p)
		}
		e := b.comps.GetEnvironments()[env]
		pc := b.comps.GetPcollections()[p]
		if e == nil || hasSDK(e, baseGo) || own.Nests() && b.wire.Same(stored, pc.GetCoderId()) {
			continue
		}
		leaves := stored
		if !own.Nests() {
			leaves = b.wire.Add("whole "+stored, urn.CoderLengthPrefix, stored)
		}
		name := fmt.Sprintf("%s/Transcode %s", n.t.GetUniqueName(), tag)
		from := b.pcollection(n.id+"/"+tag, name, leaves, pc)
		b.whole[from] = !own.Nests()
		n.t.Outputs[tag] = from
		if err := b.addTranscoder(n.id+"/transcode "+tag, name, env, from, p); err != nil {
			return err
		}
	}
	return nil
}
