package physical

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"

	"github.com/weirflow/weir/sql/logical"
)

// statePrefixes has the first part of the state id of each stateful kind of operator.
var statePrefixes = map[Kind]string{
	TableScan: "source", Values: "source", Expand: "sets", SessionWindow: "session",
	HashAggregate: "group", GroupAggregate: "group", WindowAggregate: "group",
	HashJoin: "join", StreamJoin: "join", WindowJoin: "join", LookupJoin: "join", IntervalJoin: "join", TemporalJoin: "join",
	Rank: "rank", TopN: "rank", WindowTopN: "rank", Over: "over", StreamOver: "over", WindowOver: "over",
	HashBuild: "build", BroadcastHashJoin: "probe", Buffer: "buffer",
	Sort: "sort", UpsertMaterialize: "newest", SinkKind: "sink",
	Deduplicate: "deduplicate", TemporalFilter: "filter", MaterializeExprs: "materialize", WindowOrder: "order",
	TimeSort: "sort", TimeOver: "over", MatchRecognize: "match", ChangelogNormalize: "upserts",
}

// stateID returns the id of the operator that computes n, or "" if it is stateless. These are the ids of a job's first
// run: when the job is edited, its operators inherit the ids of the stored plan.
func (b *builder) stateID(o *Operator, n logical.Node) string {
	id := statePrefixes[o.Kind]
	switch {
	case id == "":
		return ""
	case o.Sink != nil:
		id += "-rows"
	case o.Kind == TableScan:
		sum := sha256.Sum256([]byte(o.Node.(*logical.Scan).Name))
		id += "-" + hex.EncodeToString(sum[:8])
	case b.Legacy != nil:
		id += "-" + b.Legacy(n)
	default:
		id += "-state"
	}
	b.ids[id]++
	if b.ids[id] > 1 {
		return fmt.Sprintf("%s-%d", id, b.ids[id])
	}
	return id
}
