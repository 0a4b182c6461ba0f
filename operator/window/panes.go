package window

import "github.com/weirflow/weir/flow"

// Panes divides time into ranges whose records all belong to the same windows. The partial aggregate of a pane, with
// the start of the pane as its timestamp, can therefore replace its records. Panes is not safe for concurrent use.
type Panes struct {
	grid grid
	span Window // of the time asked for last
}

// PanesOf returns the panes of a windowing. ok is false if results depend on more than the pane of each record, as for
// sessions, count windows, non-default triggers and processing-time windows.
func PanesOf(s Spec) (p Panes, ok bool) {
	switch s.Assigner.Kind {
	case KindTumbling, KindSliding, KindCumulative, KindGlobal:
		return Panes{grid: gridOf(s.Assigner)}, s.plain() && !s.Assigner.ProcessingTime
	}
	return p, false
}

// Start returns the timestamp for the partial aggregate of the pane that contains t, or t itself if no window can
// contain it.
func (p *Panes) Start(t flow.Time) flow.Time {
	if p.span.Contains(t) {
		return p.span.Start
	}
	if p.grid.kind != KindGlobal && !timeOK(t) {
		return t
	}
	_, p.span = p.grid.paneAt(t)
	return p.span.Start
}
