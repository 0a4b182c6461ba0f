package exec

import (
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/eval"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/physical"
)

const buildMessageType = "exec.BuildMessage"

// hashBuild adds the two operators of a build stage. They have no output.
func (b *build) hashBuild(n *logical.HashBuild) error {
	stage, checkpoints := &buildStage{node: n}, b.plan.Checkpoints
	b.stages[n.Number] = stage
	sender, err := chained(b, "broadcast", "", b.input(0), func() (*buildSender, error) { return newBuildSender(n, checkpoints), nil })
	if err != nil {
		return err
	}
	sender.States = b.batchStates(inputLogState)
	sender.Outputs = []graph.Output{{Type: buildMessageType, Impl: operator.EdgeOf[BuildMessage]()}}
	in := b.stateful(sender, nil)
	sender.Name, in[0].Exchange.Kind = "Exchange", graph.Broadcast
	b.add(b.describe(&graph.Operator{IDName: "build", Kind: "build", Inputs: []graph.Input{{Name: "in", Type: buildMessageType, Edges: in}},
		Impl: &operator.Impl{New: func() operator.Operator { return &buildReceiver{stage: stage} }}}), nil)
	return nil
}

// reading returns a graph operator that is chained to the first input of b.op and reads some stages.
func reading[O interface {
	operator.Operator
	read([]*buildStage)
}](b *build, kind string, numbers []int, instance func() (O, error)) (*graph.Operator, error) {
	stages, err := b.stages.some(numbers)
	if err != nil {
		return nil, err
	}
	o, err := chained(b, kind, "", b.input(0), instance)
	if err != nil {
		return nil, err
	}
	o.Impl = &operator.Impl{New: func() operator.Operator {
		reader := eval.Must(instance())
		reader.read(stages)
		return reader
	}}
	return o, nil
}

// lateStep adds a filter or a projection that reads stages.
func (b *build) lateStep(kind string) ([]graph.Edge, error) {
	n, stages := b.op.Node, b.stages
	o, err := reading(b, kind, b.op.StagesRead(), func() (*lateStep, error) { return &lateStep{node: n, stages: stages}, nil })
	if err == nil {
		_, err = stages.compile(n)
	}
	if err != nil {
		return nil, err
	}
	return b.add(b.describe(o), chunks), nil
}

func (b *build) buffer() ([]graph.Edge, error) {
	types, checkpoints := typesOf(b.op.Columns()), b.plan.Checkpoints
	o, err := reading(b, "buffer", b.op.Await, func() (*rowBuffer, error) { return newRowBuffer(types, checkpoints), nil })
	if err != nil {
		return nil, err
	}
	o.NoChain, o.States = true, b.batchStates(inputLogState)
	return b.stateful(o, chunks), nil
}

func (b *build) broadcastJoin(n *logical.Join) ([]graph.Edge, error) {
	used, checkpoints := b.columnsUsed(b.op), b.plan.Checkpoints
	o, err := reading(b, "lookup", []int{b.op.Inputs[1].From.Stage()}, func() (*broadcastJoin, error) {
		return newBroadcastJoin(n, used, checkpoints)
	})
	if err != nil {
		return nil, err
	}
	o.States = b.batchStates(inputLogState)
	return b.stateful(o, chunks), nil
}

// columnsUsed returns the columns of an operator that its consumers may read.
func (b *build) columnsUsed(of *physical.Operator) (used []int) {
	for _, o := range b.consumers[of] {
		switch n := o.Node.(type) {
		case *logical.Project:
			for _, item := range n.Items {
				used = logical.UnionOf(used, logical.ColumnsOf(item.Expr))
			}
		case *logical.Filter:
			used = logical.UnionOf(used, append(b.columnsUsed(o), logical.ColumnsOf(n.Predicate)...))
		default:
			return logical.AllColumns(of.Node)
		}
	}
	return used
}
