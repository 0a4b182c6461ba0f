package bind

import (
	"slices"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/pattern"
	"github.com/weirflow/weir/table"
)

// matchBinder binds one MATCH_RECOGNIZE clause.
type matchBinder struct {
	node  *logical.MatchRecognize
	input *scope
	// values has the index of each element of node.Values, by its description.
	values map[string]int
}

func (p *binder) matchRecognize(f *parse.MatchRecognize) (logical.Node, *scope, error) {
	in, s, err := p.relation(f.Input)
	if err != nil {
		return nil, nil, err
	}
	m := &matchBinder{node: &logical.MatchRecognize{Place: f.Place}, values: map[string]int{},
		input: &scope{names: s.names, clause: "this part of MATCH_RECOGNIZE", p: p}}
	in, ties := p.inheritedOrder(in, true)
	names, err := m.order(f, in)
	m.node.Keys = append(m.node.Keys, ties...)
	if err == nil {
		err = m.rowPattern(f)
	}
	if err == nil {
		err = m.expressions(f)
	}
	if err != nil {
		return nil, nil, err
	}
	alias := f.Alias
	alias.Columns = slices.Concat(alias.Columns, names[min(len(names), len(alias.Columns)):])
	return aliased(f.Place, m.node, alias)
}

// order binds PARTITION BY and ORDER BY, and returns the names of the partition keys.
func (m *matchBinder) order(f *parse.MatchRecognize, in logical.Node) (names []string, err error) {
	var spec windowSpec
	call := &parse.Call{Place: f.Place, Name: "match_recognize", Over: &parse.Window{PartitionBy: f.PartitionBy, OrderBy: f.OrderBy}}
	if err := m.input.window(call, &spec); err != nil {
		return nil, err
	}
	for _, key := range f.PartitionBy {
		names = append(names, nameOf(key))
	}
	n := m.node
	keys := &logical.Project{Input: in, Items: logical.Identity(in.Columns())}
	same := func(e logical.Expr) (logical.Expr, error) { return e, nil }
	n.Input = keys
	n.Partition, n.Keys, err = spec.order(func(e logical.Expr) (int, error) { return projectColumn(keys, e, same) })
	return names, err
}

// variable returns the index of a pattern variable, or -1.
func (m *matchBinder) variable(name string) int {
	return aliasIndex(m.node.Variables, &parse.Name{Parts: []string{name}})
}

func unknownVariable(at parse.Place, name string) error {
	return parse.Errorf(at, name, "is not a variable of the pattern").Instead("correct it, or add it to PATTERN")
}

// rowPattern binds PATTERN, WITHIN and AFTER MATCH SKIP.
func (m *matchBinder) rowPattern(f *parse.MatchRecognize) (err error) {
	n := m.node
	for _, t := range f.Pattern[:min(len(f.Pattern), pattern.MaxTerms+1)] {
		if !slices.ContainsFunc(n.Variables, func(v logical.Item) bool { return v.Name == t.Variable }) {
			n.Variables = append(n.Variables, logical.Item{Expr: boolean(t.Place, true), Name: t.Variable})
		}
		n.Pattern.Terms = append(n.Pattern.Terms, pattern.Term{Variable: m.variable(t.Variable), Quantifier: t.Quantifier})
	}
	n.Pattern.Skip = f.Skip
	if f.SkipTo != "" {
		if n.Pattern.SkipTo = m.variable(f.SkipTo); n.Pattern.SkipTo < 0 {
			return unknownVariable(f.Place, f.SkipTo)
		}
	}
	if err := n.Pattern.Validate(); err != nil {
		return parse.Errorf(f.Pattern[0].Place, "", "%v", err)
	}
	if f.Within == nil {
		return nil
	}
	if _, err = m.time(f.Within.At(), "within"); err == nil {
		n.Pattern.Within, err = intervalMicros(f.Within)
	}
	return err
}

// time returns the first sort key, for a clause that needs it to be a time.
func (m *matchBinder) time(at parse.Place, word string) (logical.Expr, error) {
	key := m.node.Keys[0]
	column := logical.Identity(m.node.Input.Columns())[key.Column].Expr
	if kind := column.Type().Kind; key.Descending || kind != table.Timestamp && kind != table.Instant {
		return nil, parse.Errorf(at, word, "needs an ascending timestamp as the first ORDER BY key").Instead("order by one, with a cast if necessary")
	}
	return column, nil
}

// expressions binds DEFINE and MEASURES.
func (m *matchBinder) expressions(f *parse.MatchRecognize) error {
	s := &scope{clause: "MATCH_RECOGNIZE", p: m.input.p, intercept: m.value}
	defined := map[int]bool{}
	for _, d := range f.Define {
		v := m.variable(d.Name)
		if v < 0 {
			return unknownVariable(d.At(), d.Name)
		} else if defined[v] {
			return parse.Errorf(d.At(), d.Name, "is defined twice").Instead("combine the conditions with AND or OR")
		}
		x, err := s.condition(d.Expr, "DEFINE")
		if err != nil {
			return err
		}
		m.node.Variables[v].Expr = logical.ReplaceNow(x, processingTime)
		defined[v] = true
	}
	for _, measure := range f.Measures {
		x, err := s.bind(measure.Expr)
		if err != nil {
			return err
		}
		m.node.Measures = append(m.node.Measures, logical.Item{Expr: logical.ReplaceNow(typedAsText(x), processingTime), Name: measure.Name})
	}
	return nil
}

func processingTime(at parse.Place) logical.Expr {
	return &logical.Call{Place: at, Name: "proctime", DataType: table.Instant.Of()}
}
