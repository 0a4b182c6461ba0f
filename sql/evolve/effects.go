package evolve

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/physical"
)

// reporter lists the effects of an edit.
type reporter struct {
	*matcher
	Options
	effects []Effect
	// partial has the restarted vertices that miss earlier rows, and repeats those that emit earlier rows again.
	partial, repeats map[*vertex]bool
}

func (m *matcher) effects(vertices []*vertex, o Options) []Effect {
	r := &reporter{matcher: m, Options: o, partial: map[*vertex]bool{}, repeats: map[*vertex]bool{}}
	for _, v := range vertices {
		r.servers(v)
		switch {
		case isSink(v.op):
			r.sink(v)
		case !v.restart:
			r.repeats[v] = v.replay
			r.ttl(v)
		case isSource(v.op):
			r.source(v)
		default:
			r.operator(v)
		}
	}
	r.dropped()
	return r.effects
}

func (r *reporter) add(s Severity, format string, args ...any) {
	if e := (Effect{Severity: s, Text: fmt.Sprintf(format, args...)}); !slices.Contains(r.effects, e) {
		r.effects = append(r.effects, e)
	}
}

// servers reports a source or sink that continues at other addresses. The plans cannot tell a server that has moved from
// another one with a table of the same name. Lists with an address in common, such as bootstrap brokers, name one cluster.
func (r *reporter) servers(v *vertex) {
	continues := isSink(v.op) || isSource(v.op) && !v.restart
	if !continues || v.stored == nil || len(v.stored.Servers) == 0 ||
		slices.ContainsFunc(v.op.Servers, func(s string) bool { return slices.Contains(v.stored.Servers, s) }) {
		return
	}
	moved := fmt.Sprintf("%s is at %s instead of %s", name(v.op), cmp.Or(strings.Join(v.op.Servers, ","), "the default address"),
		strings.Join(v.stored.Servers, ","))
	switch {
	case isSink(v.op):
		text := moved + ", and lacks the rows that the job has written unless the data has moved too (no state is dropped)"
		if e := (Effect{Severity: Lossy, Text: text, Moved: true}); !slices.Contains(r.effects, e) {
			r.effects = append(r.effects, e)
		}
	case r.Verifies(v.op):
		r.add(Harmless, "%s; the job fails if its read positions do not belong to the data there", moved)
	default:
		r.add(Lossy, "%s, and continues at its read positions, which skips rows unless the data has moved too (no state is dropped)", moved)
	}
}

func (r *reporter) source(v *vertex) {
	r.repeats[v] = v.stored != nil
	switch {
	case r.Fixed(v.op) && (v.op.Retracting() || !v.op.Unbounded):
		r.add(Impossible, "%s would have to be read again, but it is a stream of the program; give its source a new id (sdk.ID)",
			name(v.op))
	case r.Fixed(v.op):
		r.partial[v] = true
		r.add(Lossy, "%s lacks the records that the program has already read", name(v.op))
	case v.stored == nil && v.op.Kind == physical.TableScan:
		r.add(Harmless, "%s is a new source, and is read from its start", name(v.op))
	case v.restartsWithOthers:
		r.add(Lossy, "%s is read again from its start, because another table with its %s is new or is read again", name(v.op), v.op.SharedOption())
	case v.op.Unbounded:
		r.add(Lossy, "%s is read again from its start, because it has updates", name(v.op))
	case v.op.Kind == physical.TableScan:
		r.add(Harmless, "%s is read again", name(v.op))
	}
}

// missed names the sources whose earlier rows do not reach a vertex, or returns "". The edges that have continued count
// only if the vertex restarts.
func (r *reporter) missed(v *vertex) string {
	var names []string
	seen := map[*vertex]bool{}
	var visit func(*vertex)
	visit = func(v *vertex) {
		if seen[v] {
			return
		}
		seen[v] = true
		if isSource(v.op) && (v.op.Unbounded || !v.restart) && !slices.Contains(names, name(v.op)) {
			names = append(names, name(v.op))
		}
		for _, e := range v.edges() {
			visit(e.from)
		}
	}
	for _, e := range v.edges() {
		if !e.from.resends() && (v.restart || !e.continued) {
			visit(e.from)
		}
	}
	return strings.Join(names, " and ")
}

func anyInput(v *vertex, in map[*vertex]bool) bool {
	return slices.ContainsFunc(v.edges(), func(e *edge) bool { return in[e.from] })
}

func (r *reporter) operator(v *vertex) {
	missed := r.missed(v)
	r.partial[v] = missed != "" || anyInput(v, r.partial)
	r.repeats[v] = anyInput(v, r.repeats) && (len(v.inputs) == 1 || !r.partial[v]) // A join needs earlier rows on both sides.
	switch {
	case v.op.Kind == physical.UpsertMaterialize:
		r.materializer(v, missed)
	case missed != "" && windowed(v.op):
		r.add(Lossy, "%s starts empty and misses the rows already read from %s, so the windows that are open now emit partial results",
			name(v.op), missed)
	case missed != "":
		r.add(Lossy, "%s starts empty and misses the rows already read from %s", name(v.op), missed)
	case r.partial[v]:
		r.add(Lossy, "%s starts empty, because its input does", name(v.op))
	default:
		r.add(Harmless, "%s is recomputed from its complete input", name(v.op))
	}
}

func (r *reporter) materializer(v *vertex, missed string) {
	r.repeats[v] = false // Upserts are idempotent.
	if missed != "" {
		r.add(Lossy, "%s misses the rows already read from %s", name(v.op), missed)
	}
	if v.stored != nil && v.stored.HasTTL() {
		r.add(Lossy, "the rows of %s whose state has expired are not deleted if the edited query lacks their keys", name(v.op))
	}
	switch {
	case v.stored == nil:
	case r.partial[v]:
		r.add(Lossy, "the rows that the job has written to %s are deleted unless the edited query produces their keys again", name(v.op))
	default:
		r.add(Harmless, "the rows that the job has written to %s are updated to the result of the edited query", name(v.op))
	}
}

func windowed(o *physical.Operator) bool {
	return len(o.WatermarkKeys) > 0 || len(o.Join.WatermarkKeys) > 0 || o.Kind == physical.SessionWindow
}

func (r *reporter) sink(v *vertex) {
	if missed := r.missed(v); missed != "" && v.restart {
		r.add(Lossy, "%s misses the rows already read from %s", name(v.op), missed)
	} else if missed != "" {
		r.add(Lossy, "a new branch of the query for %s misses the rows already read from %s", name(v.op), missed)
	}
	if v.stored == nil {
		return
	}
	was, is := v.stored.Inputs[0].From, v.op.Inputs[0].From
	switch {
	case primaryKey(v.op) != primaryKey(v.stored):
		r.add(Lossy, "the primary key of %s has changed, so the rows that the job has written are no longer updated or deleted", name(v.op))
	case isChangelogSink(v.op) && v.restart, was.Changelog != is.Changelog:
		severity := Lossy
		if r.Discards(v.op) {
			severity = Harmless
		}
		r.add(severity, "the rows that the job has written to %s are not retracted, and the edited query adds its own", name(v.op))
	case anyInput(v, r.repeats):
		r.add(Lossy, "%s receives rows again that the job may have written already", name(v.op))
	}
}

// dropped reports the stored operators whose state is lost.
func (r *reporter) dropped() {
	// derivable has the operators whose output can be produced again, so the state computed from it is not lost.
	derivable := map[*physical.Operator]bool{}
	for _, o := range r.stored.Operators {
		if !stateful(o) {
			continue
		}
		v := r.owner[o]
		complete := !slices.ContainsFunc(o.Inputs, func(in physical.Input) bool {
			return slices.ContainsFunc(r.was[in.From], func(b branch) bool { return !derivable[b.origin] })
		})
		switch {
		case v != nil && isSource(o):
			derivable[o] = !o.Unbounded
		case v != nil && !v.restart && canReplay(o):
			derivable[o] = true
		case v != nil, o.Kind == physical.UpsertMaterialize: // The effects of its vertex or its sink cover it.
			derivable[o] = complete
		case o.Kind == physical.Values:
			derivable[o] = true
		case isSource(o) && r.stillRead(o):
			derivable[o] = !o.Unbounded
		case isSource(o):
			r.add(Lossy, "the read positions of %s are dropped", name(o))
		case isSink(o):
			r.add(Lossy, "%s is no longer written, and its uncommitted output is dropped unless the job was stopped", name(o))
		default:
			derivable[o] = complete
			if !complete {
				r.add(Lossy, "the state of the previous %s is dropped", describe(o))
			}
		}
	}
}

// stillRead reports whether the new plan reads the table of a stored source, from the positions of another source.
func (r *reporter) stillRead(source *physical.Operator) bool {
	return slices.ContainsFunc(r.stored.Operators, func(o *physical.Operator) bool {
		return r.owner[o] != nil && r.was.of(o).rows == r.was.of(source).rows
	})
}

// name refers to an operator in a message.
func name(o *physical.Operator) string {
	table, identity := "", o.Identity
	if scan, ok := o.Node.(*logical.Scan); ok {
		table = scan.TableName()
		if kind, ok := strings.CutSuffix(identity, " "+scan.Name); ok {
			identity = kind + " " + table
		}
	} else if o.Sink != nil && o.Sink.Table == "" {
		return "the query's output"
	} else if o.Sink != nil {
		table = logical.WrittenName(o.Sink.Table)
	}
	if table != "" {
		if identity == "" || strings.Contains(identity, strings.Trim(table, "'")+"'") && strings.ContainsAny(table, "./") {
			return table
		}
		return table + " (" + identity + ")"
	}
	if n, ok := o.Node.(interface{ At() parse.Place }); ok && n.At().Line > 0 {
		return fmt.Sprintf("%s (line %d)", describe(o), n.At().Line)
	}
	return describe(o)
}

// describe returns an operator's line in EXPLAIN, shortened.
func describe(o *physical.Operator) string {
	const limit = 100
	if text := []rune(o.Describe()); len(text) > limit {
		return string(text[:limit]) + "…"
	}
	return o.Describe()
}
