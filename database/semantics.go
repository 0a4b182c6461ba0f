package database

import (
	"cmp"
	"context"
	"strings"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/internal/format/jsonrow"
	"github.com/weirflow/weir/sql/bind"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/session"
	"github.com/weirflow/weir/table"
)

// The meaning of stored SQL depends on a time zone, a date order and a revision of the SQL semantics. An object with a job stores them. A
// plain view or a default is evaluated by its reader, so as in PostgreSQL only its literals are fixed when it is defined.

// withOffsets returns a query whose timestamptz literals have their offsets in the session's time zone. n resolves its names.
func (r *resolver) withOffsets(ctx context.Context, n *session.Session, query string) (string, error) {
	q, _, err := parse.ParseReferences(query)
	if err != nil {
		return "", jobError(err)
	}
	plan, err := n.Bind(ctx, q)
	if err != nil {
		return "", jobError(err)
	}
	return bind.WithOffsets(query, plan, r.conn.settings.zone), nil
}

// defaultWithOffsets is like [resolver.withOffsets] for the default of a column.
func (r *resolver) defaultWithOffsets(ctx context.Context, e parse.Expr, t table.Type) (string, error) {
	const prefix = "select cast("
	suffix := " as " + t.Declaration() + ")"
	query, err := r.withOffsets(ctx, r.querySession(), prefix+parse.Print(e)+suffix)
	return strings.TrimSuffix(strings.TrimPrefix(query, prefix), suffix), err
}

func zoneOf(v *metadata.Version) string { return cmp.Or(v.TimeZone, "UTC") }

func dateStyleOf(v *metadata.Version) string {
	return parse.QuoteString("ISO, " + cmp.Or(v.DateOrder, "MDY"))
}

// shownSettings returns the comments with which SHOW CREATE names the settings of a job, unless it and the session both have the default.
func (r *resolver) shownSettings(o *metadata.Object) (comments string) {
	if o.Storage == 0 || o.Kind == metadata.Table || o.Kind == metadata.Index {
		return ""
	}
	if o.TimeZone != "" || r.conn.settings.storedZone() != "" {
		comments = " /* TimeZone = " + parse.QuoteString(zoneOf(&o.Version)) + " */"
	}
	if o.DateOrder != "" || r.conn.settings.storedDateOrder() != "" {
		comments += " /* DateStyle = " + dateStyleOf(&o.Version) + " */"
	}
	return comments
}

// noteChangedSettings tells the client if the replacement of a materialized view has another time zone or date order.
func (r *resolver) noteChangedSettings(view *metadata.Object, next *metadata.Version) {
	if view.DateOrder != next.DateOrder {
		r.conn.notify("NOTICE", "00000", "the DateStyle of %s changes to %s, which may change its rows; to keep it, run SET DateStyle = %s and replace the view again",
			r.catalog.Describe(view), dateStyleOf(next), dateStyleOf(&view.Version))
	}
	if view.TimeZone != next.TimeZone {
		r.conn.notify("NOTICE", "00000", "the time zone of %s changes from %s to %s, which may change its rows; to keep it, run SET TimeZone = %s and replace the view again",
			r.catalog.Describe(view), zoneOf(&view.Version), zoneOf(next), parse.QuoteString(zoneOf(&view.Version)))
	}
}

// definitionWarnings returns the reasons why the rows of an object may not be what its definition seems to say.
func (r *resolver) definitionWarnings(o *metadata.Object, m *jobMonitor) (warnings []string) {
	if o.Gap[0] != 0 {
		warnings = append(warnings, gapWarning(o))
	}
	missing := o.MissingColumns
	if !o.Bounded {
		missing = jsonrow.MissingColumns(&m.registry)
	}
	for _, text := range missing {
		warnings = append(warnings, strings.ToUpper(text[:1])+text[1:]+".")
	}
	if r.isOutdated(o, m) {
		remedy := "run CREATE OR REPLACE MATERIALIZED VIEW with the same query"
		if o.Kind == metadata.Sink {
			remedy = "drop it and create it again"
		}
		warnings = append(warnings, "This "+string(o.Kind)+" keeps the SQL semantics of an earlier release, so its rows may differ from those of its query. "+
			"To get the corrected results, "+remedy+".")
	}
	return warnings
}

// keepMissingColumns stores the warnings of a bounded source with it, because its job ends.
func (w *worker) keepMissingColumns(o *metadata.Object) {
	if o.Bounded {
		o.MissingColumns = jsonrow.MissingColumns(&w.monitor.Load().registry)
	}
}

// isOutdated reports whether the current revision rejects the query of a running view or sink, or gives it another plan.
func (r *resolver) isOutdated(o *metadata.Object, m *jobMonitor) bool {
	if o.Query == "" || o.SQLRevision >= session.Revision || m.session == nil {
		return false
	} else if known := m.outdated.Load(); known != nil {
		return *known
	}
	ctx := cmp.Or(r.ctx, context.Background())
	own, err := r.planOf(ctx, &o.Version)
	if err != nil {
		return false
	}
	revised := o.Version
	revised.SQLRevision = session.Revision
	current, err := r.planOf(ctx, &revised)
	if ctx.Err() != nil {
		return false
	}
	outdated := err != nil || current.Explain() != own.Explain()
	m.outdated.Store(&outdated)
	return outdated
}
