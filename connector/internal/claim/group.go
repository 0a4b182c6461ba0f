package claim

import (
	"cmp"
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// Writer identifies the subtask that prepared some pre-commit data.
type Writer struct {
	Origin
	Attempt flow.Attempt
	Subtask int
}

// Group is the pre-commit data of one origin, which are written in one transaction.
type Group[P any] struct {
	Origin Origin
	parts  []part[P] // by checkpoint, then by subtask
}

type part[P any] struct {
	at      Mark
	subtask int
	data    P
}

// Groups decodes the pre-commit data of some checkpoints, and groups them by origin.
func Groups[P any](all []operator.Committable, decode func([]byte) (P, Writer, error)) (groups []Group[P], err error) {
	for _, c := range all {
		for _, data := range c.Prepared {
			if len(data) == 0 {
				continue
			}
			p, w, err := decode(data)
			if err != nil {
				return nil, err
			}
			i := slices.IndexFunc(groups, func(g Group[P]) bool { return g.Origin == w.Origin })
			if i < 0 {
				i, groups = len(groups), append(groups, Group[P]{Origin: w.Origin})
			}
			groups[i].parts = append(groups[i].parts, part[P]{Mark{Attempt: w.Attempt, Epoch: c.Epoch}, w.Subtask, p})
		}
	}
	for _, g := range groups {
		slices.SortStableFunc(g.parts, func(a, b part[P]) int {
			return cmp.Or(cmp.Compare(a.at.Epoch, b.at.Epoch), cmp.Compare(a.subtask, b.subtask))
		})
	}
	return groups, nil
}

// markOf returns the marker of one of the group's checkpoints.
func (g Group[P]) markOf(epoch flow.Epoch) Mark {
	at := Mark{Epoch: epoch}
	for _, p := range g.parts {
		if p.at.Epoch == epoch {
			at.Attempt = max(at.Attempt, p.at.Attempt)
		}
	}
	return at
}

// Last returns the marker of the group's last checkpoint.
func (g Group[P]) Last() Mark { return g.markOf(g.parts[len(g.parts)-1].at.Epoch) }

// Unwritten returns the data of the checkpoints that have not been written.
func (g Group[P]) Unwritten(written func(at Mark) (bool, error)) (all []P, err error) {
	done := false
	for i, p := range g.parts {
		if i == 0 || p.at.Epoch != g.parts[i-1].at.Epoch {
			if done, err = written(g.markOf(p.at.Epoch)); err != nil {
				return nil, err
			}
		}
		if !done {
			all = append(all, p.data)
		}
	}
	return all, nil
}
