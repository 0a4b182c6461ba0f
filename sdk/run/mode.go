package run

import (
	"fmt"

	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/node"
)

// Mode is the execution mode of a job.
type Mode string

const (
	// ModeStreaming runs all tasks concurrently, with pipelined exchanges between them. It supports bounded and
	// unbounded input, and emits results while the input is being read.
	ModeStreaming Mode = "streaming"
	// ModeBatch runs tasks stage by stage, with blocking exchanges on disk between them. All input must be bounded.
	// Only final results are emitted, sorted and grouped data can be larger than memory, and a failure reruns only the
	// tasks whose output is lost.
	ModeBatch Mode = "batch"
	// ModeAuto selects ModeBatch if all input is bounded, otherwise ModeStreaming.
	ModeAuto Mode = "auto"
)

func (m Mode) validate() error {
	switch m {
	case "", ModeStreaming, ModeBatch, ModeAuto:
		return nil
	}
	return fmt.Errorf("mode %q: it must be streaming, batch or auto", string(m))
}

// Of returns the mode in which g runs.
func (m Mode) Of(g *graph.Graph) graph.Mode {
	switch m {
	case ModeBatch:
		return graph.Batch
	case ModeAuto:
		if node.Bounded(g) {
			return graph.Batch
		}
	}
	return graph.Streaming
}

// mode is the mode of a run. A savepoint has the state of operators, which those of batch
// mode do not have: auto is streaming then.
func (o *Options) mode(g *graph.Graph) (graph.Mode, error) {
	m := o.Mode.Of(g)
	if o.From == "" || m == graph.Streaming {
		return m, nil
	}
	if o.Mode == ModeAuto {
		return graph.Streaming, nil
	}
	return m, fmt.Errorf("a job cannot start from the savepoint %s in batch mode, which does not restore state: use --mode streaming", o.From)
}
