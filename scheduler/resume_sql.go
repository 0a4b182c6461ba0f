package scheduler

import (
	"bytes"
	"errors"
	"maps"
	"slices"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/graph"
)

// checkSQL returns an error unless the SQL plans of next wrote the checkpoint or were reconciled with it. last is the
// checkpoint's graph.
func checkSQL(last, next *graph.Graph, m *checkpoint.Manifest) error {
	stored := last.StoredPlans()
	switch {
	case next.SQL == nil || len(stored) == 0 || bytes.Equal(stored, next.SQL.Plans):
		return nil
	case !bytes.Equal(stored, next.SQL.Base):
		return errors.New("it was written by different SQL than the checkpoint against which this version was checked; start the job again")
	case hasInFlight(m):
		return errors.New("the SQL has changed, and the checkpoint is unaligned, so it holds in-flight rows of the previous query; " +
			"stop the previous version, which writes an aligned checkpoint, and start this version again")
	}
	return nil
}

func hasInFlight(m *checkpoint.Manifest) bool {
	return slices.ContainsFunc(m.Tasks, func(t checkpoint.TaskSnapshot) bool {
		return slices.ContainsFunc(t.Channels, func(c checkpoint.Channel) bool { return c.Records > 0 })
	})
}

// rejectedSQL returns the reason why the SQL compiler rejected the graph as an edit of the job, if it did.
func rejectedSQL(g *graph.Graph) error {
	if g.SQL == nil {
		return nil
	}
	return g.SQL.Rejected
}

// withCopiedSources returns the manifest with positions for the sources that start where another source has stopped.
func withCopiedSources(g *graph.Graph, m *checkpoint.Manifest) *checkpoint.Manifest {
	if g.SQL == nil || len(g.SQL.Copied) == 0 {
		return m
	}
	out, has := *m, m.Keeps()
	out.Sources = slices.Clone(m.Sources)
	out.Tasks = slices.Clone(m.Tasks)
	for _, to := range slices.Sorted(maps.Keys(g.SQL.Copied)) {
		if has(to) { // The graph has written this checkpoint itself.
			continue
		}
		from := string(g.SQL.Copied[to])
		for _, s := range m.Sources {
			if s.Operator == from {
				s.Operator = string(to)
				out.Sources = append(out.Sources, s)
			}
		}
		for i := range m.Tasks {
			for _, s := range m.Tasks[i].Operators {
				if s.Operator == from {
					s.Operator = string(to)
					out.Tasks[i].Operators = append(slices.Clip(out.Tasks[i].Operators), s)
				}
			}
		}
	}
	return &out
}

// checkDropped returns an error if a restore drops state other than that which the graph's SQL plans replace.
func checkDropped(g *graph.Graph, res *checkpoint.Restore) error {
	lost := slices.DeleteFunc(slices.Clone(res.Dropped), func(d checkpoint.Dropped) bool {
		return g.SQL != nil && slices.Contains(g.SQL.Dropped, d.Operator)
	})
	if len(lost) == 0 {
		return nil
	}
	return &checkpoint.DroppedStateError{Epoch: res.Epoch, State: lost}
}
