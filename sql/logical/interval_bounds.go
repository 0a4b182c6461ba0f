package logical

import "github.com/weirflow/weir/table"

// IntervalBounds limits the difference between the event times of matching rows in a join of two streams. The watermark
// then determines when a row can have no further match.
type IntervalBounds struct {
	Columns [2]int // the event time column of each side
	// Lag is, for each side, what must be added to an event time, in microseconds, to get the watermark from which no
	// row with that time can arrive.
	Lag [2]int64
	// Lower and Upper are the inclusive bounds of the left time minus the right time, in microseconds.
	Lower, Upper int64
	// Residual is the rest of the join condition, over the columns of both sides, or nil.
	Residual Expr
}

// NoBound exceeds the difference between any two times.
const NoBound = 1 << 62

// intervalBoundsOf extracts the bounds from a join condition. It returns nil unless the condition bounds the difference
// of two watermark columns in both directions.
func intervalBoundsOf(n *Join, left, right Properties) *IntervalBounds {
	if n.Residual == nil || !left.Unbounded || !right.Unbounded || left.Retracting || right.Retracting {
		return nil
	}
	width := len(n.Left.Columns())
	parts := Conjuncts(n.Residual)
	for _, first := range parts {
		bounds := &IntervalBounds{Lower: -NoBound, Upper: NoBound}
		var ok bool
		if bounds.Columns, _, _, ok = DifferenceBounds(first, width); !ok {
			continue
		}
		var rest []Expr
		for _, c := range parts {
			if columns, lower, upper, ok := DifferenceBounds(c, width); ok && columns == bounds.Columns {
				bounds.Lower, bounds.Upper = max(bounds.Lower, lower), min(bounds.Upper, upper)
			} else {
				rest = append(rest, c)
			}
		}
		l, lok := left.WatermarkLag(bounds.Columns[0])
		r, rok := right.WatermarkLag(bounds.Columns[1])
		if lok && rok && bounds.Lower > -NoBound && bounds.Upper < NoBound {
			bounds.Lag = [2]int64{l, r}
			bounds.Residual = And(rest)
			return bounds
		}
	}
	return nil
}

// DifferenceBounds recognises a comparison that bounds a column of the left side minus a column of the right side.
// width is the number of left columns. A missing bound is returned as ±NoBound.
func DifferenceBounds(e Expr, width int) (columns [2]int, lower, upper int64, ok bool) {
	c, isCall := e.(*Call)
	if !isCall || len(c.Args) != 2 {
		return columns, 0, 0, false
	}
	x := c.Args[0]
	y := c.Args[1]
	offset := int64(0)
	if d, isCall := x.(*Call); isCall && d.Name == "-" && d.DataType.Kind == table.Interval && len(d.Args) == 2 { // x - y < INTERVAL …
		length, isConst := y.(*Const)
		if !isConst || length.DataType.Kind != table.Interval || length.Null() {
			return columns, 0, 0, false
		}
		x = d.Args[0]
		y = d.Args[1]
		offset = length.Value.Intervals[0].Order()
	}
	l, leftOffset, lok := ColumnOffset(x)
	r, rightOffset, rok := ColumnOffset(y)
	if !lok || !rok || (l < width) == (r < width) {
		return columns, 0, 0, false
	}
	offset += rightOffset - leftOffset
	lower, upper = -NoBound, NoBound
	switch c.Name { // compares l - r with offset
	case "=":
		lower, upper = offset, offset
	case "<":
		upper = offset - 1
	case "<=":
		upper = offset
	case ">":
		lower = offset + 1
	case ">=":
		lower = offset
	default:
		return columns, 0, 0, false
	}
	if l >= width {
		l, r, lower, upper = r, l, -upper, -lower
	}
	return [2]int{l, r - width}, lower, upper, true
}

// outputLag returns the watermark lag of one side's time column in the output of the join.
func (b *IntervalBounds) outputLag(side int) int64 {
	if side == 0 {
		return max(b.Lag[0], b.Lag[1]-b.Lower)
	}
	return max(b.Lag[1], b.Lag[0]+b.Upper)
}
