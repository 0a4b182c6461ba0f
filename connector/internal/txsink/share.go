package txsink

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/weirflow/weir/connector/internal/claim"
	"github.com/weirflow/weir/connector/internal/resync"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/unpack"
	"github.com/weirflow/weir/operator"
)

// Part is the pre-commit data of one writer, with the fields that the formats of all sinks have in common.
type Part struct {
	Job      string              `msgpack:"job"`
	Operator string              `msgpack:"operator"`
	Attempt  flow.Attempt        `msgpack:"attempt"`
	Subtask  int                 `msgpack:"subtask"`
	Records  int64               `msgpack:"records"`
	Complete resync.Completeness `msgpack:"complete"`
	Data     []byte              `msgpack:"-"`
}

func decodePart(data []byte) (p Part, _ claim.Writer, _ error) {
	if err := unpack.Unmarshal(data, &p); err != nil {
		return p, claim.Writer{}, fmt.Errorf("cannot decode the pre-commit data: %w", err)
	}
	p.Data = data
	return p, claim.Writer{Origin: claim.Origin{Job: p.Job, Operator: p.Operator}, Attempt: p.Attempt, Subtask: p.Subtask}, nil
}

// Records counts the records of some pre-commit data.
func Records(all [][]byte) (n int64, _ error) {
	for _, data := range all {
		p, _, err := decodePart(data)
		if err != nil {
			return 0, err
		}
		n += p.Records
	}
	return n, nil
}

// Share is what one sink contributes to a transaction.
type Share struct {
	claim.Group[Part]
	// Parts are those that the marker does not cover, or all before it is locked.
	Parts  []Part
	member int
}

// Shares groups the pre-commit data of a sink by their origins.
func Shares(all []operator.Committable) (shares []Share, _ error) {
	groups, err := claim.Groups(all, decodePart)
	for _, g := range groups {
		parts, _ := g.Unwritten(func(claim.Mark) (bool, error) { return false, nil }) // The function cannot fail.
		shares = append(shares, Share{Group: g, Parts: parts})
	}
	return shares, err
}

// Last returns the marker of the last checkpoint in some shares.
func Last(shares []Share) claim.Mark {
	return slices.MaxFunc(shares, func(a, b Share) int { return cmp.Compare(a.Last().Epoch, b.Last().Epoch) }).Last()
}

// Runs passes over staged rows, in the same order every time. reject applies the bad-record policy to one of them.
type Runs func(do func(rows *flow.Rows, reject func(i int, err error) error) error) error

// Stage is implemented by the committer of a connector.Sink with transactions, so that another [Sink] can use its writers.
type Stage interface {
	Sink
	Runs(ctx context.Context, s *Share) Runs
}
