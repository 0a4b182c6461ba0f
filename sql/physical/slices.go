package physical

import (
	"slices"

	"github.com/weirflow/weir/sql/logical"
)

// WindowBound identifies a column that a WindowAssign appends.
type WindowBound uint8

// The bounds, in the order of their columns.
const (
	NoBound WindowBound = iota // the value is the same in all windows of a row
	WindowStart
	WindowEnd
	WindowTime
	computedFromBound
)

// Slicing describes a WindowAggregate that can aggregate each row once, in its slice of time, instead of once for each
// of its windows. A slice is the time between two adjacent starts or ends of windows.
type Slicing struct {
	Window *logical.TimeWindow
	// Keys has the bound that each grouping key is.
	Keys []WindowBound
	// path has the WindowAssign, followed by the filters and projections between it and the aggregation.
	path []*Operator
}

// Slicing returns nil unless the operator aggregates overlapping windows, and only its keys depend on the window.
func (o *Operator) Slicing() *Slicing {
	if o.Kind != WindowAggregate {
		return nil
	}
	s := &Slicing{}
	from := o.Inputs[0].From
	for ; from.Kind == Filter || from.Kind == Project; from = from.Inputs[0].From {
		s.path = append(s.path, from)
	}
	s.path = append(s.path, from)
	slices.Reverse(s.path)
	s.Window, _ = from.Node.(*logical.TimeWindow)
	if s.Window == nil || s.Window.Step >= s.Window.Size {
		return nil
	}
	columns, ok := s.inputBounds()
	if !ok {
		return nil
	}
	n := o.Node.(*logical.Aggregate)
	for _, call := range n.Aggregates {
		if boundOf(call.Arg, columns) != NoBound || boundOf(call.Filter, columns) != NoBound {
			return nil
		}
	}
	for _, key := range n.Keys {
		s.Keys = append(s.Keys, boundOf(key.Expr, columns))
	}
	if slices.Contains(s.Keys, computedFromBound) || !s.closesByWindow(o.WatermarkKeys) {
		return nil
	}
	return s
}

// inputBounds returns the bound in each input column of the aggregation. ok is false if a filter depends on one.
func (s *Slicing) inputBounds() (columns []WindowBound, ok bool) {
	columns = append(make([]WindowBound, len(s.Window.Input.Columns())), WindowStart, WindowEnd, WindowTime)
	for _, o := range s.path {
		switch n := o.Node.(type) {
		case *logical.Filter:
			if boundOf(n.Predicate, columns) != NoBound {
				return nil, false
			}
		case *logical.Project:
			projected := make([]WindowBound, len(n.Items))
			for i, item := range n.Items {
				projected[i] = boundOf(item.Expr, columns)
			}
			columns = projected
		}
	}
	return columns, true
}

// closesByWindow reports whether each group is one window, and closes with it. Cumulating windows share their start.
func (s *Slicing) closesByWindow(keys []logical.WatermarkKey) (identified bool) {
	for _, k := range keys {
		if s.Keys[k.Key] == NoBound {
			return false
		}
		identified = identified || s.Window.Kind == logical.Hop || s.Keys[k.Key] != WindowStart
	}
	return identified
}

// boundOf returns how an expression, which may be nil, depends on the window.
func boundOf(e logical.Expr, columns []WindowBound) (bound WindowBound) {
	switch e := e.(type) {
	case nil:
		return NoBound
	case *logical.Column:
		return columns[e.Index]
	}
	logical.Visit(e, func(e logical.Expr) {
		if c, ok := e.(*logical.Column); ok && columns[c.Index] != NoBound {
			bound = computedFromBound
		}
	})
	return bound
}

// WithoutBounds returns those elements of a list, which has one for each grouping key, that are not window bounds.
func WithoutBounds[T any](s *Slicing, keys []T) (others []T) {
	for i, key := range keys {
		if s.Keys[i] == NoBound {
			others = append(others, key)
		}
	}
	return others
}

// followsArrival reports whether the result of an aggregate shows the order in which its rows have arrived. Slices do
// not preserve that order.
func followsArrival(call *logical.AggregateCall) bool {
	switch call.Name {
	case "array_agg", "string_agg", "jsonb_agg", "jsonb_object_agg", "first_value", "last_value":
		return len(call.OrderBy) == 0 && !call.Distinct
	}
	return false
}

// chooseSlices makes the aggregations use slices where they can.
func (p *Plan) chooseSlices() {
	for _, o := range p.Operators {
		o.Sliced = o.Slicing() != nil && !slices.ContainsFunc(o.Node.(*logical.Aggregate).Aggregates, followsArrival)
	}
	p.AssignSlices()
}

// AssignSlices makes exactly those WindowAssign operators emit slices whose rows a sliced aggregation reads. If other
// operators read the same rows, the aggregation gets its own copy of the stateless operators.
func (p *Plan) AssignSlices() {
	consumers := p.countConsumers()
	var all []*Operator
	for _, o := range p.Operators {
		o.Sliced = o.Sliced && o.Kind != WindowAssign
		if s := o.Slicing(); s != nil && o.Sliced {
			if s.isShared(consumers) {
				s.copyPath(o, consumers)
				all = append(all, s.path...)
			}
			s.path[0].Sliced = true
		}
		all = append(all, o)
	}
	p.Operators = slices.DeleteFunc(all, func(o *Operator) bool {
		n, hadConsumers := consumers[o]
		return hadConsumers && n == 0
	})
}

func (p *Plan) countConsumers() map[*Operator]int {
	consumers := map[*Operator]int{}
	for _, o := range p.Operators {
		for _, in := range o.Inputs {
			consumers[in.From]++
		}
	}
	return consumers
}

func (s *Slicing) isShared(consumers map[*Operator]int) bool {
	return slices.ContainsFunc(s.path, func(o *Operator) bool { return consumers[o] > 1 })
}

// copyPath replaces the path to an aggregation by a copy, and updates the numbers of consumers.
func (s *Slicing) copyPath(aggregation *Operator, consumers map[*Operator]int) {
	for _, o := range slices.Backward(s.path) {
		consumers[o]--
		if consumers[o] > 0 {
			break
		}
	}
	from := s.path[0].Inputs[0].From
	consumers[from]++
	for i, o := range s.path {
		c := *o
		c.Inputs = []Input{{from, o.Inputs[0].Exchange}}
		from = &c
		s.path[i] = from
	}
	aggregation.Inputs[0].From = from
}

// hasValidSlices reports whether the sliced aggregations receive slices, and no other operator does.
func (p *Plan) hasValidSlices() bool {
	consumers := p.countConsumers()
	unread := 0
	for _, o := range p.Operators {
		if !o.Sliced {
			continue
		}
		if o.Kind == WindowAssign {
			unread++
			continue
		}
		if s := o.Slicing(); s == nil || !s.path[0].Sliced || s.isShared(consumers) {
			return false
		}
		unread--
	}
	return unread == 0
}
