package logical

import "github.com/weirflow/weir/sql/parse"

// Analysis has the stream properties of each node of a plan.
type Analysis struct {
	of map[Node]Properties
	// prepare, if set, is called for each node with an unbounded result after its inputs have been analysed.
	prepare func(Node)
}

// Analyze derives the properties of a plan. It rejects a plan in which an operator needs the end of an unbounded input.
func Analyze(n Node) (*Analysis, error) {
	a := newAnalysis()
	_, err := a.add(n)
	return a, err
}

func newAnalysis() *Analysis {
	return &Analysis{of: map[Node]Properties{}}
}

// Of returns the properties of a node of the plan.
func (a *Analysis) Of(n Node) Properties { return a.of[n] }

func nodeAt(n Node) parse.Place {
	if p, ok := n.(interface{ At() parse.Place }); ok {
		return p.At()
	}
	return parse.Place{}
}

func (a *Analysis) add(n Node) (out Properties, err error) {
	var inputs []Properties
	_, unbounded := n.(*TemporalFilter)
	for _, child := range n.Children() {
		in, err := a.add(*child)
		if err != nil {
			return in, err
		}
		inputs = append(inputs, in)
		unbounded = unbounded || in.Unbounded
	}
	if scan, ok := n.(*Scan); ok {
		p := scan.Properties()
		out.Unbounded, out.Retracting = p.Unbounded, p.Retracting
	} else if unbounded {
		if a.prepare != nil {
			a.prepare(n)
		}
		if out, err = a.derive(n, inputs); err != nil {
			return out, err
		}
		out.Unbounded = true
	}
	a.of[n] = out
	return out, nil
}
