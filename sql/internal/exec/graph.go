package exec

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/eval"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/sql/internal/rowenc"
	"github.com/weirflow/weir/table"
)

// Scanner is a table that can be read: its columns by their names, in this order.
type Scanner interface {
	logical.Table
	Scan(columns []string) operator.Source[table.Chunk]
}

// The types of records, as a graph names them.
const (
	chunkType   = "table.Chunk"
	groupedType = "exec.Grouped"
	packedType  = "exec.Packed"
)

// Build makes the graph of a plan whose rows go to a target. An order, and a bound of the number of rows, are the part of who has the result: see [Result].
func Build(name string, n logical.Node, to Target) (*graph.Graph, error) {
	if s, ok := n.(*logical.Sort); ok {
		n = s.Input
	}
	s, err := logical.Analyze(n)
	if err != nil {
		return nil, err
	}
	return BuildStreams(name, n, s, to)
}

// BuildBrief is Build for a job that ends, and keeps nothing beyond that. room is how many bytes of memory its tasks have together for one step; 0: what it keeps fits.
func BuildBrief(name string, n logical.Node, room int64, to Target) (*graph.Graph, error) {
	if s, ok := n.(*logical.Sort); ok {
		n = s.Input
	}
	s, err := logical.Analyze(n)
	if err != nil {
		return nil, err
	}
	b := newBuild(&graph.Graph{Name: name}, s)
	b.brief, b.room = true, room
	return b.all(n, to)
}

// BuildStreams is Build for a plan whose streams are known.
func BuildStreams(name string, n logical.Node, s *logical.Analysis, to Target) (*graph.Graph, error) {
	return newBuild(&graph.Graph{Name: name}, s).all(n, to)
}

func newBuild(g *graph.Graph, s *logical.Analysis) *build {
	return &build{g: g, streams: s, times: map[*logical.Scan]*timing{}, groups: map[alike][]graph.Edge{}}
}

func (b *build) all(n logical.Node, to Target) (*graph.Graph, error) {
	if err := b.into(n, to); err != nil {
		return nil, err
	}
	return b.g, b.g.AssignIDs()
}

func (b *build) into(n logical.Node, to Target) error {
	b.whole = b.streams.Of(n).Unbounded
	b.shared, b.sources = logical.Shared(n), map[string][]graph.Edge{}
	rows, err := b.node(n)
	if err != nil {
		return err
	}
	return to(b, rows)
}

type build struct {
	g       *graph.Graph
	streams *logical.Analysis
	times   map[*logical.Scan]*timing
	// Of tables that are read once for several steps: the columns, and the source.
	shared  map[string][]string
	sources map[string][]graph.Edge
	// groups are those of streams, which are made once where a query of WITH or a view is named twice.
	groups map[alike][]graph.Edge
	// See BuildBrief.
	brief bool
	room  int64
	// whole says that there is a stream. Where such a job is stopped the streams end, and tables are read on to their ends: what was read of the streams is joined with
	// all of them. A job over tables alone ends where it is.
	whole bool
}

// named gives an operator an id by which what it keeps is found again, whatever stands beside it in the query.
func (b *build) named(o *graph.Operator, name string) *graph.Operator {
	id := o.Kind + "-" + name
	for n := 2; b.g.Operator(flow.OperatorID(id)) != nil; n++ {
		id = fmt.Sprintf("%s-%s-%d", o.Kind, name, n)
	}
	o.ID, o.UserID = flow.OperatorID(id), true
	return o
}

// add adds an operator, and returns the edges on which its rows come.
func (b *build) add(o *graph.Operator, out operator.Edge) []graph.Edge {
	if o.ID == "" {
		o.ID = flow.OperatorID(fmt.Sprintf("#%d", len(b.g.Operators)))
	}
	if out != nil {
		o.Outputs = append([]graph.Output{{Type: chunkType, Impl: out}}, o.Outputs...)
	}
	if impl, ok := o.Impl.(*operator.Impl); ok && b.whole {
		made := impl.New
		impl.New = func() operator.Operator {
			o := made()
			if s, ok := o.(interface{ hasWhole() }); ok {
				s.hasWhole()
			}
			return o
		}
	}
	b.g.Operators = append(b.g.Operators, o)
	return []graph.Edge{{From: o.ID}}
}

var chunks = operator.EdgeOf[table.Chunk]()

// inChain adds an operator of one input in the chain of that. make makes an instance: it is tried at once, for what is wrong to be told here.
func inChain[O operator.Operator](b *build, kind, shows string, in []graph.Edge, make func() (O, error)) ([]graph.Edge, *graph.Operator, error) {
	if _, err := make(); err != nil {
		return nil, nil, err
	}
	in, parallelism := b.beside(in)
	o := &graph.Operator{Name: kind, Kind: kind, Parallelism: parallelism, Inputs: []graph.Input{{Name: "in", Type: chunkType, Edges: in}},
		Impl: &operator.Impl{New: func() operator.Operator { return eval.Must(make()) }}}
	if shows != "" {
		o.Attrs = []graph.Attr{{Key: "does", Value: shows}}
	}
	return b.add(o, chunks), o, nil
}

// beside says how many tasks an operator has that takes these edges: as many as those before it, to be in their chain. Where they differ the rows are dealt out.
func (b *build) beside(in []graph.Edge) ([]graph.Edge, int) {
	parallelism := b.g.Operator(in[0].From).Parallelism
	for _, e := range in {
		if b.g.Operator(e.From).Parallelism == parallelism {
			continue
		}
		dealt := slices.Clone(in)
		for i := range dealt {
			dealt[i].Exchange.Kind = graph.Rebalance
		}
		return dealt, 0
	}
	return in, parallelism
}

func (b *build) node(n logical.Node) (out []graph.Edge, err error) {
	switch n := n.(type) {
	case *logical.Scan:
		return b.scan(n)
	case *logical.Watermark:
		return b.timed(n)
	case *logical.Values:
		return b.source(&given{n}, nil, b.streams.Name(n), b.whole), nil
	case *logical.Filter:
		if b.sifter(n) != nil {
			return b.sift(n, nil)
		}
		in, err := b.node(n.Input)
		if err != nil {
			return nil, err
		}
		out, _, err = inChain(b, "filter", n.Predicate.String(), in, func() (*filter, error) { return newFilter(n) })
		return out, err
	case *logical.Project:
		in, err := b.below(n)
		if err != nil {
			return nil, err
		}
		out, _, err = inChain(b, "select", "", in, func() (*project, error) { return newProject(n) })
		return out, err
	case *logical.Rank:
		return b.rank(n)
	case *logical.TimeWindow:
		in, err := b.node(n.Input)
		if err != nil {
			return nil, err
		}
		out, _, err = inChain(b, "windows", "", in, func() (*windows, error) { return &windows{of: n}, nil })
		return out, err
	case *logical.SessionWindow:
		return b.sessions(n)
	case *logical.Union:
		in, err := b.inputs(n)
		if err != nil {
			return nil, err
		}
		out, o, err := inChain(b, "union", "", in, func() (*union, error) { return &union{}, nil })
		if err == nil && b.streams.Of(n).Retracting && o.Inputs[0].Edges[0].Exchange.Kind == graph.Rebalance {
			o.Parallelism = 1 // dealt out, a row might be taken back before it comes
		}
		return out, err
	case *logical.Aggregate:
		return b.group(n)
	case *logical.Join:
		return b.join(n)
	}
	return b.more(n)
}

// inputs builds what a union reads, and unions among that.
func (b *build) inputs(n *logical.Union) (all []graph.Edge, err error) {
	for _, in := range n.Inputs {
		of := b.node
		if inner, ok := in.(*logical.Union); ok {
			of = func(logical.Node) ([]graph.Edge, error) { return b.inputs(inner) }
		}
		edges, err := of(in)
		if err != nil {
			return nil, err
		}
		all = append(all, edges...)
	}
	return all, nil
}

func (b *build) scan(n *logical.Scan) ([]graph.Edge, error) {
	if f, ok := n.Table.(*Feed); ok {
		return f.scan(b, n), nil
	}
	t, ok := n.Table.(Scanner)
	if !ok {
		return nil, parse.Errorf(n.Place, n.Name, "is a table that cannot be read")
	}
	all, shared := b.shared[n.Name]
	if !shared {
		return b.read(n, t.Scan(namesOf(n)))
	}
	if b.sources[n.Name] == nil {
		var err error
		if b.sources[n.Name], err = b.read(n, t.Scan(all)); err != nil {
			return nil, err
		}
	}
	own := &logical.Project{}
	for _, c := range n.Columns() {
		own.Items = append(own.Items, logical.Item{Expr: &logical.Column{Index: slices.Index(all, c.Name), Name: c.Name, DataType: c.Type}, Name: c.Name})
	}
	out, _, err := inChain(b, "select", "", slices.Clone(b.sources[n.Name]), func() (*project, error) { return newProject(own) })
	return out, err
}

func namesOf(n logical.Node) (names []string) {
	for _, c := range n.Columns() {
		names = append(names, c.Name)
	}
	return names
}

// read adds the source of a table.
func (b *build) read(n *logical.Scan, src operator.Source[table.Chunk]) ([]graph.Edge, error) {
	if v, ok := src.(interface{ Validate() error }); ok {
		if err := v.Validate(); err != nil {
			return nil, &parse.Error{Place: n.Place, Word: n.Name, Reason: "cannot be read: " + err.Error()}
		}
	}
	if src.Info().Unbounded && !b.streams.Of(n).Unbounded {
		return nil, parse.Errorf(n.Place, n.Name, "has no end, of which its connector did not tell")
	}
	sum := sha256.Sum256([]byte(n.Name)) // where it has come to does not depend on the columns
	return b.source(src, b.times[n], hex.EncodeToString(sum[:8]), b.whole && !b.streams.Of(n).Unbounded), nil
}

func (b *build) source(src operator.Source[table.Chunk], t *timing, name string, whole bool) []graph.Edge {
	info := src.Info()
	return b.add(b.named(&graph.Operator{Name: info.Kind, Kind: graph.KindSource, Attrs: info.Attrs, Unbounded: info.Unbounded,
		Impl: &operator.Impl{
			New: func() operator.Operator {
				return operator.NewSource(operator.SourceConfig[table.Chunk]{Source: src, Watermark: t.strategy(&info), Whole: whole})
			},
			Source: &operator.SourceImpl{Assign: info.Assign, Enumerator: src.Enumerator},
		}}, name), chunks)
}

// alike is what steps have in common that are made of one piece of text, and do the same.
type alike struct {
	at   parse.Place
	name string
}

func (b *build) group(n *logical.Aggregate) ([]graph.Edge, error) {
	same := alike{n.Place, b.streams.Name(n)}
	if made := b.groups[same]; made != nil {
		return slices.Clone(made), nil
	}
	in, err := b.node(n.Input)
	if err != nil {
		return nil, err
	}
	keys := ""
	for i, k := range n.Keys {
		if i > 0 {
			keys += ", "
		}
		keys += k.Expr.String()
	}
	if b.streams.Of(n.Input).Unbounded {
		made, err := b.running(n, in, keys)
		b.groups[same] = slices.Clone(made)
		return made, err
	}
	if b.tallies(n) {
		return b.tally(n, in, keys)
	}
	combined, o, err := inChain(b, "combine", keys, in, func() (*combiner, error) { return newCombiner(n) })
	if err != nil {
		return nil, err
	}
	o.Outputs[0] = graph.Output{Type: groupedType, Impl: operator.EdgeOf[Grouped]()}
	combined[0].Exchange = graph.Exchange{Kind: graph.Hash, Key: "string", Impl: hashOf(func(g *Grouped) string { return g.Key })}
	g := &graph.Operator{Name: "group", Kind: "group", Inputs: []graph.Input{{Name: "in", Type: groupedType, Edges: combined}},
		States: []graph.State{{Name: "groups", Kind: "value", Key: "string", Value: "exec.group"}, {Name: "once", Kind: "value", Key: "string", Value: "uint64"}},
		Impl:   &operator.Impl{New: func() operator.Operator { return newGrouper(n) }}}
	if len(n.Keys) == 0 {
		g.Parallelism = 1 // there is one group
	}
	return b.add(b.named(g, b.streams.Name(n)), chunks), nil
}

func (b *build) join(n *logical.Join) ([]graph.Edge, error) {
	if heldBy(n) != nil {
		in, err := b.node(n.Left)
		if err != nil {
			return nil, err
		}
		out, _, err := inChain(b, "lookup", "", in, func() (*broadcastJoin, error) { return newBroadcastJoin(n) })
		return out, err
	}
	o := &graph.Operator{Name: "join", Kind: "join", Attrs: []graph.Attr{{Key: "kind", Value: n.Kind.String()}},
		States: []graph.State{{Name: "left", Kind: "value", Key: "string", Value: "[]string"}, {Name: "right", Kind: "value", Key: "string", Value: "[]string"}}}
	if n.Residual != nil {
		if _, err := eval.Compile(n.Residual, false); err != nil {
			return nil, err
		}
	}
	made := func() pairing {
		if n.Residual != nil {
			return newMatcher(n)
		}
		return newJoiner(n)
	}
	switch {
	case b.streams.Of(n).Unbounded:
		b.meeting(n, o)
	case b.room > 0:
		o.States, o.Impl = nil, &operator.Impl{New: func() operator.Operator { return &graceHashJoin{pairing: made(), room: b.room} }}
	default:
		o.Impl = &operator.Impl{New: func() operator.Operator { return made() }}
	}
	if err := b.sides(n, o); err != nil {
		return nil, err
	}
	return b.add(b.named(o, b.streams.Name(n)), chunks), nil
}

// sides builds the inputs of a join's operator.
func (b *build) sides(n *logical.Join, o *graph.Operator) error {
	for side, from := range []logical.Node{n.Left, n.Right} {
		in, err := b.node(from)
		if err != nil {
			return err
		}
		keys, name, lonely := n.LeftKeys, "left", byte(0)
		if side == 1 {
			keys, name = n.RightKeys, "right"
		}
		if comesAlone(n.Kind, side, false) {
			lonely = byte(2 + side)
		}
		packed, err := b.pack(in, func() (*packer, error) { return newPacker(from.Columns(), keys, lonely) })
		if err != nil {
			return err
		}
		o.Inputs = append(o.Inputs, graph.Input{Name: name, Type: packedType, Edges: packed})
	}
	return nil
}

// pack makes records of rows, which go to the task of their key.
func (b *build) pack(in []graph.Edge, make func() (*packer, error)) ([]graph.Edge, error) {
	packed, p, err := inChain(b, "pack", "", in, make)
	if err != nil {
		return nil, err
	}
	byPacked(p, packed)
	return packed, nil
}

// packedHash hashes the keys of packed rows.
var packedHash = hashOf(func(p *rowenc.Encoded) string { return p.Key })

// byPacked sends what an operator packs to the tasks of its keys.
func byPacked(o *graph.Operator, packed []graph.Edge) {
	o.Outputs[0] = graph.Output{Type: packedType, Impl: operator.EdgeOf[rowenc.Encoded]()}
	packed[0].Exchange = graph.Exchange{Kind: graph.Hash, Key: "string", Impl: packedHash}
}

// partitions makes records of a node's rows, which go to the task of their partition.
func (b *build) partitions(n logical.Node, by []int) ([]graph.Edge, error) {
	in, err := b.node(n)
	if err != nil {
		return nil, err
	}
	return b.packBy(in, n.Columns(), by)
}

// packBy packs rows by some of their columns.
func (b *build) packBy(in []graph.Edge, columns []table.Column, by []int) ([]graph.Edge, error) {
	keys := make([]logical.Expr, len(by))
	for i, c := range by {
		keys[i] = &logical.Column{Index: c, Name: columns[c].Name, DataType: columns[c].Type}
	}
	return b.pack(in, func() (*packer, error) { return newPacker(columns, keys, 1) })
}

func (b *build) rank(n *logical.Rank) ([]graph.Edge, error) {
	packed, err := b.partitions(n.Input, n.Partition)
	if err != nil {
		return nil, err
	}
	o := &graph.Operator{Name: n.Name, Kind: "rank", Inputs: []graph.Input{{Name: "in", Type: packedType, Edges: packed}},
		States: []graph.State{{Name: "rows", Kind: "value", Key: "string", Value: "[]string"}},
		Impl:   &operator.Impl{New: func() operator.Operator { return newRanker(n) }}}
	if s := b.streams; s.Of(n).Unbounded {
		if len(s.WatermarkPartitions(n.Input, n.Partition)) > 0 {
			o.States = append(o.States, ends)
		}
		o.Impl = &operator.Impl{New: func() operator.Operator { return newStreamTopN(n, s) }}
	}
	return b.add(b.named(o, b.streams.Name(n)), chunks), nil
}
