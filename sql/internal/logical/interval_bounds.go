package logical

import "github.com/weirflow/weir/table"

// IntervalBounds says how far the event times of partners may be from each other, in a join of two streams. So time tells when no partner of a row can come any more.
type IntervalBounds struct {
	Columns [2]int // with the times: one of each side
	// Lag is how many microseconds event time is behind a time when no more rows come that have it, for each side.
	Lag [2]int64
	// Lower and Most are how many microseconds the left time is behind the right one, both included.
	Lower, Upper int64
	// Residual is what partners must meet besides, over the columns of both sides; nil: nothing.
	Residual Expr
}

// Farthest is more than there is between two times.
const Farthest = 1 << 62

// intervalBoundsOf finds how near partners are in the condition of a join; nil: it does not say so, or event time says nothing of these columns.
func intervalBoundsOf(n *Join, left, right Properties) *IntervalBounds {
	if n.Residual == nil || !left.Unbounded || !right.Unbounded || left.Retracting || right.Retracting {
		return nil
	}
	width, parts := len(n.Left.Columns()), Conjuncts(n.Residual)
	for _, first := range parts {
		near := &IntervalBounds{Lower: -Farthest, Upper: Farthest}
		var ok bool
		if near.Columns, _, _, ok = Apart(first, width); !ok {
			continue
		}
		var rest []Expr
		for _, c := range parts {
			if columns, least, most, ok := Apart(c, width); ok && columns == near.Columns {
				near.Lower, near.Upper = max(near.Lower, least), min(near.Upper, most)
			} else {
				rest = append(rest, c)
			}
		}
		l, lok := left.WatermarkLag(near.Columns[0])
		r, rok := right.WatermarkLag(near.Columns[1])
		if lok && rok && near.Lower > -Farthest && near.Upper < Farthest {
			near.Lag, near.Residual = [2]int64{l, r}, And(rest)
			return near
		}
	}
	return nil
}

// Apart reads a condition that bounds how far a column of the left side is behind one of the right side.
func Apart(e Expr, width int) (columns [2]int, least, most int64, ok bool) {
	c, isCall := e.(*Call)
	if !isCall || len(c.Args) != 2 {
		return columns, 0, 0, false
	}
	x, y, by := c.Args[0], c.Args[1], int64(0)
	if d, isCall := x.(*Call); isCall && d.Name == "-" && d.DataType.Kind == table.Interval && len(d.Args) == 2 { // x - y < INTERVAL …
		length, isConst := y.(*Const)
		if !isConst || length.DataType.Kind != table.Interval || length.Null() {
			return columns, 0, 0, false
		}
		x, y, by = d.Args[0], d.Args[1], length.Value.Intervals[0].Order()
	}
	l, lby, lok := ColumnOffset(x)
	r, rby, rok := ColumnOffset(y)
	if !lok || !rok || (l < width) == (r < width) {
		return columns, 0, 0, false
	}
	by += rby - lby
	least, most = -Farthest, Farthest
	switch c.Name { // l - r, and by
	case "=":
		least, most = by, by
	case "<":
		most = by - 1
	case "<=":
		most = by
	case ">":
		least = by + 1
	case ">=":
		least = by
	default:
		return columns, 0, 0, false
	}
	if l >= width {
		l, r, least, most = r, l, -most, -least
	}
	return [2]int{l, r - width}, least, most, true
}

// done are the columns behind the join by which event time completes rows.
func (n *IntervalBounds) done(width int, both bool) map[int]int64 {
	done := map[int]int64{n.Columns[0]: max(n.Lag[0], n.Lag[1]-n.Lower)}
	if both {
		done[width+n.Columns[1]] = max(n.Lag[1], n.Lag[0]+n.Upper)
	}
	return done
}
