package exec

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/jsonvalue"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// projectSet repeats each row for each result of its set-returning functions.
type projectSet struct {
	base.Operator[table.Chunk]
	node      *logical.ProjectSet
	args      [][]eval.Program
	functions []setFunction
	input     []table.Type
	output    *base.ChangeBuilder
	deferred  *base.DeferredErrors // or nil
}

// setFunction starts a set-returning function for row i of its arguments, none of which is NULL. The function that it
// returns appends the next result to the columns, or reports false if there is none.
type setFunction func(args []*table.Vector, i int) (next func(to []table.Vector, at int) (bool, error), err error)

func newProjectSet(n *logical.ProjectSet) (*projectSet, error) {
	e := &projectSet{node: n, input: logical.ColumnTypes(n.Input.Columns()),
		output: base.NewChangeBuilder(logical.ColumnTypes(n.Columns()))}
	for _, s := range n.Functions {
		args, err := eval.CompileAll(s.Args)
		if err != nil {
			return nil, err
		}
		f := setFunctionOf(s)
		if f == nil {
			return nil, fmt.Errorf("the plan calls the table function %q, which this release does not implement", s.Name)
		}
		e.args, e.functions = append(e.args, args), append(e.functions, f)
	}
	return e, nil
}

func (e *projectSet) Inlet(flow.Port) any { return e }

func (e *projectSet) Receive(b *flow.Batch[table.Chunk]) error {
	for i := range b.Values {
		if err := e.chunk(&b.Values[i]); err != nil {
			return err
		}
	}
	return e.Send(e.output.Take())
}

func (e *projectSet) chunk(c *table.Chunk) error {
	e.Count(c)
	vectors := make([][]*table.Vector, len(e.args))
	for j, args := range e.args {
		for _, a := range args {
			v, err := a(c, c.Chosen)
			if err != nil {
				return err
			}
			vectors[j] = append(vectors[j], v)
		}
	}
	return eval.EachRow(c.Chosen, c.Rows, func(i int) error { return e.row(c, vectors, i) })
}

func (e *projectSet) row(c *table.Chunk, vectors [][]*table.Vector, i int) error {
	next := make([]func([]table.Vector, int) (bool, error), len(e.functions))
	for j, f := range e.functions {
		null := false
		for _, v := range vectors[j] {
			null = null || v.Null(i)
		}
		if null {
			continue
		}
		var err error
		if next[j], err = f(vectors[j], i); err != nil {
			return e.reject(c, i, err)
		}
	}
	for number := int64(1); ; number++ {
		// Values that were appended for a row that does not exist are removed again.
		b := e.output
		some := false
		at := len(e.input)
		for j, s := range e.node.Functions {
			columns := b.Columns[at : at+len(s.Columns)]
			for k := range columns {
				columns[k].Grow(s.Columns[k].Type.Kind.Store())
			}
			found := false
			if next[j] != nil {
				var err error
				if found, err = next[j](columns, b.Rows); err != nil {
					return err
				}
			}
			some = some || found
			if !found {
				next[j] = nil
				for k := range columns {
					columns[k].SetNull(b.Rows, b.Rows+1)
				}
			}
			at += len(s.Columns)
		}
		if !some {
			for j := len(e.input); j < at; j++ {
				truncateVector(&b.Columns[j], b.Rows)
			}
			return nil
		}
		for j, t := range e.input {
			store, from := t.Kind.Store(), &c.Columns[j]
			b.Columns[j].Grow(store)
			if from.Null(i) {
				b.Columns[j].SetNull(b.Rows, b.Rows+1)
			} else {
				function.Copy(store, &b.Columns[j], b.Rows, from, i)
			}
		}
		if e.node.Ordinality {
			b.Columns[at].Integers = append(b.Columns[at].Integers, number)
		}
		b.EndRow(c.Back(i))
		if b.Rows == eval.RowsPerChunk {
			if err := e.Send(b.Take()); err != nil {
				return err
			}
		}
	}
}

// reject handles a row whose arguments a function does not accept.
func (e *projectSet) reject(c *table.Chunk, row int, err error) error {
	if e.deferred == nil {
		return err
	}
	return e.deferred.Defer(parse.Errorf(parse.Place{}, "", "%v", err), c, row, 1)
}

// Barrier reports the failing rows.
func (e *projectSet) Barrier(b flow.Barrier) ([]byte, error) { return nil, e.deferred.Settle(b) }

// truncateVector truncates a vector to n rows, and keeps its memory.
func truncateVector(v *table.Vector, n int) {
	v.Nulls, v.Bools, v.Integers = firstN(v.Nulls, n), firstN(v.Bools, n), firstN(v.Integers, n)
	v.Floats, v.Texts, v.Numbers, v.Intervals = firstN(v.Floats, n), firstN(v.Texts, n), firstN(v.Numbers, n), firstN(v.Intervals, n)
}

func firstN[V any](values []V, n int) []V { return values[:min(n, len(values))] }

// stringRows produces a row for each string.
func stringRows(all []string, err error) (func([]table.Vector, int) (bool, error), error) {
	i := 0
	return func(to []table.Vector, at int) (bool, error) {
		if i == len(all) {
			return false, nil
		}
		to[0].Texts[at] = all[i]
		i++
		return true, nil
	}, err
}

func setFunctionOf(s *logical.TableFunction) setFunction {
	switch s.Name {
	case "generate_series", "range":
		return seriesOf(s)
	case "generate_series in zone", "range in zone":
		return seriesInZone(s.Name == "range in zone")
	case "unnest":
		return unnest(s)
	case "generate_subscripts":
		return func(a []*table.Vector, i int) (func([]table.Vector, int) (bool, error), error) {
			all, err := table.Elements(a[0].Texts[i])
			n := int64(0)
			return func(to []table.Vector, at int) (bool, error) {
				n++
				if n > int64(len(all)) || a[1].Integers[i] != 1 {
					return false, nil
				}
				to[0].Integers[at] = n
				if len(a) > 2 && a[2].Bools[i] {
					to[0].Integers[at] = int64(len(all)) - n + 1
				}
				return true, nil
			}, err
		}
	case "string_to_table":
		return func(a []*table.Vector, i int) (func([]table.Vector, int) (bool, error), error) {
			return stringRows(function.Split(a[0].Texts[i], a[1].Texts[i]), nil)
		}
	case "regexp_split_to_table", "regexp_matches":
		var p function.Patterns
		return func(a []*table.Vector, i int) (func([]table.Vector, int) (bool, error), error) {
			flags := ""
			if len(a) > 2 {
				flags = a[2].Texts[i]
			}
			re, err := p.Compile(a[1].Texts[i], strings.ReplaceAll(flags, "g", ""))
			if err != nil {
				return nil, err
			}
			if s.Name == "regexp_split_to_table" {
				return stringRows(function.SplitBy(re, a[0].Texts[i]), nil)
			}
			most := 1
			if strings.Contains(flags, "g") {
				most = -1
			}
			var all []string
			for _, m := range re.FindAllStringSubmatchIndex(a[0].Texts[i], most) {
				all = append(all, function.GroupsOf(re, a[0].Texts[i], m))
			}
			return stringRows(all, nil)
		}
	case "jsonb_array_elements", "jsonb_array_elements_text", "jsonb_object_keys", "jsonb_each", "jsonb_each_text":
		return func(a []*table.Vector, i int) (func([]table.Vector, int) (bool, error), error) {
			return fromJSON(s.Name, a[0].Texts[i])
		}
	}
	return nil
}

func unnest(s *logical.TableFunction) setFunction {
	return func(a []*table.Vector, i int) (func([]table.Vector, int) (bool, error), error) {
		arrays := make([][]table.Element, len(a))
		for j, v := range a {
			var err error
			if arrays[j], err = table.Elements(v.Texts[i]); err != nil {
				return nil, err
			}
		}
		n := 0
		return func(to []table.Vector, at int) (some bool, err error) {
			for j, all := range arrays {
				if n >= len(all) || all[n].Null {
					to[j].SetNull(at, at+1)
				} else if err := to[j].SetText(s.Columns[j].Type, at, all[n].Text); err != nil {
					return false, err
				}
				some = some || n < len(all)
			}
			n++
			return some, nil
		}, nil
	}
}

var errStep = errors.New("the step must not be zero")

// seriesOf implements generate_series and range.
func seriesOf(s *logical.TableFunction) setFunction {
	t, open := s.Columns[0].Type, s.Name == "range" // range excludes its end
	switch t.Kind {
	case table.Decimal:
		return func(a []*table.Vector, i int) (func([]table.Vector, int) (bool, error), error) {
			n, last, step := a[0].Numbers[i], a[1].Numbers[i], table.NumberOf(1)
			if len(a) > 2 {
				step = a[2].Numbers[i]
			}
			if step.Sign() == 0 {
				return nil, errStep
			}
			return func(to []table.Vector, at int) (bool, error) {
				if order := n.Compare(last) * step.Sign(); order > 0 || open && order == 0 {
					return false, nil
				}
				to[0].Numbers[at] = n
				var err error
				n, err = n.Add(step)
				return true, err
			}, nil
		}
	case table.Timestamp, table.Instant:
		return timeSeries(time.UTC, open)
	}
	return func(a []*table.Vector, i int) (func([]table.Vector, int) (bool, error), error) {
		n := a[0].Integers[i]
		last := a[1].Integers[i]
		step := int64(1)
		over := false
		if len(a) > 2 {
			step = a[2].Integers[i]
		}
		if step == 0 {
			return nil, errStep
		}
		return func(to []table.Vector, at int) (bool, error) {
			if over || step > 0 && n > last || step < 0 && n < last || open && n == last {
				return false, nil
			}
			to[0].Integers[at] = n
			next, ok, _ := function.IntegerOf("+", n, step)
			n = next
			over = !ok
			return true, nil
		}, nil
	}
}

// seriesInZone is a series of timestamptz whose fourth argument is the session's time zone.
func seriesInZone(open bool) setFunction {
	var series setFunction
	return func(a []*table.Vector, i int) (func([]table.Vector, int) (bool, error), error) {
		if series == nil {
			zone, err := function.FindZone(a[3].Texts[i])
			if err != nil {
				return nil, err
			}
			series = timeSeries(zone, open)
		}
		return series(a, i)
	}
}

func timeSeries(zone *time.Location, open bool) setFunction {
	return func(a []*table.Vector, i int) (func([]table.Vector, int) (bool, error), error) {
		n := a[0].Integers[i]
		last := a[1].Integers[i]
		step := a[2].Intervals[i]
		order := step.Order()
		if order == 0 {
			return nil, errStep
		}
		return func(to []table.Vector, at int) (bool, error) {
			if order > 0 && n > last || order < 0 && n < last || open && n == last {
				return false, nil
			}
			to[0].Integers[at] = n
			next, ok := function.AddLocally(zone, n, step)
			if !ok {
				return true, function.ErrTime
			}
			if (next-n > 0) != (order > 0) {
				return true, errStep
			}
			n = next
			return true, nil
		}, nil
	}
}

func fromJSON(name, text string) (func([]table.Vector, int) (bool, error), error) {
	if strings.HasPrefix(name, "jsonb_array") {
		var list []json.RawMessage
		if err := json.Unmarshal([]byte(text), &list); err != nil || list == nil {
			return nil, fmt.Errorf("%.40q is not a JSON array", text)
		}
		i := 0
		return func(to []table.Vector, at int) (bool, error) {
			if i == len(list) {
				return false, nil
			}
			function.SetJSON(&to[0], at, list[i], name == "jsonb_array_elements_text")
			i++
			return true, nil
		}, nil
	}
	if trimmed := strings.TrimSpace(text); trimmed == "" || trimmed[0] != '{' {
		return nil, fmt.Errorf("%.40q is not a JSON object", text)
	}
	var keys []string
	values := map[string]json.RawMessage{}
	jsonvalue.EachMember([]byte(text), func(k string, v []byte) {
		if _, known := values[k]; !known {
			keys = append(keys, k)
		}
		values[k] = v // the last of duplicate keys wins
	})
	i := 0
	return func(to []table.Vector, at int) (bool, error) {
		if i == len(keys) {
			return false, nil
		}
		to[0].Texts[at] = keys[i]
		if len(to) > 1 {
			function.SetJSON(&to[1], at, values[keys[i]], name == "jsonb_each_text")
		}
		i++
		return true, nil
	}, nil
}
