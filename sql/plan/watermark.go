package plan

import (
	"fmt"
	"time"

	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// Watermark says by which column the event time of an endless table advances, and how late a row may be.
type Watermark struct {
	parse.Place
	Input  Node
	Column int
	// Delay is how many microseconds a row may be behind the newest one before it.
	Delay int64
}

// Timed is a catalog whose views may have an event time.
type Timed interface {
	// Watermark is that of a view, nil where it has none.
	Watermark(v *parse.CreateView) *parse.Watermark
}

// Columns are those of the input.
func (n *Watermark) Columns() []table.Column { return n.Input.Columns() }
func (n *Watermark) inputs() []*Node         { return []*Node{&n.Input} }

func (n *Watermark) describe() string {
	return fmt.Sprintf("event time %s#%d: up to %s late", n.Input.Columns()[n.Column].Name, n.Column, time.Duration(n.Delay)*time.Microsecond)
}

func (n *Watermark) push(conditions []Expr) Node {
	w := *n
	w.Input = push(n.Input, conditions)
	return &w
}

// prune leaves it out where nobody goes by the time.
func (n *Watermark) prune(wanted []int) (Node, map[int]int) {
	in, places := prune(n.Input, wanted)
	at, used := places[n.Column]
	if !used {
		return in, places
	}
	w := *n
	w.Input, w.Column = in, at
	return &w, places
}

// clockDelay is how far the clock on the wall may go back, or be behind that of another host.
const clockDelay = 1_000_000

// clocked has event time go by PROCTIME() where that is computed of a stream without another one: windows of it end when they are over.
func clocked(n Node) Node {
	if _, ok := n.(*Watermark); ok || !lasts(n) {
		return n
	}
	timed := false
	walk(n, func(n Node) {
		_, ok := n.(*Watermark)
		timed = timed || ok
	})
	if p, ok := n.(*Project); ok && !timed {
		for i, item := range p.Items {
			w := &Watermark{Place: placeOf(item.Expr), Input: p, Column: i, Delay: clockDelay}
			if IsClock(item.Expr) {
				if scan, _ := w.Source(); scan != nil {
					return w
				}
			}
		}
	}
	for _, in := range n.inputs() {
		*in = clocked(*in)
	}
	return n
}

// IsClock reports whether an expression is the time at which a row is read.
func IsClock(e Expr) bool {
	c, ok := e.(*Call)
	return ok && c.Name == "proctime"
}

// Source is the scan whose rows have the time, and the time as an expression over its columns; nil where there is no such one.
func (n *Watermark) Source() (*Scan, Expr) {
	c := n.Input.Columns()[n.Column]
	var e Expr = &Column{Index: n.Column, Name: c.Name, Of: c.Type, Optional: c.Optional}
	for in := n.Input; ; {
		switch of := in.(type) {
		case *Scan:
			return of, e
		case *Filter:
			in = of.Input
		case *Project:
			in, e = of.Input, within(e, of.Items)
		default:
			return nil, nil
		}
	}
}

// timed puts a view's watermark over its rows, if there are always more.
func (p *planner) timed(n Node, v *parse.CreateView) (Node, error) {
	c, ok := p.catalog.(Timed)
	if !ok || !lasts(n) {
		return n, nil
	}
	w := c.Watermark(v)
	if w == nil {
		return n, nil
	}
	s := scopeOf("", n.Columns())
	s.refusing = "WATERMARK"
	column, err := s.column(&parse.Name{Place: w.Place, Parts: []string{w.Column}})
	if err != nil {
		return nil, err
	}
	if column.Of.Kind != table.Timestamp && column.Of.Kind != table.Instant {
		return nil, parse.Errorf(w.Place, w.Column, "is a %s, and event time is a timestamp", column.Of).Instead("cast it in a column of its own: at AS …")
	}
	e, err := s.bind(w.As)
	if err != nil {
		return nil, err
	}
	node := &Watermark{Place: w.Place, Input: n, Column: column.Index}
	by, delay, ok := shift(e)
	if !ok || by != column.Index || delay > 0 {
		return nil, parse.Errorf(w.As.At(), parse.Print(w.As), "says nothing of how late rows may be").Instead("write %s - INTERVAL '5' SECOND", w.Column)
	}
	node.Delay = -delay
	if scan, _ := node.Source(); scan == nil {
		return nil, parse.Errorf(w.Place, w.Column, "is computed of several tables, which have no common event time")
	}
	return node, nil
}

// shift reads an expression that is a column, or one with an interval of one length added or taken off: how many microseconds that adds.
func shift(e Expr) (column int, by int64, ok bool) {
	switch e := e.(type) {
	case *Column:
		return e.Index, 0, true
	case *Call:
		if len(e.Args) != 2 || e.Name != "+" && e.Name != "-" {
			return 0, 0, false
		}
		c, isConst := e.Args[1].(*Const)
		if !isConst || c.Of.Kind != table.Interval || c.Null() || c.Value.Intervals[0].Months != 0 {
			return 0, 0, false
		}
		column, by, ok = shift(e.Args[0])
		if e.Name == "-" {
			return column, by - c.Value.Intervals[0].Order(), ok
		}
		return column, by + c.Value.Intervals[0].Order(), ok
	}
	return 0, 0, false
}

// lasts reports whether a node reads a table that has no end.
func lasts(n Node) bool {
	if s, ok := n.(*Scan); ok {
		t, ok := s.Table.(interface{ Endless() bool })
		return ok && t.Endless()
	}
	for _, in := range n.inputs() {
		if lasts(*in) {
			return true
		}
	}
	return false
}
