package stage

import (
	"fmt"

	"github.com/weirflow/weir/beam/fnapi"
)

// Stop is of operator.Stopper: splittable functions may go on for ever by themselves. Their
// restrictions are truncated, and what is left of them is processed to its end.
func (o *stage) Stop() error {
	s := o.splittable
	if s == nil || s.stopping {
		return nil
	}
	s.stopping = true
	now := o.Task.Now()
	s.residuals.hurry(now)
	o.Task.WakeAt(o, now)
	if o.open != nil {
		s.close()
		s.split()
	}
	return nil
}

// truncate says which work ends a restriction: the function's own where it is bounded, and the
// SDK has none for it; nil where it is ended as it is.
func (s *splittable) truncate(x *residual) *work {
	switch {
	case s.o.truncate != nil:
		return s.o.truncate
	case !s.o.step.Stage.Unbounded:
		x.Truncated = true
		return s.o.work
	}
	s.o.Log.Warn("the job is draining, and its SDK cannot truncate unbounded restrictions: they stop at their current position", "stage", s.o.step.Name, "restrictions", x.Count)
	return nil
}

// truncated takes what a worker has made of restrictions.
func (s *splittable) truncated(r *bundle, res *fnapi.Result) error {
	if n := len(res.Residuals); n > 0 {
		return fmt.Errorf("the worker was asked to truncate restrictions, and returned %d of them as residuals", n)
	}
	now := s.o.Task.Now()
	s.later = nil
	for _, k := range r.kept {
		_, hold, err := earliest(s.o.from.Windowed, k.chunk.Data)
		if err != nil {
			return err
		}
		s.later = append(s.later, delayed{residual{Data: k.chunk.Data, Count: k.chunk.Count, Hold: hold, Truncated: true}, now})
	}
	r.kept = nil
	r.keptBytes = 0
	return nil
}
