package physical

import (
	"strings"
	"time"

	"github.com/weirflow/weir/sql/logical"
)

// canExpire reports whether a state TTL applies to an operator: whether it has state that time does not bound otherwise.
func (o *Operator) canExpire() bool {
	switch o.Kind {
	case StreamJoin:
		return o.Join.BuildSide < 0
	case GroupAggregate, TopN, Deduplicate, StreamOver, TimeOver, MatchRecognize, MaterializeExprs, UpsertMaterialize:
		return true
	}
	return false
}

// HasTTL reports whether the operator has a state TTL, or had one before the job was edited.
func (o *Operator) HasTTL() bool { return len(o.StateTTL) > 0 }

// TTL returns the state TTL of an input in microseconds, or 0 if its state does not expire.
func (o *Operator) TTL(input int) int64 {
	if !o.HasTTL() {
		return 0
	}
	return o.StateTTL[input]
}

// assignTTL sets the state TTL of each operator from its hints and the session's TTL. A materializer stores the rows
// of the operators upstream, and has the longest of their TTLs.
func (p *Plan) assignTTL(session int64) {
	longest := map[*Operator]int64{} // of an operator and those upstream of it
	for _, o := range p.Operators {
		ttl, hints := make([]int64, len(o.Inputs)), logical.TTLHints(o.Node)
		for i, in := range o.Inputs {
			switch {
			case !o.canExpire() || !in.From.Unbounded: // The rows of a bounded table are not written again.
			case o.Kind == StreamJoin && in.From.Unique(nil): // Neither is the only row of a global aggregation.
			case hints != nil:
				ttl[i] = hints[i].Or(session)
			case o.Kind == MatchRecognize:
				ttl[i] = session
			default:
				ttl[i] = max(session, longest[in.From])
			}
			longest[o] = max(longest[o], longest[in.From], ttl[i])
			if ttl[i] > 0 {
				o.StateTTL = ttl
			}
		}
	}
}

// DescribeTTL formats a state TTL.
func DescribeTTL(microseconds int64) string {
	if microseconds == 0 {
		return "none"
	}
	return (time.Duration(microseconds) * time.Microsecond).String()
}

func (o *Operator) describeTTL() string {
	var all []string
	for _, ttl := range o.StateTTL {
		all = append(all, DescribeTTL(ttl))
	}
	return "ttl(" + strings.Join(all, ", ") + ")"
}

// growingDespiteTTL is growingState for an operator with a TTL.
func (o *Operator) growingDespiteTTL() string {
	for i, in := range o.Inputs {
		if in.From.Unbounded && o.TTL(i) == 0 && !in.From.Unique(nil) {
			return "all rows of its " + [2]string{"left", "right"}[i] + " input"
		}
	}
	if n, ok := o.Node.(*logical.Rank); ok && o.Kind == TopN && n.Limit == 0 {
		return "all rows of its active partitions"
	}
	return ""
}
