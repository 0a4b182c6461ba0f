package window

import (
	"fmt"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/state"
)

// forms keep with an operator's state what windows it is of. Windows and panes are kept by their numbers, which
// mean other times where the windows have another size.
type forms struct {
	form  string
	cells *state.Cells[uint64, struct{}, string]
	saved bool
}

// openForms declares the state, and refuses that of other windows.
func openForms(ctx *operator.Context, d state.Descriptor, form string) (f forms, err error) {
	f.form = form
	if f.cells, err = state.NewCells[uint64, struct{}, string](ctx.State, d); err != nil {
		return f, err
	}
	was := form
	f.cells.Each(func(_ flow.Hash, _ uint64, _ struct{}, at *string) bool {
		was = *at
		f.saved = true
		return was == form
	})
	if was != form {
		return f, fmt.Errorf("%w: the windows of %q are %s, but its state has open windows that are %s: change the windows back, or drop their contents "+
			"by giving the operator another id (sdk.ID) and using --allow-dropped-state", state.ErrIncompatible, ctx.Name, form, was)
	}
	return f, nil
}

// save is called at a barrier. The state does not change any more.
func (f *forms) save(m *Marks) {
	if f.saved {
		return
	}
	f.saved = true
	for g := m.groups.First; g < m.groups.End; g++ {
		f.cells.Put(m.delegates[g].hash, m.delegates[g].key, struct{}{}, f.form)
	}
}

// form is what numbers in the operator's state go by. Sessions are kept with their times.
func (s Spec) form() string {
	a := s.Assigner
	switch {
	case a.Kind == KindSession:
		return a.Kind.String()
	case s.plain():
		return a.String()
	}
	return a.String() + " with a trigger"
}
