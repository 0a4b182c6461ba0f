package session

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
)

// This file is the reference model of TestRandomEdits: random queries, their SQL, and their results as the manual
// defines them. It shares no code with the engine.

// pair is a row of any model query.
type pair struct{ k, v int }

// bag is a multiset of rows.
type bag map[pair]int

func (b bag) add(p pair, n int) {
	b[p] += n
	if b[p] == 0 {
		delete(b, p)
	}
}

func (b bag) addAll(other bag, sign int) bag {
	for p, n := range other {
		b.add(p, sign*n)
	}
	return b
}

func (b bag) rows() (all []pair) {
	for p, n := range b {
		for range n {
			all = append(all, p)
		}
	}
	slices.SortFunc(all, func(x, y pair) int { return cmp.Or(cmp.Compare(x.k, y.k), cmp.Compare(x.v, y.v)) })
	return all
}

// modelKeys is the number of distinct keys, and windowSeconds the size of a window. The i-th row of a stream has the
// event time of i seconds.
const (
	modelKeys     = 5
	windowSeconds = 4
)

// modelStream is an unbounded table.
type modelStream struct {
	name      string
	rows      []pair
	delay     int // of the watermark, in seconds
	watermark int
}

// modelNode is a view with the columns k and v.
type modelNode struct {
	kind   string
	id     int
	inputs []*modelNode
	stream *modelStream // of scan and window
	n      int          // the constant that a semantic edit changes
	// The following fields change the SQL but not the result.
	alias   string
	reverse bool // the order of union branches, conditions, aggregates and columns
	swapped bool // the sides of a join
	// missed holds, for each append-only operator upstream, the rows that it emitted before this node was reset.
	missed map[*modelNode]bag
	first  int // of a window: the first row of the stream that it has seen
}

var lookupRows = []pair{{0, 10}, {1, 20}, {1, 21}, {3, 40}}

func (m *modelNode) stateless() bool {
	return m.kind == "map" || m.kind == "filter" || m.kind == "union"
}

func (m *modelNode) retracting() bool {
	return slices.Contains([]string{"aggregate", "top", "left", "full", "anti"}, m.kind) ||
		slices.ContainsFunc(m.inputs, (*modelNode).retracting)
}

func (m *modelNode) windowed() bool {
	return m.kind == "window" || slices.ContainsFunc(m.inputs, (*modelNode).windowed)
}

func (m *modelNode) walk(f func(*modelNode)) {
	for _, in := range m.inputs {
		in.walk(f)
	}
	f(m)
}

// reset makes the node miss what the append-only operators upstream have emitted so far.
func (m *modelNode) reset(emitted map[*modelNode]bag, wasReset map[*modelNode]bool, read map[*modelStream]int) {
	m.missed = map[*modelNode]bag{}
	var visit func(in *modelNode)
	visit = func(in *modelNode) {
		switch {
		case in.stateless():
			for _, below := range in.inputs {
				visit(below)
			}
		case !in.retracting() && !wasReset[in]:
			m.missed[in] = emitted[in]
		}
	}
	for _, in := range m.inputs {
		visit(in)
	}
	m.first = read[m.stream]
}

// input returns the rows of a node that a stateful consumer has seen.
func (m *modelNode) input(consumer *modelNode) bag {
	out := bag{}
	if !m.stateless() {
		return out.addAll(m.result(), 1).addAll(consumer.missed[m], -1)
	}
	for _, in := range m.inputs {
		for p, n := range in.input(consumer) {
			switch {
			case m.kind == "map":
				out.add(pair{p.k, (p.v + m.n) % 50}, n)
			case m.kind == "union" || (p.v+p.k)%7 != m.n%7:
				out.add(p, n)
			}
		}
	}
	return out
}

// result returns the current result of a source or a stateful node.
func (m *modelNode) result() bag {
	out, sums := bag{}, map[pair]int{}
	switch m.kind {
	case "scan":
		for _, p := range m.stream.rows {
			out.add(p, 1)
		}
	case "window":
		for i := m.first; i < len(m.stream.rows); i++ {
			if p, w := m.stream.rows[i], i/windowSeconds; (w+1)*windowSeconds <= m.stream.watermark {
				sums[pair{p.k, w}] += p.v + m.n
			}
		}
	case "aggregate":
		largest := map[int]int{}
		for _, p := range m.inputs[0].input(m).rows() {
			k := (p.k + m.n) % (modelKeys - 1)
			sums[pair{k, 0}] += p.v + m.id
			largest[k] = max(largest[k], p.v)
		}
		for k, v := range largest {
			sums[pair{k, 0}] += v
		}
	case "top":
		taken := map[int]int{}
		for _, p := range slices.Backward(m.inputs[0].input(m).rows()) {
			taken[p.k]++
			if taken[p.k] <= 1+m.n%3 {
				out.add(pair{p.k, p.v + m.id}, 1)
			}
		}
	case "lookup":
		return m.join(m.inputs[0].input(m).rows(), lookupRows)
	default:
		return m.join(m.inputs[0].input(m).rows(), m.inputs[1].input(m).rows())
	}
	for group, sum := range sums {
		out.add(pair{group.k, sum}, 1)
	}
	return out
}

func (m *modelNode) join(left, right []pair) bag {
	out, matched := bag{}, map[pair]bool{}
	for _, l := range left {
		found := false
		for _, r := range right {
			if (l.k+m.n)%modelKeys != r.k || m.kind != "lookup" && (l.v+m.id)%3 != r.v%3 {
				continue
			}
			found, matched[r] = true, true
			if m.kind != "semi" && m.kind != "anti" {
				out.add(pair{l.k, l.v + 2*r.v}, 1)
			}
		}
		if found && m.kind == "semi" || !found && slices.Contains([]string{"left", "full", "anti", "lookup"}, m.kind) {
			out.add(l, 1)
		}
	}
	for _, r := range right {
		if m.kind == "full" && !matched[r] {
			out.add(pair{r.k, 2 * r.v}, 1)
		}
	}
	return out
}

// from names the node in a FROM clause, with the columns k and v.
func (m *modelNode) from(as string) string {
	return fmt.Sprintf("(SELECT %[1]s_k AS k, %[1]s_v AS v FROM %[1]s) %s", m.alias, as)
}

// ordered joins two parts in the order that reverse selects.
func (m *modelNode) ordered(a, separator, b string) string {
	if m.reverse {
		a, b = b, a
	}
	return a + separator + b
}

// view returns the node's definition, on one line.
func (m *modelNode) view() string {
	selected := func(k, v, rest string) string {
		return "SELECT " + m.ordered(k+" AS "+m.alias+"_k", ", ", v+" AS "+m.alias+"_v") + " FROM " + rest
	}
	var in, query string
	if len(m.inputs) > 0 {
		in = m.inputs[0].from("a")
	}
	on := fmt.Sprintf("(a.k + %d) %% %d = b.k", m.n, modelKeys)
	if m.kind != "lookup" {
		on = m.ordered(on, " AND ", fmt.Sprintf("(a.v + %d) %% 3 = b.v %% 3", m.id))
	}
	const joined = "coalesce(a.v, 0) + 2 * coalesce(b.v, 0)"
	switch m.kind {
	case "scan":
		query = selected("k", "v", m.stream.name)
	case "map":
		query = selected("k", fmt.Sprintf("(v + %d) %% 50", m.n), in)
	case "filter":
		query = selected("k", "v", fmt.Sprintf("%s WHERE (v + k) %% 7 <> %d", in, m.n%7))
	case "union":
		query = m.ordered(selected("k", "v", in), " UNION ALL ", selected("k", "v", m.inputs[1].from("b")))
	case "window":
		query = selected("k", fmt.Sprintf("sum(v + %d)::bigint", m.n), fmt.Sprintf(
			"TABLE(TUMBLE(TABLE %s, DESCRIPTOR(ts), INTERVAL '%d' SECOND)) GROUP BY %s",
			m.stream.name, windowSeconds, m.ordered("k", ", ", "window_start, window_end")))
	case "aggregate":
		key := fmt.Sprintf("(k + %d) %% %d", m.n, modelKeys-1)
		query = selected(key, "("+m.ordered(fmt.Sprintf("sum(v + %d)", m.id), " + ", "max(v)")+")::bigint", in+" GROUP BY "+key)
	case "top":
		query = selected("k", fmt.Sprintf("v + %d", m.id), fmt.Sprintf(
			"(SELECT k, v, row_number() OVER (PARTITION BY k ORDER BY v + %d DESC) AS place FROM %s) r WHERE place <= %d",
			m.id, in, 1+m.n%3))
	case "lookup":
		query = selected("a.k", joined, in+" LEFT JOIN names b ON "+on)
	case "semi", "anti":
		not := map[string]string{"anti": "NOT "}[m.kind]
		query = selected("k", "v", fmt.Sprintf("%s WHERE %sEXISTS (SELECT 1 FROM %s WHERE %s)", in, not, m.inputs[1].from("b"), on))
	default:
		kind, sides := m.kind, []string{in, m.inputs[1].from("b")}
		if m.swapped {
			kind = strings.Replace(kind, "left", "right", 1)
			slices.Reverse(sides)
		}
		query = selected("coalesce(a.k, b.k)", joined, strings.Join(sides, " "+kind+" JOIN ")+" ON "+on)
	}
	return "CREATE VIEW " + m.alias + " AS " + query + ";"
}

// modelQuery generates and edits one query.
type modelQuery struct {
	*rand.Rand
	streams []*modelStream
	root    *modelNode
	names   int
}

func (q *modelQuery) name(prefix string) string {
	q.names++
	return fmt.Sprint(prefix, q.names)
}

func (q *modelQuery) node(kind string, inputs ...*modelNode) *modelNode {
	m := &modelNode{kind: kind, inputs: inputs, alias: q.name("view"), stream: q.streams[q.IntN(len(q.streams))]}
	m.id, m.n = q.names, q.IntN(5)
	if kind == "window" {
		m.n += 10 * m.id // Equal windows could exchange their state.
	}
	return m
}

func (q *modelQuery) generate(depth int) *modelNode {
	if depth == 0 {
		return q.node([]string{"scan", "scan", "window"}[q.IntN(3)])
	}
	if q.IntN(5) < 3 {
		return q.node([]string{"map", "filter", "aggregate", "aggregate", "top", "lookup"}[q.IntN(6)], q.generate(depth-1))
	}
	kind := []string{"union", "union", "inner", "left", "full", "semi", "anti"}[q.IntN(7)]
	return q.node(kind, q.generate(depth-1), q.generate(q.IntN(depth)))
}

func (q *modelQuery) nodes() (all []*modelNode) {
	q.root.walk(func(m *modelNode) { all = append(all, m) })
	return all
}

// harmlessEdit changes the SQL in ways that cannot change any state.
func (q *modelQuery) harmlessEdit() {
	for _, m := range q.nodes() {
		if q.IntN(2) == 0 {
			m.alias = q.name("renamed")
		}
		if q.IntN(2) == 0 {
			m.reverse = !m.reverse
		}
		// If neither of two windowed sides is preferred, a keyed sink orders its rows by the window of the left one.
		if len(m.inputs) == 2 && q.IntN(2) == 0 && (m.kind == "left" || !m.inputs[0].windowed() || !m.inputs[1].windowed()) {
			m.swapped = !m.swapped
		}
	}
	for _, s := range q.streams {
		s.name, s.delay = q.name("stream"), q.IntN(3)
	}
}

// semanticEdit changes the query's result, but not whether it has retractions.
func (q *modelQuery) semanticEdit() {
	all := q.nodes()
	m := all[q.IntN(len(all))]
	if q.IntN(3) == 0 {
		m = q.root
	}
	var wrapper *modelNode
	switch choice := q.IntN(8); {
	case choice < 4 && m.kind != "scan" && m.kind != "union":
		m.n++
		return
	case choice == 4:
		wrapper = q.node("union", m, q.generate(0))
	case choice == 5 && q.root.retracting():
		wrapper = q.node("aggregate", m)
	default:
		wrapper = q.node([]string{"map", "filter"}[q.IntN(2)], m)
	}
	for _, parent := range all {
		if i := slices.Index(parent.inputs, m); i >= 0 {
			parent.inputs[i] = wrapper
		}
	}
	if m == q.root {
		q.root = wrapper
	}
}

// save returns a function that undoes all later edits.
func (q *modelQuery) save() (restore func()) {
	root, nodes, streams := q.root, map[*modelNode]modelNode{}, map[*modelStream]modelStream{}
	for _, m := range q.nodes() {
		saved := *m
		saved.inputs, saved.missed = slices.Clone(m.inputs), maps.Clone(m.missed)
		nodes[m] = saved
	}
	for _, s := range q.streams {
		streams[s] = *s
	}
	return func() {
		q.root = root
		for m, saved := range nodes {
			*m = saved
		}
		for s, saved := range streams {
			s.name, s.delay = saved.name, saved.delay
		}
	}
}

// views returns the definitions of all nodes, one per line in the order of nodes.
func (q *modelQuery) views() string {
	var b strings.Builder
	for _, m := range q.nodes() {
		b.WriteString(m.view() + "\n")
	}
	return b.String()
}
