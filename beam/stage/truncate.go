package stage

import (
	"fmt"

	"github.com/weirflow/weir/beam/fnapi"
)

// Stop implements operator.Stopper, because a splittable DoFn may never end by itself. Its restrictions are truncated,
// and the remainder is processed to completion.
func (o *stage) Stop() error {
	s := o.splittable
	if s == nil || s.draining {
		return nil
	}
	s.draining = true
	now := o.Task.Now()
	s.residuals.makeAllDue(now)
	o.Task.WakeAt(o, now)
	if o.open != nil {
		s.close()
		s.split()
	}
	return nil
}

// truncate returns the spec of the bundle that handles a restriction during a drain: the SDK's truncation if it has
// one, or else the stage itself if the DoFn is bounded. It returns nil if the restriction is dropped.
func (s *splittable) truncate(x *residual) *stageSpec {
	switch {
	case s.o.truncate != nil:
		return s.o.truncate
	case !s.o.step.Stage.Unbounded:
		x.Truncated = true
		return s.o.stageSpec
	}
	s.o.Log.Warn("the job is draining, and its SDK cannot truncate unbounded restrictions: they stop at their current position", "stage", s.o.step.Name, "restrictions", x.Count)
	return nil
}

// truncated turns the output of a truncation bundle into residuals.
func (s *splittable) truncated(r *bundle, res *fnapi.Result) error {
	if n := len(res.Residuals); n > 0 {
		return fmt.Errorf("the worker was asked to truncate restrictions, and returned %d of them as residuals", n)
	}
	now := s.o.Task.Now()
	s.pendingResiduals = nil
	for _, k := range r.buffered {
		_, hold, err := earliest(s.o.from.Windowed, k.chunk.Data)
		if err != nil {
			return err
		}
		s.pendingResiduals = append(s.pendingResiduals, delayed{residual{Data: k.chunk.Data, Count: k.chunk.Count, Hold: hold, Truncated: true}, now})
	}
	r.buffered = nil
	r.bufferedBytes = 0
	return nil
}
