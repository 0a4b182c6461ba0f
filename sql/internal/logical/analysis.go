package logical

import (
	"maps"
	"slices"

	"github.com/weirflow/weir/sql/internal/parse"
)

// Properties says how the rows of a node come.
type Properties struct {
	// Unbounded says that there may always be more.
	Unbounded bool
	// Retracting says that rows are taken back which have come before.
	Retracting bool
	// watermarks has the columns by which event time completes rows: see Done.
	watermarks map[int]int64
}

// WatermarkLag tells when no row comes any more that has some value in a column: when event time is as many microseconds behind the value. It is false where
// time says nothing of that. What has an end is complete then, which is all that those want who ask.
func (s Properties) WatermarkLag(column int) (after int64, ok bool) {
	if !s.Unbounded {
		return 0, true
	}
	after, ok = s.watermarks[column]
	return after, ok
}

// WatermarkKey is a part of a key by which event time tells that the key is complete.
type WatermarkKey struct {
	Key int   // its place among the parts
	Lag int64 // microseconds behind the value
}

// Analysis tells of the nodes of a plan how their rows come.
type Analysis struct {
	of map[Node]Properties
}

// Analyze looks at a plan, and refuses one with a step that would wait for an end which never comes.
func Analyze(n Node) (*Analysis, error) {
	s := &Analysis{of: map[Node]Properties{}}
	_, err := s.add(n)
	return s, err
}

// Of is that of a node of the plan.
func (s *Analysis) Of(n Node) Properties { return s.of[n] }

func nodeAt(n Node) parse.Place {
	if p, ok := n.(interface{ At() parse.Place }); ok {
		return p.At()
	}
	return parse.Place{}
}

func (s *Analysis) add(n Node) (Properties, error) {
	var in []Properties
	endless := false
	for _, p := range n.Children() {
		one, err := s.add(*p)
		if err != nil {
			return one, err
		}
		in, endless = append(in, one), endless || one.Unbounded
	}
	out := Properties{Unbounded: endless}
	if scan, ok := n.(*Scan); ok {
		p := scan.Properties()
		out.Unbounded, out.Retracting = p.Unbounded, p.Retracting
	} else if endless {
		var err error
		if out, err = s.through(n, in); err != nil {
			return out, err
		}
		out.Unbounded = true
	}
	s.of[n] = out
	return out, nil
}

// through is the stream behind a node, of whose inputs one at least has no end.
func (s *Analysis) through(n Node, in []Properties) (out Properties, err error) {
	out = in[0]
	switch n := n.(type) {
	case *Watermark:
		out.watermarks = maps.Clone(out.watermarks)
		if out.watermarks == nil {
			out.watermarks = map[int]int64{}
		}
		out.watermarks[n.Column] = 0
		return out, nil
	case *Filter, *ExtremumFilter:
		return out, nil
	case *Project:
		done := map[int]int64{}
		for i, item := range n.Items {
			if c, by, ok := ColumnOffset(item.Expr); ok {
				if after, ok := out.WatermarkLag(c); ok {
					done[i] = after - by
				}
			}
		}
		out.watermarks = done
		return out, nil
	case *TimeWindow:
		out.watermarks = maps.Clone(out.watermarks)
		if after, ok := in[0].WatermarkLag(n.Column); ok {
			width := len(n.Input.Columns())
			out.watermarks[width], out.watermarks[width+1], out.watermarks[width+2] = after+n.Size-1, after-1, after+999
		}
		return out, nil
	case *SessionWindow:
		width := len(n.Input.Columns())
		out.watermarks = map[int]int64{}
		if after, ok := in[0].WatermarkLag(n.Column); ok && !in[0].Retracting {
			out.watermarks[width+1], out.watermarks[width+2] = after-1, after+999
			return out, nil
		}
		return out, parse.Errorf(n.Place, "session", "goes by the event time of rows that are not taken back").Instead("write WATERMARK FOR a column of the table, and sessions over its rows")
	case *Union:
		return unionProperties(in, len(n.Columns())), nil
	case *Aggregate:
		return s.group(n, in[0]), nil
	case *Rank:
		out.watermarks = map[int]int64{}
		for _, c := range s.WatermarkPartitions(n.Input, n.Partition) {
			out.watermarks[n.Partition[c.Key]] = c.Lag
		}
		out.Retracting = len(out.watermarks) == 0
		return out, nil
	case *Join:
		return s.join(n, in)
	case *TemporalJoin:
		return temporal(n, in)
	case *ProjectSet:
		return out, nil
	case *Expand:
		out.watermarks = maps.Clone(out.watermarks)
		for k, item := range n.Keys {
			everywhere := !slices.ContainsFunc(n.Sets, func(set []int) bool { return !slices.Contains(set, k) })
			if c, by, ok := ColumnOffset(item.Expr); ok && everywhere {
				if after, ok := in[0].WatermarkLag(c); ok {
					out.watermarks[len(n.Input.Columns())+k] = after - by
				}
			}
		}
		return out, nil
	case *Over:
		all := s.WatermarkPartitions(n.Input, n.Partition)
		if len(all) == 0 {
			return out, parse.Errorf(n.Place, "over", "looks at rows that are still to come, as the input has no end").Instead("write PARTITION BY window_end, …, over the rows of a window")
		}
		out.Retracting, out.watermarks = false, map[int]int64{}
		for _, c := range all {
			out.watermarks[n.Partition[c.Key]] = c.Lag
		}
		return out, nil
	case *Sort:
		if len(n.Keys) == 0 {
			return out, nil // some rows, as they come
		}
		return out, parse.Errorf(n.Place, "", "the rows of a stream without end cannot be sorted, as there may always be another one before").
			Instead("write LIMIT behind ORDER BY, for the first ones so far, or leave ORDER BY out")
	}
	return out, parse.Errorf(nodeAt(n), "", "%s needs the end of its input, and the input has none", n.Describe()).Instead("read files, or write this part without it")
}

// unionProperties is the stream of several together.
func unionProperties(in []Properties, columns int) (out Properties) {
	out.watermarks = map[int]int64{}
	for i := range columns {
		most, all := int64(0), true
		for j, one := range in {
			after, ok := one.WatermarkLag(i)
			if all = all && ok; j == 0 || after > most {
				most = after
			}
		}
		if all {
			out.watermarks[i] = most
		}
	}
	for _, one := range in {
		out.Retracting = out.Retracting || one.Retracting
	}
	return out
}

// WatermarkKeys are the keys of a group by which it is complete; none: it never is.
func (s *Analysis) WatermarkKeys(n *Aggregate) (all []WatermarkKey) {
	in := s.of[n.Input]
	if !in.Unbounded {
		return nil
	}
	for i, k := range n.Keys {
		if c, by, ok := ColumnOffset(k.Expr); ok {
			if after, ok := in.WatermarkLag(c); ok {
				all = append(all, WatermarkKey{i, after - by})
			}
		}
	}
	return all
}

func (s *Analysis) group(n *Aggregate, in Properties) (out Properties) {
	out.watermarks = map[int]int64{}
	for _, c := range s.WatermarkKeys(n) {
		out.watermarks[c.Key] = c.Lag
	}
	if len(out.watermarks) > 0 {
		return out
	}
	out.Retracting = in.Retracting || len(n.Aggregates) > 0
	return out
}

// WatermarkPartitions are the columns of a partition of a node's rows by which it is complete.
func (s *Analysis) WatermarkPartitions(of Node, partition []int) (all []WatermarkKey) {
	in := s.of[of]
	for i, c := range partition {
		if after, ok := in.WatermarkLag(c); ok && in.Unbounded {
			all = append(all, WatermarkKey{i, after})
		}
	}
	return all
}

// JoinStrategy says how the two sides of an endless join meet.
type JoinStrategy struct {
	// BuildSide is the side with an end that the other one's rows wait for, -1: none is. These need not be kept then.
	BuildSide int
	// Lookup says that they don't wait, and that it has no end.
	Lookup bool
	// WatermarkKeys are the keys by which the rows of both sides are complete.
	WatermarkKeys []WatermarkKey
	// Near, where it is set, says when a row of either side has no partner to come.
	Interval *IntervalBounds
}

// JoinStrategy is that of a join.
func (s *Analysis) JoinStrategy(n *Join) (m JoinStrategy) {
	left, right := s.of[n.Left], s.of[n.Right]
	m.BuildSide = -1
	switch {
	case n.Lookup:
		m.BuildSide, m.Lookup = 1, true
	case !right.Unbounded && (n.Kind == Inner || n.Kind == Left || n.Kind == Semi || n.Kind == Anti):
		m.BuildSide = 1
	case !left.Unbounded && (n.Kind == Inner || n.Kind == Right):
		m.BuildSide = 0
	case left.Unbounded && right.Unbounded:
		if m.Interval = intervalBoundsOf(n, left, right); m.Interval != nil {
			return m
		}
		for i := range n.LeftKeys {
			l, lby, lok := ColumnOffset(n.LeftKeys[i])
			r, rby, rok := ColumnOffset(n.RightKeys[i])
			if !lok || !rok {
				continue
			}
			lafter, lok := left.WatermarkLag(l)
			rafter, rok := right.WatermarkLag(r)
			if lok && rok {
				m.WatermarkKeys = append(m.WatermarkKeys, WatermarkKey{i, max(lafter-lby, rafter-rby)})
			}
		}
	}
	return m
}

func (s *Analysis) join(n *Join, in []Properties) (out Properties, err error) {
	m, width := s.JoinStrategy(n), len(n.Left.Columns())
	if m.Interval != nil {
		out.watermarks = m.Interval.done(width, n.Kind != Semi && n.Kind != Anti)
		return out, nil
	}
	if n.Residual != nil && m.BuildSide < 0 {
		return out, parse.Errorf(n.Place, "join", "has a condition besides its equalities, for which one of its inputs must have an end, or the condition bound event time").
			Instead("write it behind WHERE, or add one such as a.at BETWEEN b.at - INTERVAL '5' MINUTE AND b.at, with the columns of WATERMARK FOR")
	}
	if m.Lookup {
		if in[0].Retracting {
			return out, parse.Errorf(n.Place, "join", "looks rows up as they come, and these may be taken back when they have other partners").Instead("join without FOR SYSTEM_TIME AS OF")
		}
		if len(in[1].watermarks) > 0 { // Without event time there, there is none behind it.
			out.watermarks = in[0].watermarks
		}
		return out, nil
	}
	out.watermarks = map[int]int64{}
	out.Retracting = in[0].Retracting || in[1].Retracting
	if m.BuildSide >= 0 { // event time waits, too
		live := 1 - m.BuildSide
		for c, after := range in[live].watermarks {
			out.watermarks[c+live*width] = after
		}
		return out, nil
	}
	for _, c := range m.WatermarkKeys {
		l, lby, _ := ColumnOffset(n.LeftKeys[c.Key])
		r, rby, _ := ColumnOffset(n.RightKeys[c.Key])
		out.watermarks[l] = c.Lag + lby
		if n.Kind != Semi && n.Kind != Anti {
			out.watermarks[width+r] = c.Lag + rby
		}
	}
	if len(m.WatermarkKeys) == 0 {
		out.Retracting = out.Retracting || n.Kind != Inner && n.Kind != Semi
	}
	return out, nil
}
