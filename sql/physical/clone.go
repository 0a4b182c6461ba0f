package physical

import "slices"

// Clone returns a copy of the plan whose operators can be modified. It shares their specifications.
func (p *Plan) Clone() *Plan {
	out := *p
	copies := make(map[*Operator]*Operator, len(p.Operators))
	out.Operators = nil
	for _, o := range p.Operators {
		c := *o
		c.Inputs = slices.Clone(o.Inputs)
		for i := range c.Inputs {
			c.Inputs[i].From = copies[c.Inputs[i].From]
		}
		copies[o], out.Operators = &c, append(out.Operators, &c)
	}
	return &out
}
