package translate

import (
	"fmt"
	"slices"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"google.golang.org/protobuf/proto"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/beam/urn"
)

// relay has the inputs of the runner's nodes come in the encoding of their output. SDKs do
// not promise that they are alike (Python flattens strings into what may be anything). It
// puts a flatten of one input in between, which any SDK runs: what a worker reads with one
// coder it writes with another.
func (b *builder) relay(*pipepb.Pipeline) error {
	for _, n := range slices.Clone(b.nodes) {
		if n.by == byRunner && n.kind == TestStream {
			if err := b.relayTest(n); err != nil {
				return err
			}
		}
		if n.by != byRunner || len(n.mains) == 0 {
			continue
		}
		out := b.comps.GetPcollections()[values(n.t.GetOutputs())[0]]
		for _, local := range sorted(n.t.GetInputs()) {
			in := b.comps.GetPcollections()[n.t.GetInputs()[local]]
			if err := b.alike(n, in, out); err != nil {
				return err
			}
			want := b.wanted(n, in.GetCoderId(), out.GetCoderId())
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

// wanted is the coder that an input of n shall have.
func (b *builder) wanted(n *node, in, out string) string {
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

// alike refuses collections with other windows, which the runner hands on as they are.
func (b *builder) alike(n *node, in, out *pipepb.PCollection) error {
	all := b.comps.GetWindowingStrategies()
	x := all[in.GetWindowingStrategyId()].GetWindowCoderId()
	y := all[out.GetWindowingStrategyId()].GetWindowCoderId()
	if !b.wire.Same(x, y) {
		return refuse(n.t, "its input's windows are encoded by %q, those of its output by %q; use the same windows for both", x, y)
	}
	return nil
}

// transcode puts a node before n's input.
func (b *builder) transcode(n *node, local, want string) error {
	from := n.t.GetInputs()[local]
	if _, err := b.wire.Known(want); err != nil {
		return refuse(n.t, "its input %q: %v", local, err)
	}
	env := n.t.GetEnvironmentId()
	if b.comps.GetEnvironments()[env] == nil {
		env = b.neighbour(n)
	}
	if m := b.made[from]; m != nil && m.by != byRunner {
		env = m.env // it is fused with who makes it
	}
	if b.comps.GetEnvironments()[env] == nil {
		return refuse(n.t, "its input %q has a different coder than its output, and no adjacent environment has an SDK that could re-encode it", local)
	}
	name := fmt.Sprintf("%s/Transcode %s", n.t.GetUniqueName(), local)
	to := b.pcollection(n.id+"/"+local, name, want, b.comps.GetPcollections()[from])
	t := &pipepb.PTransform{
		UniqueName: name, Spec: &pipepb.FunctionSpec{Urn: urn.Flatten}, EnvironmentId: env,
		Inputs: map[string]string{"i0": from}, Outputs: map[string]string{"i0": to},
	}
	id := fresh(b.comps.GetTransforms(), n.id+"/transcode "+local)
	b.comps.Transforms[id] = t
	n.t.Inputs[local] = to
	_, err := b.node(id, t, bySDK, Run)
	return err
}

// relayTest has the elements of a test stream leave in the coder that its payload names, in which
// its events have them. Python's SDK gives the PCollection another one if its readers want keys:
// the flatten that reads the former writes the latter. Go's SDK always names the pipeline's
// first coder. Elements whose parts only the SDK tells from each other leave in one piece, with
// their length in front, and are taken apart in the same way.
func (b *builder) relayTest(n *node) error {
	test := new(pipepb.TestStreamPayload)
	if err := proto.Unmarshal(n.t.GetSpec().GetPayload(), test); err != nil {
		return refuse(n.t, "its payload is not a TestStreamPayload")
	}
	stored := test.GetCoderId()
	if b.wire.Proto(stored) == nil {
		return nil
	}
	own, err := coder.Compile(b.comps.GetCoders(), stored)
	if err != nil {
		return refuse(n.t, "its elements: %v", err)
	}
	for _, tag := range sorted(n.t.GetOutputs()) {
		p := n.t.GetOutputs()[tag]
		env := n.t.GetEnvironmentId()
		if b.comps.GetEnvironments()[env] == nil {
			env = b.reader(p)
		}
		e := b.comps.GetEnvironments()[env]
		pc := b.comps.GetPcollections()[p]
		if e == nil || isOf(e, baseGo) || own.Nests() && b.wire.Same(stored, pc.GetCoderId()) {
			continue
		}
		leaves := stored
		if !own.Nests() {
			leaves = b.wire.Add("whole "+stored, urn.CoderLengthPrefix, stored)
		}
		name := fmt.Sprintf("%s/Transcode %s", n.t.GetUniqueName(), tag)
		from := b.pcollection(n.id+"/"+tag, name, leaves, pc)
		b.whole[from] = !own.Nests()
		t := &pipepb.PTransform{
			UniqueName: name, Spec: &pipepb.FunctionSpec{Urn: urn.Flatten}, EnvironmentId: env,
			Inputs: map[string]string{"i0": from}, Outputs: map[string]string{"i0": p},
		}
		id := fresh(b.comps.GetTransforms(), n.id+"/transcode "+tag)
		b.comps.Transforms[id] = t
		n.t.Outputs[tag] = from
		if _, err := b.node(id, t, bySDK, Run); err != nil {
			return err
		}
	}
	return nil
}
