package database

import (
	"cmp"
	"fmt"
	"time"

	"github.com/weirflow/weir/database/internal/dataflow"
	"github.com/weirflow/weir/database/internal/metadata"
)

// An append-only CDC source misses the changes of its table while it is blocked, and a snapshot appends all rows again. Only
// REFRESH SOURCE accepts that, and the source keeps a warning about the gap.

func awaitsRefresh(o *metadata.Object) bool { return o.AppendOnly && isBlocked(o) && !o.Load.Awaited }

// withoutReload adapts the events of an append-only source, so that they block it instead of asking for a snapshot.
func (w *worker) withoutReload(o *metadata.Object, e dataflow.Events) dataflow.Events {
	if awaitsRefresh(o) {
		return dataflow.Events{}
	}
	if e.Reload {
		e.Cause = cmp.Or(e.Cause, Errorf("55000", "its table was truncated or replaced, and the log lacks the rows that this has removed").stored())
	}
	if e.Cause != nil && o.Ready {
		e.Cause = new(*e.Cause)
		e.Cause.Message += fmt.Sprintf("; the source misses all changes until you run REFRESH SOURCE %s, which appends the table's rows again",
			w.d.catalog().QualifiedName(o))
	}
	e.Reload = false
	e.Corrected = false
	return e
}

// recordGap is called before a source gets its next state.
func recordGap(o *metadata.Object, next metadata.Load, now time.Time) {
	if o.AppendOnly && o.Ready && cmp.Or(o.Load.Cause, next.Cause) != nil {
		o.Gap = [2]int64{cmp.Or(o.Gap[0], now.UnixMicro()), now.UnixMicro()}
	}
}

func gapWarning(o *metadata.Object) string {
	text := func(micros int64) string { return time.UnixMicro(micros).UTC().Format(time.RFC3339) }
	if o.Load.Cause != nil {
		return fmt.Sprintf("The history of this source has a gap from %s on, until REFRESH SOURCE appends its table's rows again.", text(o.Gap[0]))
	}
	return fmt.Sprintf("The history of this source has a gap: it was blocked, and missed changes, between %s and %s.", text(o.Gap[0]), text(o.Gap[1]))
}
