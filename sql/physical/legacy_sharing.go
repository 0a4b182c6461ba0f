package physical

import (
	"slices"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
)

// legacySharing reproduces the sharing of a job that was stored without a physical plan, whose checkpoints have one
// state for each of these operators: an aggregation over a stream that occurs several times with the same position and
// id, and the source of a changelog table without event time.
type legacySharing struct {
	columns    map[string][]int // for each shared table, the columns that any scan reads
	sources    map[string]*Operator
	aggregates map[legacyAggregate]*Operator
}

type legacyAggregate struct {
	at parse.Place
	id string
}

func newLegacySharing(root logical.Node) *legacySharing {
	l := &legacySharing{columns: map[string][]int{}, sources: map[string]*Operator{}, aggregates: map[legacyAggregate]*Operator{}}
	scans := map[string]int{}
	timed := map[string]bool{}
	logical.Walk(root, func(n logical.Node) {
		switch n := n.(type) {
		case *logical.Watermark:
			if scan, _ := n.Source(); scan != nil {
				timed[scan.Name] = true
			}
		case *logical.Scan:
			if n.Properties().Retracting {
				scans[n.Name]++
				l.columns[n.Name] = appendNew(l.columns[n.Name], n.Projection)
			}
		}
	})
	for name, count := range scans {
		if count < 2 || timed[name] {
			delete(l.columns, name)
		}
	}
	return l
}

// appendNew appends the elements of more that the list does not have yet.
func appendNew(list, more []int) []int {
	has := make(map[int]bool, len(list))
	for _, v := range list {
		has[v] = true
	}
	for _, v := range more {
		if !has[v] {
			list = append(list, v)
			has[v] = true
		}
	}
	return list
}

// legacyNode is node for a plan with legacy sharing.
func (b *builder) legacyNode(n logical.Node) (o *Operator, err error) {
	switch n := n.(type) {
	case *logical.Scan:
		if columns, shared := b.legacy.columns[n.Name]; shared {
			return b.legacyScan(n, columns), nil
		}
	case *logical.Aggregate:
		key := legacyAggregate{n.Place, b.Legacy(n)}
		if o = b.legacy.aggregates[key]; o == nil || !o.Unbounded {
			o, err = b.choose(n)
			b.legacy.aggregates[key] = o
		}
		return o, err
	}
	return b.choose(n)
}

// legacyScan projects the columns of a scan from the shared source of its table.
func (b *builder) legacyScan(n *logical.Scan, columns []int) *Operator {
	source := b.legacy.sources[n.Name]
	if source == nil {
		all := *n
		all.Projection = columns
		source = b.add(&Operator{Kind: TableScan, Node: &all}, n)
		b.legacy.sources[n.Name] = source
	}
	p, items := &logical.Project{Input: &Row{source.Columns()}}, logical.Identity(source.Columns())
	for _, c := range n.Projection {
		p.Items = append(p.Items, items[slices.Index(columns, c)])
	}
	return b.add(&Operator{Kind: Project, Node: p, Inputs: []Input{{source, Forward}}}, n)
}
