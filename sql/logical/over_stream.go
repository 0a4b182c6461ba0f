package logical

import (
	"cmp"
	"slices"
	"strings"

	"github.com/weirflow/weir/sql/parse"
)

// chooseTimeOrder makes an Over whose partitions are unrelated to the watermark process its rows in time order, if it can.
func (a *Analysis) chooseTimeOrder(n *Over) {
	n.Order = NoTimeOrder
	if len(a.WatermarkKeys(n)) > 0 {
		return
	}
	if functions, err := a.streamingFunctions(n); err == nil {
		n.Order = a.TimeOrderOf(n.Input, n.Keys)
		n.Functions = functions
	}
}

// streamingFunctions returns the functions of an Over with their constant offsets, or why they cannot be evaluated in
// time order.
func (a *Analysis) streamingFunctions(n *Over) (all []*WindowFunction, _ *parse.Error) {
	if a.TimeOrderOf(n.Input, n.Keys) == NoTimeOrder {
		return nil, errNoTimeOrder(n.Place, "over", a.of[n.Input])
	}
	for _, original := range n.Functions {
		f := *original
		if err := cmp.Or(f.resolveDistance(n.Input), f.resolveFrame(n.Input)); err != nil {
			return nil, err
		}
		all = append(all, &f)
	}
	return all, nil
}

// IsOffset reports whether the function is lag or lead, which have no frame.
func (f *WindowFunction) IsOffset() bool {
	return f.Aggregate == nil && (f.Name == "lag" || f.Name == "lead")
}

func (f *WindowFunction) resolveDistance(input Node) *parse.Error {
	f.Distance = 1
	if len(f.Args) < 2 {
		return nil
	}
	e := definitionOf(input, f.Args[1])
	if cast, ok := e.(*Call); ok && cast.Name == "cast" {
		e = cast.Args[0]
	}
	c, ok := e.(*Const)
	if !ok || c.Null() || len(c.Value.Integers) == 0 || !f.IsOffset() && c.Value.Integers[0] < 1 {
		return parse.Errorf(f.Place, f.Name, "requires a constant offset over a stream").Instead("write a positive integer")
	}
	f.Distance = min(max(c.Value.Integers[0], -NoBound), NoBound)
	return nil
}

func (f *WindowFunction) resolveFrame(input Node) *parse.Error {
	switch {
	case f.IsOffset():
		return nil
	case f.Frame.To.Unbounded, f.Aggregate == nil && !strings.HasSuffix(f.Name, "_value"):
		return parse.Errorf(f.Place, f.Name, "requires complete partitions, and its input is unbounded").
			Instead("use a function and a frame that do not depend on the end of the partition")
	}
	for _, b := range []*FrameBound{&f.Frame.From, &f.Frame.To} {
		if b.Column < 0 {
			continue
		}
		bound, ok := definitionOf(input, b.Column).(*Call) // the sort key, plus or minus the offset
		ok = ok && len(bound.Args) >= 2
		if ok { // The frame has a fixed length, so its days have 24 hours in any zone.
			_, b.Offset, ok = ColumnOffset(&Call{Name: WithoutZone(bound).Name, Args: []Expr{&Column{}, bound.Args[1]}})
		}
		if !ok {
			return parse.Errorf(f.Place, f.Name, "requires a constant RANGE offset without months over a stream").
				Instead("write, for example, INTERVAL '30' DAY PRECEDING")
		}
	}
	return nil
}

// LooksAhead reports whether a function of an Over with a time order depends on rows after the current one's peers.
func (f *WindowFunction) LooksAhead() bool {
	if f.IsOffset() {
		return f.Distance != 0 && (f.Name == "lead") == (f.Distance > 0)
	}
	return f.Frame.To.Offset > 0
}

// LooksAhead reports whether an Over with a time order holds rows back until later ones arrive.
func (n *Over) LooksAhead() bool {
	return slices.ContainsFunc(n.Functions, (*WindowFunction).LooksAhead)
}

// Horizon returns the microseconds after which a row of an Over with a time order is in no further frame. ok is false if
// time alone does not decide that.
func (n *Over) Horizon() (horizon int64, ok bool) {
	for _, f := range n.Functions {
		if f.IsOffset() || f.Frame.Kind != "range" || f.Frame.From.Unbounded {
			return 0, false
		}
		horizon = max(horizon, -f.Frame.From.Offset)
	}
	return horizon, true
}

// timeOver returns the properties of an Over whose partitions are unrelated to the watermark.
func (a *Analysis) timeOver(n *Over) (Properties, error) {
	switch in := a.of[n.Input]; {
	case n.Order == NoTimeOrder:
		_, err := a.streamingFunctions(n)
		err = cmp.Or(err, errNoTimeOrder(n.Place, "over", in))
		return in, err.Instead("%s; or read from a TUMBLE, HOP, CUMULATE or SESSION window, and add window_end to PARTITION BY", err.Advice)
	case n.LooksAhead(): // A row may wait for any length of time.
		return Properties{}, nil
	case n.Order == Arrival:
		return in, nil
	default:
		return in.sortedBy(n.Keys[0].Column), nil
	}
}
