package flow

import (
	"fmt"
	"strconv"
)

// JobID names one run of a pipeline, from submission to its end.
type JobID string

// OperatorID identifies an operator of a graph. It is stable, and maps state to the operator when a modified program is
// restored from an earlier checkpoint.
type OperatorID string

// ChainID names a chain of a plan: the id of its first operator.
type ChainID string

// Epoch is a checkpoint id. The checkpoints of a job are numbered from 1; epoch 0 is the time before the first barrier.
type Epoch uint64

// Attempt numbers the executions of a job, or of one of its regions, from 1. Anything that carries an older attempt
// number than the current one is rejected.
type Attempt uint64

// TaskID is one subtask of a chain.
type TaskID struct {
	Chain   ChainID
	Subtask int // 0 to parallelism-1
}

// String returns "chain/subtask".
func (t TaskID) String() string { return string(t.Chain) + "/" + strconv.Itoa(t.Subtask) }

// Port is the index of an operator's input port, starting at 0.
type Port int

// Outlet is the index of an operator's output port. 0 is the main output, and the others are side outputs.
type Outlet int

// EdgeID names one edge of a graph: an operator's input port and the position of
// the edge among those that end there.
type EdgeID struct {
	To    OperatorID
	Port  Port
	Index int
}

// String returns "operator:port.index".
func (e EdgeID) String() string { return fmt.Sprintf("%s:%d.%d", e.To, e.Port, e.Index) }
