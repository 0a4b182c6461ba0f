package sim

import (
	"errors"
	"fmt"
	"sync"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/node"
)

func flowJob(name string) flow.JobID { return flow.JobID(name) }

// coordinate runs a coordinator, and does what is wished of its job.
func (c *child) coordinate(plan *graph.Plan, o node.Options, m node.Member, say *teller, next func(any) error) error {
	co, err := node.NewCoordinator(plan, o, m, func(r api.JobReport) { say.tell(api.ExecutorEvent{Job: &r}) })
	if err != nil {
		return err
	}
	var heard sync.WaitGroup
	heard.Go(func() {
		for {
			var cmd api.ExecutorCommand
			if err := next(&cmd); err != nil {
				c.cancel(err)
				return
			}
			if cmd.Coordinator != "" && cmd.Term > c.alloc.Load().Term {
				c.cancel(fmt.Errorf("a coordinator with term %d has replaced this one, which has term %d", cmd.Term, c.alloc.Load().Term))
				return
			}
			if cmd.Parallelism > 0 {
				co.Rescale(cmd.Parallelism)
			}
			switch cmd.Wish {
			case api.WishSave:
				co.Suspend("")
				say.tell(api.ExecutorEvent{Request: cmd.Request, Answer: "stopping with a checkpoint"})
			case api.WishStop:
				co.Stop()
			case api.WishCancel:
				co.Cancel()
			}
		}
	})
	err = co.Run(c.ctx)
	if errors.Is(err, node.ErrStopped) || errors.Is(err, node.ErrCancelled) {
		err = nil
	}
	c.cancel(errInput)
	_ = c.in.Close() // ends who hears
	heard.Wait()
	return err
}
