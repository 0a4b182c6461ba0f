package bind

import (
	"slices"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// maxWindows is the greatest number of windows that a row may belong to.
const maxWindows = 10_000

// windows binds TUMBLE(TABLE t, DESCRIPTOR(time), size), HOP(…, step, size) and CUMULATE(…, step, size).
func (p *binder) windows(f *parse.Function) (logical.Node, *scope, error) {
	kind := slices.Index(logical.WindowNames[:], f.Name)
	if kind < 0 && f.Name != "session" {
		return nil, nil, parse.Errorf(f.Place, f.Name, "is not a supported table function").Instead("use TUMBLE, HOP, CUMULATE or SESSION").
			WithState(parse.UndefinedFunction)
	}
	names := []string{"data", "timecol", "size"}
	switch {
	case kind < 0:
		names = []string{"data", "timecol", "gap", "partition"}
	case logical.WindowKind(kind) == logical.Hop:
		names = []string{"data", "timecol", "slide", "size"}
	case logical.WindowKind(kind) == logical.Cumulate:
		names = []string{"data", "timecol", "step", "size"}
	}
	args := map[string]*parse.Arg{}
	for i := range f.Args {
		a := &f.Args[i]
		name := a.Name
		if name == "" && i < len(names) {
			name = names[i]
		}
		if !slices.Contains(names, name) {
			return nil, nil, parse.Errorf(f.Place, f.Name, "does not support its argument %d", i+1).Instead("its arguments are %s", names).
				WithState(parse.FeatureNotSupported)
		}
		args[name] = a
	}
	for _, name := range names {
		a := args[name]
		if name == "partition" {
			continue // without it, all rows form one partition
		}
		if a == nil || name == "data" && a.Table == nil || name == "timecol" && len(a.Columns) != 1 ||
			len(names) > 2 && slices.Index(names, name) > 1 && a.Expr == nil {
			return nil, nil, parse.Errorf(f.Place, f.Name, "lacks its argument %s", name).
				Instead("write, for example, TUMBLE(TABLE name, DESCRIPTOR(time), INTERVAL '10' SECOND)")
		}
	}
	in, s, err := p.relation(args["data"].Table)
	if err != nil {
		return nil, nil, err
	}
	c, err := s.column(&parse.Name{Place: f.Place, Parts: args["timecol"].Columns})
	if err != nil {
		return nil, nil, err
	}
	if c.DataType.Kind != table.Timestamp && c.DataType.Kind != table.Instant {
		return nil, nil, parse.Errorf(f.Place, c.Name, "has the type %s, but a window needs a timestamp", c.DataType).
			Instead("cast it in a subquery: TABLE (SELECT …)")
	}
	if kind < 0 {
		n := &logical.SessionWindow{Place: f.Place, Input: in, Column: c.Index}
		if by := args["partition"]; by != nil {
			for _, name := range by.Columns {
				key, err := s.column(&parse.Name{Place: f.Place, Parts: []string{name}})
				if err != nil {
					return nil, nil, err
				}
				if cannotEquate(key.DataType, key) {
					return nil, nil, noEquality(f.Place, name, key)
				} else if hasCanonicalForm(key.DataType) {
					items := logical.Identity(n.Input.Columns())
					items[key.Index].Expr = canonical(key)
					n.Input = &logical.Project{Input: n.Input, Items: items}
				}
				n.Partition = append(n.Partition, key.Index)
			}
		}
		if n.Gap, err = intervalMicros(args["gap"].Expr); err != nil {
			return nil, nil, err
		}
		return windowScope(f, n, s)
	}
	n := &logical.TimeWindow{Place: f.Place, Input: in, Kind: logical.WindowKind(kind), Column: c.Index}
	if n.Size, err = intervalMicros(args["size"].Expr); err != nil {
		return nil, nil, err
	}
	n.Step = n.Size
	if len(names) > 3 {
		if n.Step, err = intervalMicros(args[names[2]].Expr); err != nil {
			return nil, nil, err
		}
	}
	if n.Step > n.Size || n.Kind == logical.Cumulate && n.Size%n.Step != 0 || n.Size/n.Step > maxWindows {
		return nil, nil, parse.Errorf(f.Place, f.Name, "has a size of %s and a step of %s", table.Span{Micros: n.Size},
			table.Span{Micros: n.Step}).
			Instead("write the step first, and a size that is a multiple of it, up to %d times", maxWindows)
	}
	return windowScope(f, n, s)
}

// groupWindow is the qualifier by which the rewritten form of a window in GROUP BY refers to the columns of that window.
const groupWindow = "\x01window"

// windowScope returns the scope of a window function over an input. Without an alias, the name of the input qualifies
// its columns. If the input has a column such as window_start, the window's column shadows it. With a window in GROUP BY
// it is the other way round, because the query does not know of the window's columns.
func windowScope(f *parse.Function, n logical.Node, input *scope) (logical.Node, *scope, error) {
	n, s, err := aliased(f.Place, n, f.Alias)
	if err != nil {
		return nil, nil, err
	}
	for i := range s.names {
		s.names[i].source = input.names[0].table
	}
	width := len(s.names) - 3
	for w := width; w < len(s.names); w++ {
		if f.Grouped {
			s.names[w].source = groupWindow
		}
		for i := range width {
			if s.names[i].Name == s.names[w].Name {
				s.names[i].shadowed, s.names[w].shadowed = !f.Grouped, f.Grouped
			}
		}
	}
	return n, s, nil
}

// intervalMicros returns a fixed-length interval in microseconds.
func intervalMicros(e parse.Expr) (int64, error) {
	x, err := (&scope{clause: "a window"}).bind(e)
	if err != nil {
		return 0, err
	}
	c, ok := x.(*logical.Const)
	if !ok || c.Null() || c.DataType.Kind != table.Interval || c.Value.Intervals[0].Months != 0 || c.Value.Intervals[0].Order() <= 0 {
		return 0, parse.Errorf(e.At(), parse.Print(e), "is not a valid window size").
			Instead("use a positive interval without months, such as INTERVAL '10' SECOND")
	}
	return c.Value.Intervals[0].Order(), nil
}
