package exec

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/engine/sharedsource"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/exec/opgraph"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// sharedScan is a scan whose source also serves other scans.
type sharedScan struct {
	member int
	own    operator.SourceInfo // of the source that it would have alone
	from   []graph.Edge
}

// onlyMember stands for a scan that has its source to itself, so that its chunks have no tags.
const onlyMember = -1

// share adds the shared source if b.Op is the first of several scans that name one. Without checkpoints, scans that cannot share
// get sources of their own, which then use temporary slots.
func (b *build) share() error {
	scans := b.shared[b.Op.SharedSource()]
	if len(scans) < 2 || scans[0] != b.Op {
		return nil
	}
	var await []int
	var obstacle error
	members := make([]operator.Source[table.Chunk], len(scans))
	for i, o := range scans {
		n := o.Node.(*logical.Scan)
		var err error
		if members[i], err = b.validSource(o); err != nil {
			return err
		}
		if _, ok := members[i].(sharedsource.Source); !ok {
			obstacle = fmt.Errorf("%s has the option history", n.TableName())
		} else if o.EventTime != nil {
			obstacle = fmt.Errorf("%s has a watermark", n.TableName())
		}
		await = append(await, o.Await...)
	}
	var merged operator.Source[table.Chunk]
	if obstacle == nil {
		merged, obstacle = members[0].(sharedsource.Source).Merge(members)
	}
	switch n := b.Op.Node.(*logical.Scan); {
	case obstacle != nil && !b.Checkpoints:
		return nil
	case obstacle != nil:
		return parse.Errorf(n.Place, n.TableName(), "cannot share its source with the job's other tables, because %v", obstacle).
			Instead("remove the difference, or give that table another %s", b.Op.SharedOption())
	}
	slices.Sort(await)
	from := b.source(merged, nil, operator.BadPolicy{Remedy: "correct or remove the record"}, slices.Compact(await))
	b.Producer(from[0]).Name = fmt.Sprintf("%s of %d tables (%s)", b.Op.Kind, len(scans), merged.Info().Kind)
	for i, o := range scans {
		b.sharedScans[o] = &sharedScan{member: i, own: members[i].Info(), from: from}
	}
	return nil
}

// sharedScan adds the operator that takes the rows of b.Op from the shared source.
func (b *build) sharedScan(s *sharedScan) ([]graph.Edge, error) {
	b.noteCDC(s.own)
	supervisor := b.supervisors[b.Op]
	o, err := opgraph.Chained(b.Builder, "scan", "", slices.Clone(s.from), func() (*scanSelector, error) {
		return &scanSelector{member: s.member, supervisor: supervisor}, nil
	})
	if err != nil {
		return nil, err
	}
	o.IDName = "scan " + strings.TrimPrefix(b.Op.Node.(*logical.Scan).Name, logical.ConnectorSchema+".")
	return b.Add(b.Describe(o), opgraph.ChunkEdge), nil
}

// scanSelector forwards the chunks of one member of a shared source.
type scanSelector struct {
	base.Operator[table.Chunk]
	member     int
	supervisor sharedsource.Supervisor // or nil
}

// Barrier relies on the operator being chained to the source.
func (s *scanSelector) Barrier(b flow.Barrier) ([]byte, error) {
	if s.supervisor != nil {
		s.supervisor.Barrier(s.Subtask, b.Epoch)
	}
	return nil, nil
}

func (s *scanSelector) Inlet(flow.Port) any { return s }

func (s *scanSelector) Receive(b *flow.Batch[table.Chunk]) error {
	for _, c := range b.Values {
		member := s.member
		if member != onlyMember {
			c, member = sharedsource.Untag(c)
		}
		if member == s.member {
			s.Metrics.RecordsIn.Add(int64(c.Len()))
			if err := s.Send(c); err != nil {
				return err
			}
		}
	}
	return nil
}
