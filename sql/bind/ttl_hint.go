package bind

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/internal/base/lazyregexp"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
)

// zeroDuration matches a duration of 0 in any unit.
var zeroDuration = lazyregexp.New(`^0+ *[a-z]*$`)

// ParseTTL parses a state TTL, such as '1 d'. As in Flink, the default unit is the millisecond, and 0 means no expiry.
func ParseTTL(text string) (time.Duration, error) {
	if text = strings.ToLower(strings.TrimSpace(text)); zeroDuration.MatchString(text) {
		return 0, nil
	}
	if strings.Trim(text, "0123456789") == "" {
		text += " ms"
	}
	ttl, err := connector.ParseDuration(text)
	if err != nil || ttl < time.Millisecond {
		return 0, errors.New("it must be a duration of at least 1 ms, such as '36 h' or '7 d', or '0' for no expiry")
	}
	return ttl, nil
}

// ttlHint is an entry of the STATE_TTL hint of the SELECT that is being bound.
type ttlHint struct {
	parse.TTLHint
	ttl  logical.TTLHint
	rows logical.Node // the table that it names, once that is bound
	used bool
}

// hintedSelect binds a SELECT, and gives its operators the TTLs of its hint.
func (p *binder) hintedSelect(q *parse.Select, by []parse.Order) (n logical.Node, o order, err error) {
	defer func(outer []*ttlHint) { p.hints = outer }(p.hints)
	p.hints = nil
	for _, h := range q.TTL {
		ttl, err := ParseTTL(h.Duration)
		if err != nil {
			return nil, o, parse.Errorf(h.Place, h.Duration, "is not a valid state TTL: %v", err)
		}
		p.hints = append(p.hints, &ttlHint{TTLHint: h, ttl: cmp.Or(logical.TTLHint(ttl.Microseconds()), logical.NeverExpires)})
	}
	if n, o, err = p.selectClause(q, by); err != nil || p.hints == nil || !logical.HasUnboundedInput(n) {
		return n, o, err
	}
	p.applyHints(n)
	for _, h := range p.hints {
		switch {
		case h.rows == nil:
			return nil, o, parse.Errorf(h.Place, h.Table, "is in STATE_TTL, but is not a table in the FROM clause of this SELECT").
				Instead("name each table once, by its alias if it has one")
		case !h.used:
			return nil, o, parse.Errorf(h.Place, h.Table, "is in STATE_TTL, but no join, aggregation or window function of this SELECT stores it").
				Instead("move the hint to the SELECT that does, or use SET 'table.exec.state.ttl'")
		}
	}
	return n, o, nil
}

// relation binds a table reference, and notes it if a hint names it.
func (p *binder) relation(f parse.From) (logical.Node, *scope, error) {
	n, s, err := p.tableReference(f)
	if _, isJoin := f.(*parse.Join); err != nil || isJoin || len(s.names) == 0 {
		return n, s, err
	}
	if i := slices.IndexFunc(p.hints, func(h *ttlHint) bool { return s.names[0].hasQualifier(h.Table) }); i >= 0 {
		p.hints[i].rows = n
	}
	return n, s, nil
}

// applyHints sets the TTL of the operators above each hinted table, up to the first join that combines its columns with
// those of another. It returns the hint that applies to the output of n, or nil.
func (p *binder) applyHints(n logical.Node) (out *ttlHint) {
	if i := slices.IndexFunc(p.hints, func(h *ttlHint) bool { return h.rows == n }); i >= 0 {
		return p.hints[i]
	}
	fields := logical.TTLHints(n)
	for i, in := range slices.Backward(n.Children()) {
		if out = p.applyHints(*in); out != nil && fields != nil {
			*fields[i] = out.ttl
			out.used = true
		}
	}
	if j, ok := n.(*logical.Join); ok && j.Kind != logical.Semi && j.Kind != logical.Anti {
		return nil
	}
	return out
}
