package logical

import "cmp"

// TTLHint is the state TTL that a STATE_TTL hint gives an input of an operator, in microseconds. It is 0 without a hint.
type TTLHint int64

// NeverExpires is the hint for state that is kept whatever the session's TTL is.
const NeverExpires TTLHint = -1

// Or returns the TTL that applies if the session has the given one. 0 means no expiry.
func (h TTLHint) Or(session int64) int64 { return max(cmp.Or(int64(h), session), 0) }

// TTLHints returns the hint for each input of a node, or nil if the node takes no hints.
func TTLHints(n Node) []*TTLHint {
	switch n := n.(type) {
	case *Join:
		return []*TTLHint{&n.TTL[0], &n.TTL[1]}
	case *Aggregate:
		return []*TTLHint{&n.TTL}
	case *Rank:
		return []*TTLHint{&n.TTL}
	case *Over:
		return []*TTLHint{&n.TTL}
	}
	return nil
}
