package node

import (
	"fmt"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/state/lsm"
)

// openBackend makes where the tasks' state is.
func (d *durable) openBackend() error {
	if d.opt.State.Backend == Memory && d.opt.sorting == 0 {
		return nil
	}
	if _, err := d.workDir(); err != nil {
		return err
	}
	if d.opt.State.Backend == Memory {
		return nil
	}
	if env := d.opt.State.Shared; env != nil {
		d.backend = onDisk{env: env, shared: true, exportRows: d.opt.State.ExportRows}
		return nil
	}
	memory := d.opt.State.Memory
	if d.opt.sorting > 0 {
		memory /= 4
	}
	env, err := lsm.NewEnv(lsm.EnvOptions{Memory: memory})
	if err != nil {
		return fmt.Errorf("creating the directory for on-disk state: %w", err)
	}
	d.backend = onDisk{env: env, exportRows: d.opt.State.ExportRows}
	return nil
}

// onDisk is trees in the directory of working files, which share one budget of
// memory.
type onDisk struct {
	env        *lsm.Env
	shared     bool // with other jobs
	exportRows func() bool
}

func (b onDisk) open(dir string, maxParallelism int, groups flow.KeyGroupRange, tell func(state.Descriptor, string)) (state.Store, error) {
	s, err := b.env.Open(lsm.Options{Dir: dir, MaxParallelism: maxParallelism, KeyGroups: groups, Tell: tell, ExportRows: b.exportRows})
	if err != nil {
		return nil, err
	}
	return s, nil
}

func (b onDisk) close() error {
	if b.shared {
		return nil
	}
	return b.env.Close()
}

// telling logs what a task says of its states. Of all tasks of an operator only the first that has
// something to say of a state is heard.
func (d *durable) telling(g *graph.Graph, id flow.TaskID) func(state.Descriptor, string) {
	return func(s state.Descriptor, text string) {
		if first, _ := d.told.LoadOrStore(s, id); first != id {
			return
		}
		name := string(s.Operator)
		if op := g.Operator(s.Operator); op != nil {
			name = op.Name
		}
		d.opt.Log.Warn("large state: "+text, "operator", name, "state", s.Name, "subtask", id.Subtask)
	}
}
