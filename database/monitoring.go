package database

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/sql/exec"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// monitoringSchema has the relations that describe a database's objects.
const monitoringSchema = "weir_catalog"

// rowsOf is a small result that is built row by row.
type rowsOf struct {
	columns []table.Column
	chunk   table.Chunk
}

// newRows returns an empty result. Each column is a name, a space, and a type.
func newRows(columns ...string) *rowsOf {
	kinds := map[string]table.Kind{"text": table.Text, "bigint": table.Int64, "double": table.Float64, "timestamptz": table.Instant}
	r := &rowsOf{chunk: table.Chunk{Columns: make([]table.Vector, len(columns))}}
	for _, c := range columns {
		at := strings.LastIndexByte(c, ' ')
		r.columns = append(r.columns, table.Column{Name: c[:at], Type: kinds[c[at+1:]].Of(), Optional: true})
	}
	return r
}

// add appends a row of strings, int64, float64 and nil.
func (r *rowsOf) add(values ...any) {
	for i, value := range values {
		v := &r.chunk.Columns[i]
		row := v.Grow(r.columns[i].Type.Kind.Store())
		switch value := value.(type) {
		case string:
			v.Texts[row] = value
		case int64:
			v.Integers[row] = value
		case float64:
			v.Floats[row] = value
		default:
			v.SetNull(row, row+1)
		}
		v.Settle(row + 1)
	}
	r.chunk.Rows++
}

func (r *rowsOf) result(tag string) *Result {
	return &Result{Tag: tag, Columns: r.columns, Rows: &chunkRows{chunks: []*table.Chunk{&r.chunk}}}
}

// orNull returns nil for the zero value.
func orNull[T comparable](value T) any {
	if value == *new(T) {
		return nil
	}
	return value
}

// monitoringRelation returns the relation of weir_catalog that has a name, or nil.
func (r *resolver) monitoringRelation(name []string) (logical.Table, error) {
	if len(name) < 2 || name[len(name)-2] != monitoringSchema {
		return nil, nil
	}
	var rows *rowsOf
	switch name[len(name)-1] {
	case "objects":
		rows = newRows(append([]string{"id bigint", "schema text", "name text", "kind text", "state text", "error text", "rows bigint", "bytes bigint",
			"state_bytes bigint", "changed_at timestamptz", "lag_seconds double", "busy_seconds double", "rows_in bigint", "rows_out bigint",
			"backfill_rows bigint", "backfill_total bigint", "definition text"}, diagnosticColumns...)...)
		r.measureBacklogs()
		for _, o := range r.catalog.Objects() {
			if err := r.describeObject(rows, o); err != nil {
				return nil, err
			}
		}
	case "dependencies":
		rows = newRows("id bigint", "depends_on bigint")
		for _, o := range r.catalog.Objects() {
			for _, id := range o.Depends {
				rows.add(int64(o.ID), int64(id))
			}
		}
	case "failing_rows":
		rows = newRows("id bigint", "name text", "sqlstate text", "error text", "rows bigint", "input text")
		for _, o := range r.catalog.Objects() {
			r.describeFailingRows(rows, o)
		}
	case "columns":
		rows = r.columnRows()
	case "operators":
		rows = r.operatorRows()
	case "cdc":
		r.measureBacklogs()
		rows = r.cdcRows()
	case "stream_usage":
		rows = r.streamUsageRows()
	case "status":
		rows = newRows("checkpoint bigint", "committed_at timestamptz", "error text", "waiting_for text")
		cause := ""
		if s := r.d.stall.Load(); s != nil {
			cause = s.err.Error()
		}
		rows.add(int64(r.snapshot.epoch), orNull(r.snapshot.committed.UnixMicro()), orNull(cause), orNull(r.awaitedViews()))
	default:
		return nil, nil
	}
	return &exec.Stored{Of: table.Schema{Columns: rows.columns}, Chunks: []table.Chunk{rows.chunk}}, nil
}

func (r *resolver) describeObject(to *rowsOf, o *metadata.Object) error {
	definition, err := r.createStatement(o)
	if err != nil {
		return err
	}
	var schema any
	if o.Schema != 0 {
		schema = r.catalog.Get(o.Schema).Name
	}
	row := []any{int64(o.ID), schema, o.Name, string(o.Kind)}
	if o.Storage == 0 && o.Kind != metadata.Job {
		to.add(slices.Concat(row, []any{""}, make([]any, 11), []any{orNull(definition)}, make([]any, len(diagnosticColumns)))...)
		return nil
	}
	w := cmp.Or(r.d.workerOf(&o.Version), &worker{})
	stored := r.snapshot.stats.of(o.Storage)
	state, cause := r.stateOf(o, w)
	var read, total any
	if building := w; o.Next != nil || !o.Ready {
		if o.Next != nil {
			building = cmp.Or(r.d.workerOf(o.Next), &worker{})
		}
		read, total = building.read.Load(), building.total.Load()
	}
	row = append(row, state, orNull(cause), stored.Rows, stored.Bytes, w.state.Load(), orNull(r.snapshot.stats.of(o.ID).ChangedAt), r.lagOf(o, w),
		(time.Duration(w.busy.Load()) + w.stepTime()).Seconds(), w.rowsIn.Load(), w.rowsOut.Load(), read, total, orNull(definition))
	to.add(append(row, r.diagnostics(o, w)...)...)
	return nil
}

func (r *resolver) stateOf(o *metadata.Object, w *worker) (state, cause string) {
	if o.Next != nil && o.Next.Failure != nil {
		cause = storedError("the replacement has failed: ", o.Next.Failure).Error()
	}
	if o.Next != nil {
		if failing := cmp.Or(r.d.workerOf(o.Next), &worker{}).failing.Load(); failing != nil {
			cause = "the backfill of the replacement is retrying: " + failing.err.Error()
		}
	}
	switch failed, failing := r.catalog.Failed(o), w.failing.Load(); {
	case failed == o:
		return "failed", storedError("", o.Failure).Error()
	case failed != nil:
		return "failed", fmt.Sprintf("%s has failed", r.catalog.Describe(failed))
	case failing != nil:
		return "retrying", failing.err.Error()
	case isBlocked(o):
		return "blocked", storedError("", o.Load.Cause).Error()
	case !o.Ready:
		return "backfilling", cause
	case w.recovering.Load() || o.CatchingUp:
		return "recovering", cause
	case o.Next != nil && cause == "" || o.Resnapshot:
		return "replacing", cause
	}
	return "ready", cause
}

// lagOf returns the age of the oldest change that the database has received and the object lacks, or nil if that is unknown.
func (r *resolver) lagOf(o *metadata.Object, w *worker) any {
	since := r.d.withJobs().committing.Load()
	switch {
	case !o.Current() || r.catalog.Failed(o) != nil:
		return nil
	case o.Kind == metadata.Job:
		if stats, _ := r.d.monitorOf(o).sum(); stats.CDC != nil {
			return (time.Duration(stats.CDC.Lag) * time.Microsecond).Seconds()
		}
		return nil
	case o.Kind == metadata.Sink:
		since = w.consumed.Load()
	}
	for _, source := range append(r.catalog.Upstream(o), o) {
		if w := r.d.workerOf(&source.Version); isStale(source) || w != nil && source.HasConnector() && w.failing.Load() != nil {
			return nil
		}
	}
	return elapsedSince(since).Seconds()
}

// blockingTime returns how long the current checkpoint has been waiting for a version of an object.
func (d *database) blockingTime(o *metadata.Object) (longest time.Duration) {
	for _, v := range o.Versions() {
		if w := d.workerOf(v); w != nil {
			longest = max(longest, w.stepTime())
		}
	}
	return longest
}

// awaitedViews lists the views and indexes for which the current checkpoint waits.
func (r *resolver) awaitedViews() string {
	var names []string
	for _, o := range r.catalog.Objects() {
		if r.d.blockingTime(o) > 0 {
			names = append(names, r.catalog.QualifiedName(o))
		}
	}
	return strings.Join(names, ", ")
}
