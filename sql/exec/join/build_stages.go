package join

import (
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/opgraph"
	"github.com/weirflow/weir/sql/exec/recordstore"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/physical"
)

const buildMessageType = "exec.BuildMessage"

// BuildStage adds the two operators of a build stage. They have no output.
func BuildStage(b *opgraph.Builder, stages Stages, n *logical.HashBuild) error {
	stage := &buildStage{node: n}
	checkpoints := b.Checkpoints
	stages[n.Number] = stage
	sender, err := opgraph.Chained(b, "broadcast", "", b.Input(0),
		func() (*buildSender, error) { return newBuildSender(stage, checkpoints), nil })
	if err != nil {
		return err
	}
	sender.States = b.BatchStates(recordstore.InputLogState)
	sender.Outputs = []graph.Output{{Type: buildMessageType, Impl: operator.EdgeOf[buildMessage]()}}
	in := b.Stateful(sender, nil)
	sender.Name = "Exchange"
	in[0].Exchange.Kind = graph.Broadcast
	b.Add(b.Describe(&graph.Operator{IDName: "build", Kind: "build", Inputs: []graph.Input{{Name: "in", Type: buildMessageType, Edges: in}},
		Impl: &operator.Impl{New: func() operator.Operator { return &buildReceiver{stage: stage} }}}), nil)
	return nil
}

// reading returns a graph operator that is chained to the first input of b.Op and reads some stages.
func reading[O interface {
	operator.Operator
	read([]*buildStage)
}](b *opgraph.Builder, all Stages, kind string, numbers []int, instance func() (O, error)) (*graph.Operator, error) {
	stages, err := all.byNumbers(numbers)
	if err != nil {
		return nil, err
	}
	o, err := opgraph.Chained(b, kind, "", b.Input(0), instance)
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

// BuildStageReader adds a filter or a projection that reads stages.
func BuildStageReader(b *opgraph.Builder, stages Stages, kind string) ([]graph.Edge, error) {
	n := b.Op.Node
	o, err := reading(b, stages, kind, b.Op.StagesRead(), func() (*stageMap, error) { return &stageMap{node: n, stages: stages}, nil })
	if err == nil {
		_, err = stages.compile(n)
	}
	if err != nil {
		return nil, err
	}
	return b.Add(b.Describe(o), opgraph.ChunkEdge), nil
}

// BuildBuffer builds a Buffer, which holds its input back until some stages are complete.
func BuildBuffer(b *opgraph.Builder, stages Stages) ([]graph.Edge, error) {
	types := logical.ColumnTypes(b.Op.Columns())
	checkpoints := b.Checkpoints
	o, err := reading(b, stages, "buffer", b.Op.Await, func() (*rowBuffer, error) { return newRowBuffer(types, checkpoints), nil })
	if err != nil {
		return nil, err
	}
	if !checkpoints {
		b.AsFrames(o, types)
	}
	o.NoChain = true
	o.States = b.BatchStates(recordstore.InputLogState)
	return b.Stateful(o, opgraph.ChunkEdge), nil
}

func buildBroadcastJoin(b *opgraph.Builder, stages Stages, n *logical.Join) ([]graph.Edge, error) {
	used := columnsUsed(b, b.Op)
	checkpoints := b.Checkpoints
	o, err := reading(b, stages, "lookup", []int{b.Op.Inputs[1].From.Stage()}, func() (*broadcastJoin, error) {
		return newBroadcastJoin(n, used, checkpoints)
	})
	if err != nil {
		return nil, err
	}
	stage := stages[b.Op.Inputs[1].From.Stage()]
	stage.joined = logical.UnionOf(stage.joined, inputColumns(n, used, 1))
	o.States = b.BatchStates(recordstore.InputLogState)
	return b.Stateful(o, opgraph.ChunkEdge), nil
}

// columnsUsed returns the columns of an operator that its consumers may read.
func columnsUsed(b *opgraph.Builder, of *physical.Operator) (used []int) {
	for _, o := range b.Consumers(of) {
		if b.FailingRows != nil || o.Kind != physical.Project && o.Kind != physical.Filter { // These may store whole rows.
			return logical.AllColumns(of.Node)
		}
		switch n := o.Node.(type) {
		case *logical.Project:
			for _, item := range n.Items {
				used = logical.UnionOf(used, logical.ColumnsOf(item.Expr))
			}
		case *logical.Filter:
			used = logical.UnionOf(used, append(columnsUsed(b, o), logical.ColumnsOf(n.Predicate)...))
		}
	}
	return used
}
