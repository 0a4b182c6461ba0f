package lake

import (
	"context"
	"fmt"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/engine/afterrestore"
	"github.com/weirflow/weir/operator"
)

// Resume decides how a job that restored one checkpoint continues when the table's commit marker records a different
// one. anew reports that the marker must be reset, because the job starts from scratch and numbers its checkpoints from
// the beginning.
func Resume(ctx context.Context, kind, table string, there, restored flow.Epoch) (anew bool, err error) {
	if there <= restored || restored == 0 {
		return there > restored, afterrestore.Check(ctx, kind+": the table "+table, there, restored)
	}
	return false, flow.CodeTargetDiverged.Wrap(&flow.Failure{Domain: flow.DomainExternal, Message: fmt.Sprintf("%s: the table %s contains the job's checkpoints up to %d, but the job resumes from checkpoint %d, so it would write the same rows again; "+
		"resume from a newer checkpoint, or write to another table; or restore the table to an earlier version, and start from a savepoint of that time under another name (--job, --from)", kind, table, there, restored)})
}

// Copies returns the error for a checkpoint that the table contains according to its commit marker, but whose files it
// lacks: a copy of the job has committed different files.
func Copies(kind, table string, epoch flow.Epoch) error {
	return &flow.Failure{Domain: flow.DomainExternal, Message: fmt.Sprintf("%s: the table %s received different results for the job's checkpoint %d while this job was writing its own, which were not committed: "+
		"two copies of the job's state are in use; stop one of the jobs, and restart it from scratch with its own state (--state)", kind, table, epoch)}
}

// WarnOfRepeats warns if an appending sink starts from a savepoint after which it, or the job that took the savepoint,
// has committed to the table. marker returns a job's commit marker. A rollback of the table leaves the markers as they
// are, so they do not justify a failure. Nor do they reveal every earlier start from the savepoint, which may have had
// another name or restarted the numbering, so any other start from a savepoint gets a note.
func WarnOfRepeats(ctx *operator.CommitterContext, table string, marker func(flow.JobID) flow.Epoch) {
	switch sp := ctx.Savepoint; {
	case sp == nil:
	case ctx.Log != nil && max(marker(sp.Job), marker(ctx.Job)) > sp.Epoch:
		ctx.Log.Warn("the job has committed rows after the savepoint, and writes them again; they are duplicates unless the table "+
			"was rolled back to the time of the savepoint", "table", table)
	case ctx.Tell != nil:
		ctx.Tell(fmt.Sprintf("the job appends all rows after the savepoint to the table %s; if an earlier start from this savepoint "+
			"has written to the table, its rows are duplicated unless the table was rolled back", table))
	}
}
