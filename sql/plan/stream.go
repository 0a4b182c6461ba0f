package plan

import (
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"slices"
	"strings"

	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// Stream says how the rows of a node come.
type Stream struct {
	// Endless says that there may always be more.
	Endless bool
	// Changes says that rows are taken back which have come before.
	Changes bool
	// done has the columns by which event time completes rows: see Done.
	done map[int]int64
}

// Done tells when no row comes any more that has some value in a column: when event time is as many microseconds behind the value. It is false where
// time says nothing of that. What has an end is complete then, which is all that those want who ask.
func (s Stream) Done(column int) (after int64, ok bool) {
	if !s.Endless {
		return 0, true
	}
	after, ok = s.done[column]
	return after, ok
}

// Closing is a part of a key by which event time tells that the key is complete.
type Closing struct {
	Key   int   // its place among the parts
	After int64 // microseconds behind the value
}

// Streams tells of the nodes of a plan how their rows come.
type Streams struct {
	of map[Node]Stream
	// Growing says of the steps that keep more and more for as long as the query runs what that is.
	Growing []string
	prints  map[Node]string   // the same for steps that do the same with the same
	names   map[string]string // by print, of steps that have kept something under another one
}

// StreamsOf looks at a plan, and refuses one with a step that would wait for an end which never comes.
func StreamsOf(n Node) (*Streams, error) {
	s := &Streams{of: map[Node]Stream{}, prints: map[Node]string{}, names: map[string]string{}}
	_, err := s.add(n)
	return s, err
}

// Of is that of a node of the plan.
func (s *Streams) Of(n Node) Stream { return s.of[n] }

// Cause is the step that is the first to take rows back on their way to n, for messages.
func (s *Streams) Cause(n Node) (what string, at parse.Place) {
	for _, in := range n.inputs() {
		if s.of[*in].Changes {
			return s.Cause(*in)
		}
	}
	return n.describe(), nodeAt(n)
}

func nodeAt(n Node) parse.Place {
	if p, ok := n.(interface{ At() parse.Place }); ok {
		return p.At()
	}
	return parse.Place{}
}

func (s *Streams) add(n Node) (Stream, error) {
	var in []Stream
	endless := false
	for _, p := range n.inputs() {
		one, err := s.add(*p)
		if err != nil {
			return one, err
		}
		in, endless = append(in, one), endless || one.Endless
	}
	out := Stream{Endless: endless}
	if scan, ok := n.(*Scan); ok {
		t, ok := scan.Table.(interface{ Changes() bool }) // Such a one is endless, too.
		out.Endless, out.Changes = lasts(scan), ok && t.Changes()
	} else if endless {
		var err error
		if out, err = s.through(n, in); err != nil {
			return out, err
		}
		out.Endless = true
	}
	s.of[n], s.prints[n] = out, s.print(n)
	return out, nil
}

func (s *Streams) print(n Node) string {
	if l, ok := n.(*Leaders); ok { // What is kept behind it is as good without it.
		return s.prints[l.Input]
	}
	h := sha256.New()
	h.Write([]byte(n.describe()))
	if scan, ok := n.(*Scan); ok {
		for _, c := range scan.Columns() {
			h.Write([]byte("\x00" + c.Type.String()))
		}
	}
	if v, ok := n.(*Values); ok {
		for _, row := range v.Rows {
			h.Write([]byte("\x00" + exprs(row)))
		}
	}
	for _, in := range n.inputs() {
		h.Write([]byte("\x00" + s.prints[*in]))
	}
	return hex.EncodeToString(h.Sum(nil)[:8])
}

// Name is by what a step keeps what it keeps. Steps that are alike have one.
func (s *Streams) Name(n Node) string {
	p := s.prints[n]
	if name := s.names[p]; name != "" {
		return name
	}
	return p
}

// through is the stream behind a node, of whose inputs one at least has no end.
func (s *Streams) through(n Node, in []Stream) (out Stream, err error) {
	out = in[0]
	switch n := n.(type) {
	case *Watermark:
		out.done = maps.Clone(out.done)
		if out.done == nil {
			out.done = map[int]int64{}
		}
		out.done[n.Column] = 0
		return out, nil
	case *Filter, *Leaders:
		return out, nil
	case *Project:
		done := map[int]int64{}
		for i, item := range n.Items {
			if c, by, ok := shift(item.Expr); ok {
				if after, ok := out.Done(c); ok {
					done[i] = after - by
				}
			}
		}
		out.done = done
		return out, nil
	case *Windows:
		out.done = maps.Clone(out.done)
		if after, ok := in[0].Done(n.Column); ok {
			width := len(n.Input.Columns())
			out.done[width], out.done[width+1], out.done[width+2] = after+n.Size-1, after-1, after+999
		}
		return out, nil
	case *Sessions:
		width := len(n.Input.Columns())
		out.done = map[int]int64{}
		if after, ok := in[0].Done(n.Column); ok && !in[0].Changes {
			out.done[width+1], out.done[width+2] = after-1, after+999
			return out, nil
		}
		return out, parse.Errorf(n.Place, "session", "goes by the event time of rows that are not taken back").Instead("write WATERMARK FOR a column of the table, and sessions over its rows")
	case *Union:
		return union2(in, len(n.Columns())), nil
	case *Group:
		return s.group(n, in[0]), nil
	case *Rank:
		out.done = map[int]int64{}
		for _, c := range s.Partitions(n.Input, n.Partition) {
			out.done[n.Partition[c.Key]] = c.After
		}
		if out.Changes = len(out.done) == 0; out.Changes {
			if n.Most == 0 || in[0].Changes {
				s.grows(n, "all rows")
			} else if len(n.Partition) > 0 {
				s.grows(n, "the first rows of each partition")
			}
		}
		return out, nil
	case *Join:
		return s.join(n, in)
	case *Temporal:
		return temporal(n, in)
	case *Each:
		return out, nil
	case *Sets:
		out.done = maps.Clone(out.done)
		for k, item := range n.Keys {
			everywhere := !slices.ContainsFunc(n.Of, func(set []int) bool { return !slices.Contains(set, k) })
			if c, by, ok := shift(item.Expr); ok && everywhere {
				if after, ok := in[0].Done(c); ok {
					out.done[len(n.Input.Columns())+k] = after - by
				}
			}
		}
		return out, nil
	case *Over:
		all := s.Partitions(n.Input, n.Partition)
		if len(all) == 0 {
			return out, parse.Errorf(n.Place, "over", "looks at rows that are still to come, as the input has no end").Instead("write PARTITION BY window_end, …, over the rows of a window")
		}
		out.Changes, out.done = false, map[int]int64{}
		for _, c := range all {
			out.done[n.Partition[c.Key]] = c.After
		}
		return out, nil
	case *Sort:
		if len(n.Keys) == 0 {
			return out, nil // some rows, as they come
		}
		return out, parse.Errorf(n.Place, "", "the rows of a stream without end cannot be sorted, as there may always be another one before").
			Instead("write LIMIT behind ORDER BY, for the first ones so far, or leave ORDER BY out")
	}
	return out, parse.Errorf(nodeAt(n), "", "%s needs the end of its input, and the input has none", n.describe()).Instead("read files, or write this part without it")
}

func (s *Streams) grows(n Node, what string) {
	s.Growing = append(s.Growing, n.describe()+" keeps "+what+" for as long as it runs")
}

// union2 is the stream of several together.
func union2(in []Stream, columns int) (out Stream) {
	out.done = map[int]int64{}
	for i := range columns {
		most, all := int64(0), true
		for j, one := range in {
			after, ok := one.Done(i)
			if all = all && ok; j == 0 || after > most {
				most = after
			}
		}
		if all {
			out.done[i] = most
		}
	}
	for _, one := range in {
		out.Changes = out.Changes || one.Changes
	}
	return out
}

// Closings are the keys of a group by which it is complete; none: it never is.
func (s *Streams) Closings(n *Group) (all []Closing) {
	in := s.of[n.Input]
	if !in.Endless {
		return nil
	}
	for i, k := range n.Keys {
		if c, by, ok := shift(k.Expr); ok {
			if after, ok := in.Done(c); ok {
				all = append(all, Closing{i, after - by})
			}
		}
	}
	return all
}

func (s *Streams) group(n *Group, in Stream) (out Stream) {
	out.done = map[int]int64{}
	for _, c := range s.Closings(n) {
		out.done[c.Key] = c.After
	}
	if len(out.done) > 0 {
		return out
	}
	out.Changes = in.Changes || len(n.Aggregates) > 0
	if len(n.Keys) > 0 {
		s.grows(n, "each group")
	}
	return out
}

// Partitions are the columns of a partition of a node's rows by which it is complete.
func (s *Streams) Partitions(of Node, partition []int) (all []Closing) {
	in := s.of[of]
	for i, c := range partition {
		if after, ok := in.Done(c); ok && in.Endless {
			all = append(all, Closing{i, after})
		}
	}
	return all
}

// Meeting says how the two sides of an endless join meet.
type Meeting struct {
	// Awaited is the side with an end that the other one's rows wait for, -1: none is. These need not be kept then.
	Awaited int
	// Now says that they don't wait, and that it has no end.
	Now bool
	// Closings are the keys by which the rows of both sides are complete.
	Closings []Closing
	// Near, where it is set, says when a row of either side has no partner to come.
	Near *Near
}

// Meeting is that of a join.
func (s *Streams) Meeting(n *Join) (m Meeting) {
	left, right := s.of[n.Left], s.of[n.Right]
	m.Awaited = -1
	switch {
	case n.Now:
		m.Awaited, m.Now = 1, true
	case !right.Endless && (n.Kind == Inner || n.Kind == Left || n.Kind == Semi || n.Kind == Anti):
		m.Awaited = 1
	case !left.Endless && (n.Kind == Inner || n.Kind == Right):
		m.Awaited = 0
	case left.Endless && right.Endless:
		if m.Near = nearOf(n, left, right); m.Near != nil {
			return m
		}
		for i := range n.LeftKeys {
			l, lby, lok := shift(n.LeftKeys[i])
			r, rby, rok := shift(n.RightKeys[i])
			if !lok || !rok {
				continue
			}
			lafter, lok := left.Done(l)
			rafter, rok := right.Done(r)
			if lok && rok {
				m.Closings = append(m.Closings, Closing{i, max(lafter-lby, rafter-rby)})
			}
		}
	}
	return m
}

func (s *Streams) join(n *Join, in []Stream) (out Stream, err error) {
	m, width := s.Meeting(n), len(n.Left.Columns())
	if m.Near != nil {
		out.done = m.Near.done(width, n.Kind != Semi && n.Kind != Anti)
		return out, nil
	}
	if n.If != nil && m.Awaited < 0 {
		return out, parse.Errorf(n.Place, "join", "has a condition besides its equalities, for which one of its inputs must have an end, or the condition bound event time").
			Instead("write it behind WHERE, or add one such as a.at BETWEEN b.at - INTERVAL '5' MINUTE AND b.at, with the columns of WATERMARK FOR")
	}
	if m.Now {
		if in[0].Changes {
			return out, parse.Errorf(n.Place, "join", "looks rows up as they come, and these may be taken back when they have other partners").Instead("join without FOR SYSTEM_TIME AS OF")
		}
		if s.grows(n, "the rows of its table"); len(in[1].done) > 0 { // Without event time there, there is none behind it.
			out.done = in[0].done
		}
		return out, nil
	}
	out.done = map[int]int64{}
	out.Changes = in[0].Changes || in[1].Changes
	if m.Awaited >= 0 { // event time waits, too
		live := 1 - m.Awaited
		for c, after := range in[live].done {
			out.done[c+live*width] = after
		}
		return out, nil
	}
	for _, c := range m.Closings {
		l, lby, _ := shift(n.LeftKeys[c.Key])
		r, rby, _ := shift(n.RightKeys[c.Key])
		out.done[l] = c.After + lby
		if n.Kind != Semi && n.Kind != Anti {
			out.done[width+r] = c.After + rby
		}
	}
	if len(m.Closings) == 0 {
		out.Changes = out.Changes || n.Kind != Inner && n.Kind != Semi
		s.grows(n, "the rows of both sides")
	}
	return out, nil
}

// Lasting makes a query over a stream without end one that can be answered: its first rows in an order are those so far, and are taken back when
// others come before them. Joins of streams forget what event time allows: see [Near] and [Leaders]. Without another time that is the clock on the wall, where the query asks for it. Other plans stay as they are.
func Lasting(n Node) Node {
	n = nearby(clocked(n))
	led(n, nil)
	s, ok := n.(*Sort)
	if !ok || len(s.Keys) == 0 || s.Limit < 0 || !lasts(s.Input) {
		return n
	}
	r := &Rank{Place: s.Place, Input: s.Input, Name: "row_number", Keys: s.Keys, Most: s.Limit + s.Offset, Unnumbered: s.Offset == 0}
	number := len(r.Columns()) - 1
	var out Node = r
	if s.Offset > 0 {
		at := &Column{Index: number, Name: r.Name, Of: table.Int64.Of()}
		out = &Filter{r, &Call{Name: ">", Args: []Expr{at, &Const{Value: table.Vector{Integers: []int64{s.Offset}}, Of: table.Int64.Of()}}, Of: table.Bool.Of()}}
	}
	return &Project{Input: out, Items: itself(r.Columns())[:s.Visible]}
}

// Sum adds up what size says of the tables that a plan reads.
func Sum(n Node, size func(Table) int64) (sum int64) {
	walk(n, func(n Node) {
		if scan, ok := n.(*Scan); ok {
			sum += size(scan.Table)
		}
	})
	return sum
}

// Explain shows the plan, and what grows.
func (s *Streams) Explain(n Node) string {
	lines := slices.Clone(s.Growing)
	for i := range lines {
		lines[i] = "note: " + lines[i] + "\n"
	}
	return Explain(n) + strings.Join(lines, "")
}
