package exec

import (
	"slices"
	"strings"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/table"
)

// A job that starts from an older savepoint finds rows in its target that its state does not know. If the sink's
// committer detects that, the materializer emits its whole result again, and the sink deletes all other rows in the
// same commit; see [operator.Resyncer].

// upsertSink describes the sink of an upsert materializer. It is filled in when the sink is added to the graph.
type upsertSink struct {
	id   flow.OperatorID
	impl *operator.Impl
	// collated indicates that the target may regard different strings as the same key. A key that changes its spelling
	// and changes back must then be written again, because the sink may receive the deletion of the other spelling.
	collated bool
}

func (s *upsertSink) set(o *graph.Operator, sink *physical.Operator) {
	columns := sink.Columns()
	s.impl = o.Impl.(*operator.Impl)
	s.id, s.collated = o.ID, sink.Sink.Partitioned && o.Guarantee == graph.ExactlyOnce &&
		slices.ContainsFunc(sink.Sink.Key, func(i int) bool { return columns[i].Type.Kind == table.Text })
}

// offerResync tells the committer of the sink b.Op if its input can emit the whole result again. A materializer with a
// state TTL cannot: the sink would delete the rows whose state has expired.
func (b *build) offerResync() {
	in := b.Op.Inputs[0].From
	sink := b.upsertSinks[in]
	if sink == nil || sink.impl == nil || in.HasTTL() {
		return
	}
	committer := sink.impl.Sink.Committer
	sink.impl.Sink.Committer = func(ctx *operator.CommitterContext) (operator.Committer, error) {
		ctx.CanResync = true
		return committer(ctx)
	}
}

// resync emits the whole result if the sink has asked for it. A reconciliation writes every key anyway.
func (m *upsertMaterializer) resync() (err error) {
	if m.reconciling || !m.Resyncs(m.sink.id) {
		return nil
	}
	m.sent.Each(func(_ flow.Hash, _ string, _ struct{}, row *string) bool {
		err = m.emit(strings.Clone(*row), false)
		return err == nil
	})
	if err != nil {
		return err
	}
	return m.Send(m.build.Take())
}

// upsertCommitter returns the committer of a sink that follows a materializer. It warns if the sink cannot resync.
func upsertCommitter(to untypedSink) func(*operator.CommitterContext) (operator.Committer, error) {
	return func(ctx *operator.CommitterContext) (operator.Committer, error) {
		c, err := to.Committer(ctx)
		if _, resyncs := c.(operator.Resyncer); resyncs || err != nil || len(to.Info().Attrs) == 0 { // Only a target has attributes.
			return c, err
		}
		const remedy = "To get exactly the job's result, write to an empty target, and restart the job with --fresh"
		if ctx.Savepoint != nil {
			ctx.Log.Warn("the job starts from a savepoint. Keys that it wrote after that savepoint remain in the target "+
				"unless it writes them again. "+remedy, "sink", ctx.Name)
		} else if (ctx.Anew || ctx.Added) && ctx.Snapshot {
			ctx.Log.Warn("the job takes a new snapshot. If the target has keys from an earlier run that the snapshot lacks, "+
				"they remain. "+remedy, "sink", ctx.Name)
		}
		return c, nil
	}
}
