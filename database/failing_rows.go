package database

import (
	"strings"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/database/internal/dataflow"
	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/parse"
)

// A view's job drops and counts a row for which an expression fails. The row's retraction fails in the same way, and is subtracted. So
// the state is always that of the query over the other rows, and the view is correct again once the count is 0.

// badRecordsOption sets [metadata.Object.SkipsFailingRows]. It has the name of the option of sources.
const badRecordsOption = "bad-records"

// maxShownError is the size in bytes up to which an error that quotes a row is kept.
const maxShownError = 1 << 10

func shownError(err error) string { return shownText(err.Error()) }

func shownText(text string) string {
	return strings.ToValidUTF8(api.Shorten(text, maxShownError), "?")
}

// skipsFailingRows parses an option of a materialized view other than its retention.
func skipsFailingRows(option parse.Option) (bool, error) {
	skip := strings.EqualFold(option.Value, "skip")
	switch {
	case option.Key != badRecordsOption:
		return false, errorAt(option.Place, "22023", "the only options of a materialized view are retention and '%s'", badRecordsOption)
	case !skip && !strings.EqualFold(option.Value, "fail"):
		return false, errorAt(option.Place, "22023", "the option '%s' of a materialized view must be 'fail' or 'skip'", badRecordsOption)
	}
	return skip, nil
}

// failureReports implements exec.FailingRows.
type failureReports struct{ *dataflow.Collector }

func (r failureReports) Report(b flow.Barrier, cause error, row string, count int64) {
	change := dataflow.Cause{Row: shownText(row), Rows: count}
	if cause != nil {
		failed := jobError(cause)
		change.SQLState = failed.Code
		change.Message = shownError(failed)
	}
	r.ReportFailing(b, change)
}

// unrecordedCause stands for the errors beyond the limit of a view.
var unrecordedCause = metadata.Failure{SQLState: dataError, Message: "an expression fails for rows whose errors were not recorded; run the view's query to see one"}

// recordFailingRows makes the failure of a view begin and end in the same epoch as its failing rows.
func (f *follower) recordFailingRows(e *epoch) error {
	if f.job == nil {
		return nil
	}
	var oldest metadata.Failure
	if rows := f.collector.Failing(); rows.Count == 0 {
		f.failingRows.Store(nil)
	} else {
		f.failingRows.Store(new(rows))
		oldest = unrecordedCause
		if len(rows.Causes) > 0 {
			oldest = metadata.Failure{SQLState: rows.Causes[0].SQLState, Message: rows.Causes[0].Message}
		}
	}
	if e.catalog.Get(f.object.ID).VersionIn(f.version.Storage).FailingRow == oldest {
		return nil
	}
	if oldest.Message == "" { // After a rollback, release 0.3.0 would fail if it had to replay the rows.
		f.checkpointAt = e.now
	}
	return e.edit(update(f.object.ID, func(_ *metadata.Catalog, o *metadata.Object) error {
		o.VersionIn(f.version.Storage).FailingRow = oldest
		o.DeriveFailures()
		return nil
	}))
}

// recordRecoveries notes the views whose failure ends with the epoch.
func (e *epoch) recordRecoveries() {
	for _, was := range e.base.catalog.Objects() {
		if now := e.catalog.Get(was.ID); was.Failure != nil && was.Kind == metadata.MaterializedView && now != nil && now.Failure == nil {
			e.updateStats(now.ID, func(s *stats) { s.Recovered = e.number })
		}
	}
}

// lastRecovery returns the epoch before which the change log of a relation may have results that lack failing rows.
func (s *snapshot) lastRecovery(o *metadata.Object) (epoch uint64) {
	for _, view := range append(s.catalog.Upstream(o), o) {
		epoch = max(epoch, s.stats.of(view.ID).Recovered)
	}
	return epoch
}

// describeFailingRows adds the rows of weir_catalog.failing_rows for an object.
func (r *resolver) describeFailingRows(to *rowsOf, o *metadata.Object) {
	w := r.d.workerOf(&o.Version)
	if w == nil {
		return
	}
	rows := w.failingRows.Load()
	if rows == nil {
		return
	}
	rest := rows.Count
	for _, c := range rows.Causes {
		to.add(int64(o.ID), o.Name, c.SQLState, c.Message, c.Rows, c.Row)
		rest -= c.Rows
	}
	if rest > 0 {
		to.add(int64(o.ID), o.Name, unrecordedCause.SQLState, unrecordedCause.Message, rest, nil)
	}
}
