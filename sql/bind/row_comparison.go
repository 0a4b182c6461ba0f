package bind

import (
	"cmp"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
)

// rowComparison binds a comparison of two row values, field by field.
func (s *scope) rowComparison(e *parse.Binary, l, r *parse.Row) (out logical.Expr, err error) {
	if len(l.Parts) != len(r.Parts) {
		return nil, parse.Errorf(e.Place, e.Op, "compares rows of %d and %d values", len(l.Parts), len(r.Parts)).WithState(parse.SyntaxError)
	}
	if e.Op != "=" && e.Op != "<>" && len(l.Parts) > 0 {
		return s.rowOrder(e, l.Parts, r.Parts)
	}
	for i := range l.Parts {
		pair, err := s.bindAll([]parse.Expr{l.Parts[i], r.Parts[i]})
		if err != nil {
			return nil, err
		}
		equal, err := s.operator(e.Place, "=", pair[0], pair[1])
		if err != nil {
			return nil, err
		}
		if out == nil {
			out = equal
		} else {
			out = logical.BoolCall(e.Place, "and", out, equal)
		}
	}
	return negated(out, e.Op == "<>"), nil
}

// rowOrder binds (a, b) < (x, y) as a <= x AND (a < x OR b < y), of which a scan can use the first part.
func (s *scope) rowOrder(e *parse.Binary, l, r []parse.Expr) (logical.Expr, error) {
	compare := func(op string) (logical.Expr, error) {
		pair, err := s.bindAll([]parse.Expr{l[0], r[0]})
		if err != nil {
			return nil, err
		}
		return s.operator(e.Place, op, pair[0], pair[1])
	}
	if len(l) == 1 {
		return compare(e.Op)
	} else if len(l) > parse.MaxDepth {
		return nil, parse.Errorf(e.Place, e.Op, "compares rows of more than %d values", parse.MaxDepth).WithState(parse.StatementTooComplex)
	}
	loose, looseErr := compare(e.Op[:1] + "=")
	strict, strictErr := compare(e.Op[:1])
	rest, err := s.rowOrder(e, l[1:], r[1:])
	if err := cmp.Or(strictErr, looseErr, err); err != nil {
		return nil, err
	}
	return logical.BoolCall(e.Place, "and", loose, logical.BoolCall(e.Place, "or", strict, rest)), nil
}
