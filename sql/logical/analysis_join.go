package logical

import "github.com/weirflow/weir/sql/parse"

// JoinStrategy describes how a join with an unbounded input is executed.
type JoinStrategy struct {
	// BuildSide is the index of the bounded input, or -1. The rows of the other input wait until it is complete, and
	// are not stored afterwards.
	BuildSide int
	// Lookup reports that the build side is unbounded, and that the other input's rows do not wait for it.
	Lookup bool
	// WatermarkKeys are the keys on which a window join closes.
	WatermarkKeys []WatermarkKey
	// Interval is set for an interval join.
	Interval *IntervalBounds
}

// JoinStrategy returns the strategy of a join.
func (a *Analysis) JoinStrategy(n *Join) JoinStrategy {
	left, right := a.of[n.Left], a.of[n.Right]
	s := JoinStrategy{BuildSide: -1}
	switch {
	case n.Lookup:
		s.BuildSide = 1
		s.Lookup = true
	case !right.Unbounded && (n.Kind == Inner || n.Kind == Left || n.Kind == Semi || n.Kind == Anti):
		s.BuildSide = 1
	case !left.Unbounded && (n.Kind == Inner || n.Kind == Right):
		s.BuildSide = 0
	case left.Unbounded && right.Unbounded:
		if s.Interval = intervalBoundsOf(n, left, right); s.Interval == nil {
			s.WatermarkKeys = n.WindowKeys
		}
	}
	return s
}

func (a *Analysis) join(n *Join, in []Properties) (Properties, error) {
	s := a.JoinStrategy(n)
	width := len(n.Left.Columns())
	out := Properties{Retracting: in[0].Retracting || in[1].Retracting, watermarks: watermarkColumns{}}
	// set describes an output column of one side. A column that an outer join pads with NULL cannot close.
	set := func(side, column int, w watermarkColumn) {
		if side == 0 || n.Kind != Semi && n.Kind != Anti {
			w.closes = w.closes && !n.PadsWithNull(side)
			out.watermarks[side*width+column] = w
		}
	}
	switch {
	case s.Interval != nil:
		// The join drops late rows, and a NULL time matches nothing.
		matchedOnly := n.Kind == Inner || n.Kind == Semi
		for side, column := range s.Interval.Columns {
			set(side, column, watermarkColumn{s.Interval.outputLag(side), matchedOnly || in[side].watermarks[column].closes})
		}
	case s.Lookup:
		if in[0].Retracting && !n.RetractsLookups {
			return out, parse.Errorf(n.Place, "join", "is a lookup join, whose left input must be append-only").
				Instead("join without FOR SYSTEM_TIME AS OF")
		}
		out.Retracting = in[0].Retracting
		if len(in[1].watermarks) > 0 { // A table without a watermark holds back the watermark of the join.
			out.watermarks = in[0].watermarks
		}
	case s.BuildSide >= 0: // The join holds back the watermark while rows wait.
		for column, w := range in[1-s.BuildSide].watermarks {
			set(1-s.BuildSide, column, w)
		}
	default:
		for _, k := range a.outputKeys(n, n.WindowKeys) {
			for side, key := range []Expr{n.LeftKeys[k.key], n.RightKeys[k.key]} {
				column, offset, _ := ColumnOffset(key)
				set(side, column, watermarkColumn{k.lag + offset, k.closes})
			}
		}
		if len(n.WindowKeys) == 0 {
			out.Retracting = out.Retracting || n.Kind != Inner && n.Kind != Semi
		}
	}
	return out, nil
}

// temporalJoinProperties returns the properties of a temporal join, which emits each row once, when the watermarks of
// both inputs have passed its time.
func temporalJoinProperties(n *TemporalJoin, in []Properties) (Properties, error) {
	wait := int64(0)
	for side, name := range []string{"left input", "versioned table"} {
		lag, ok := in[side].WatermarkLag(n.Times[side])
		if !ok || in[side].Retracting {
			return Properties{}, parse.Errorf(n.Place, "join",
				"is an event-time temporal join, whose %s must be append-only and have a watermark", name).
				Instead("write FOR SYSTEM_TIME AS OF with the WATERMARK FOR column of an append-only table, or AS OF PROCTIME()")
		}
		wait = max(wait, lag)
	}
	// The join drops late rows, and only an outer join emits rows whose time is NULL.
	closes := !n.Outer || in[0].watermarks[n.Times[0]].closes
	return Properties{watermarks: watermarkColumns{n.Times[0]: {wait, closes}}}, nil
}
