package physical

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirflow/weir/sql/logical"
)

// Describe returns the operator's line in EXPLAIN, without its properties.
func (o *Operator) Describe() string {
	return strings.TrimSpace(string(o.Kind) + " " + o.Arguments())
}

// Name returns the operator's name in the job graph: its kind, and the table that it reads or writes.
func (o *Operator) Name() string {
	if scan, ok := o.Node.(*logical.Scan); ok {
		return string(o.Kind) + " " + scan.TableName()
	}
	if o.Kind == SinkKind && o.Sink.Table != "" {
		return string(o.Kind) + " " + logical.WrittenName(o.Sink.Table)
	}
	return string(o.Kind)
}

// Arguments returns the part of the operator's description that follows its kind.
func (o *Operator) Arguments() string {
	var parts []string
	add := func(format string, args ...any) { parts = append(parts, fmt.Sprintf(format, args...)) }
	if o.Node != nil {
		if _, arguments, ok := strings.Cut(o.Node.Describe(), " "); ok {
			add("%s", arguments)
		}
	}
	if len(o.Await) > 0 {
		add("await=%s", strings.ReplaceAll(fmt.Sprint(o.Await), " ", ", "))
	}
	if t := o.EventTime; t != nil {
		add("event_time=[%s] delay=%s", t.Expr, time.Duration(t.Delay)*time.Microsecond)
	}
	if o.Sliced {
		add("sliced")
	}
	if o.Monotonic {
		add("monotonic")
	}
	if o.Kind == StreamJoin && o.Join.BuildSide >= 0 {
		add("build=%s", [2]string{"left", "right"}[o.Join.BuildSide])
	}
	if o.Kind == SinkKind && o.Sink.Table != "" {
		add("%s", logical.WrittenName(o.Sink.Table))
	}
	if o.Sink != nil && len(o.Sink.Key) > 0 {
		add("key=[%s]", logical.ColumnNames(o.Columns(), o.Sink.Key))
	}
	return strings.Join(parts, " ")
}

// properties returns the operator's properties as EXPLAIN prints them.
func (o *Operator) properties() string {
	var parts []string
	columns := o.Columns()
	if o.Unbounded {
		parts = append(parts, "unbounded", o.Changelog.String())
	}
	for _, key := range o.UniqueKeys {
		if len(key) == 0 {
			parts = append(parts, "one row")
		} else {
			parts = append(parts, "unique("+logical.ColumnNames(columns, key)+")")
		}
	}
	var timed []int
	for _, w := range o.Watermarks {
		timed = append(timed, w.Column)
	}
	if timed != nil {
		parts = append(parts, "watermark("+logical.ColumnNames(columns, timed)+")")
	}
	if o.HasTTL() {
		parts = append(parts, o.describeTTL())
	}
	if o.Parallelism > 0 {
		parts = append(parts, fmt.Sprintf("parallelism %d", o.Parallelism))
	}
	return strings.Join(parts, ", ")
}

// Notes returns a warning for each operator whose state grows for as long as the job runs.
func (p *Plan) Notes() (notes []string) {
	for _, o := range p.Operators {
		if what := o.growingState(); what != "" {
			notes = append(notes, o.Describe()+" stores "+what+", so its state grows without bound")
		}
	}
	return notes
}

// growingState describes the state of an operator that never expires, or returns "".
func (o *Operator) growingState() string {
	if o.HasTTL() && slices.Max(o.StateTTL) > 0 {
		return o.growingDespiteTTL()
	}
	switch n := o.Node.(type) {
	case *logical.Aggregate:
		if o.Kind == GroupAggregate && len(n.Keys) > 0 {
			return "every group"
		}
	case *logical.Rank:
		switch {
		case o.Kind == Deduplicate && len(n.Partition) > 0:
			return "the key of every partition"
		case o.Kind != TopN:
		case n.Limit == 0 || o.Inputs[0].From.Retracting() && !o.Monotonic:
			return "all input rows"
		case len(n.Partition) > 0:
			return "the first rows of every partition"
		}
	case *logical.Over:
		if o.Kind == StreamOver {
			return "all input rows"
		}
		if _, expires := n.Horizon(); o.Kind == TimeOver && !expires && len(n.Partition) > 0 {
			return "the frames of every partition"
		}
	case *logical.MatchRecognize:
		switch {
		case !o.Unbounded || len(n.Partition) == 0:
		case n.History() > 0:
			return "the last rows of every partition"
		case n.Pattern.Within == 0:
			return "the partial matches of every partition"
		}
	case *logical.Join:
		if o.Kind == LookupJoin {
			return "all rows of its right input"
		}
		if o.Kind == StreamJoin && o.Join.BuildSide < 0 {
			return "all rows of both inputs"
		}
	}
	return ""
}

// Explain returns the plan as text: a tree for each sink and for each build stage that no join probes, with
// one operator per line, followed by the [Plan.Notes].
func (p *Plan) Explain() string { return p.ExplainWith(nil) }

// ExplainWith is like [Plan.Explain], and appends the result of annotate, unless it is "", to each operator's line.
func (p *Plan) ExplainWith(annotate func(*Operator) string) string {
	e := &explainer{annotate: annotate, consumers: map[*Operator]int{}, labels: map[*Operator]int{}}
	for _, o := range p.Operators {
		for _, in := range o.Inputs {
			e.consumers[in.From]++
		}
	}
	for _, sink := range p.Sinks() {
		e.operator(sink, 0)
	}
	for _, o := range p.Operators {
		if o.Kind == HashBuild && e.consumers[o] == 0 { // Only expressions read it.
			e.operator(o, 0)
		}
	}
	for _, note := range p.Notes() {
		e.line(0, "note: "+note)
	}
	return e.text.String()
}

type explainer struct {
	text      strings.Builder
	annotate  func(*Operator) string
	consumers map[*Operator]int
	labels    map[*Operator]int // of the shared operators that have been printed
}

// maxIndent keeps the size of the text linear in the size of a very deep plan.
const maxIndent = 200

func (e *explainer) line(depth int, text string) {
	e.text.WriteString(strings.Repeat("  ", min(depth, maxIndent)) + text + "\n")
}

func (e *explainer) operator(o *Operator, depth int) {
	if label := e.labels[o]; label > 0 {
		e.line(depth, fmt.Sprintf("Reused @%d", label))
		return
	}
	text := o.Describe()
	if e.consumers[o] > 1 {
		e.labels[o] = len(e.labels) + 1
		text = fmt.Sprintf("@%d %s", e.labels[o], text)
	}
	// An operator that only passes its input's properties on does not repeat them.
	passes := slices.Contains([]Kind{Filter, Project, ExtremumFilter, HashBuild, Buffer}, o.Kind)
	if p := o.properties(); p != "" && !passes {
		text += "  {" + p + "}"
	}
	if e.annotate != nil {
		if a := e.annotate(o); a != "" {
			text += "  (" + a + ")"
		}
	}
	e.line(depth, text)
	for i, in := range o.Inputs {
		e.operator(in.From, e.exchange(o, i, depth+1))
	}
}

// exchange prints the exchange of an input, and returns the depth of the input's operator.
func (e *explainer) exchange(o *Operator, input, depth int) int {
	switch x := o.Inputs[input].Exchange; x {
	case Forward:
		return depth
	case Hash:
		keys := o.ExchangeKeys(input)
		if o.Sliced {
			keys = WithoutBounds(o.Slicing(), keys)
		}
		e.line(depth, "Exchange hash=["+logical.List(keys)+"]")
	default:
		e.line(depth, "Exchange "+string(x))
	}
	if _, ok := o.Node.(*logical.Aggregate); ok {
		depth++
		e.line(depth, "LocalAggregate")
	}
	return depth + 1
}
