package execution

import (
	"errors"
	"fmt"
	"io"

	"github.com/weirflow/weir/api"
)

// Serve is Run for an executor that is no part of a job: it has Answer answer the agent, until that wants it no more.
func (x *Execution) Serve(events io.WriteCloser) error {
	x.events = newAgentEvents(events)
	defer x.events.close()
	x.events.tell(api.ExecutorEvent{Ready: &api.ExecutorReady{}})
	for {
		var c api.ExecutorCommand
		switch err := x.in.next(&c); {
		case errors.Is(err, errAgentGone):
			return nil
		case err != nil:
			return err
		}
		if text, ok := x.Answer(c.Ask); ok {
			x.answer(c.Request, text, nil)
		} else {
			x.answer(c.Request, "", fmt.Errorf("this executor runs no job, so it cannot handle the request %q", c.Ask))
		}
	}
}
