package database

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/database/internal/expired"
	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/catalog"
	"github.com/weirflow/weir/sql/exec"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// Each row of an append-only source over one topic or stream is stored with its partition and its offset, after the columns that
// queries see. Retention replaces the rows by an [expired.Summary]. A query or a backfill reads that history from the topic, and the
// rest from the database, so it sees each record of its snapshot once.

// readHistoryParameter says whether a session reads expired rows. With auto, only the queries of a source omit them: its retention
// defines its rows, whereas an external table stands for all rows of its topic.
const readHistoryParameter = "read_history"

func (c *Conn) skipsHistory() bool { return c.settings.value(readHistoryParameter) == "off" }

// positionColumns have the name of their metadata after the first character.
var positionColumns = []table.Column{{Name: "@partition", Type: table.Int32.Of()}, {Name: "@offset", Type: table.Int64.Of()}}

// storesPositions reports whether the rows of an object end with [positionColumns].
func (d *database) storesPositions(o *metadata.Object) bool {
	topic := d.driverOf(o).Topic
	return o.HasConnector() && o.AppendOnly && topic != nil && o.Option("history") == "" &&
		topic(connector.Define(o.Name, table.Schema{}, map[string]string{"topic": o.Option("topic")})) != ""
}

func withPositions(o *metadata.Object) *metadata.Version {
	v := o.Version
	v.Columns = slices.Concat(v.Columns, metadata.ColumnsOf(positionColumns))
	return &v
}

func addPositionColumns(t *parse.CreateTable) {
	for _, column := range positionColumns {
		added := parse.ColumnDefinition{Place: t.Place, Name: column.Name}
		key := column.Name[1:]
		if i := slices.IndexFunc(t.Columns, func(c parse.ColumnDefinition) bool { return c.From == key }); i >= 0 {
			added.As = castTo(&parse.Name{Place: t.Place, Parts: []string{t.Columns[i].Name}}, column.Type) // An archive has each key once.
		} else {
			added.From = key
			added.Type, _ = parse.TypeNamed(column.Type.Declaration(), t.Place) // Every declaration parses.
		}
		t.Columns = append(t.Columns, added)
	}
}

// hasExpiredRows reports whether a relation has deleted rows without retracting them.
func (s *snapshot) hasExpiredRows(o *metadata.Object) bool {
	return o.HasConnector() && o.AppendOnly && s.stats.of(o.ID).Floor > 0 || s.stats.of(o.ID).RowFloor > 0
}

// summaryOf describes the expired rows of a relation. The caller may change the result.
func (s *snapshot) summaryOf(o *metadata.Object) (*expired.Summary, error) {
	summary := &expired.Summary{Watermark: flow.MinTime}
	err := s.each(keyOf(expiredKeys, o.ID), func(_, value []byte) error { return json.Unmarshal(value, summary) })
	// Release 0.3.0 deletes rows without a summary.
	summary.Partial = summary.Partial || summary.Floor != s.stats.of(o.ID).Floor || !o.HasConnector()
	return summary, err
}

// errRowsGone is wrapped by the error with which [historyRows] end if they were only some of the expired rows.
var errRowsGone = errors.New("deleted after their retention")

// historyRows are the expired rows of a relation.
type historyRows struct {
	// resolver is detached.
	resolver *resolver
	object   *metadata.Object
	search   expired.Search
	// archiveErr is the reason why the records lack those of the stream's Iceberg table.
	archiveErr error
	records    Rows // nil until the first call of Next
}

func (d *database) history(s *snapshot, o *metadata.Object, summary *expired.Summary) *historyRows {
	return &historyRows{resolver: &resolver{d: d, snapshot: s, catalog: s.catalog, detached: true}, object: o,
		search: expired.Search{Summary: summary, Types: layoutOf(o, withPositions(o)).Types}}
}

func (h *historyRows) gone(reason string, args ...any) error {
	return fmt.Errorf("rows that %s has %w%s", h.resolver.catalog.Describe(h.object), errRowsGone, fmt.Sprintf(reason, args...))
}

func (h *historyRows) Next(ctx context.Context) (*table.Chunk, error) {
	for !h.search.Complete() {
		c, err := h.nextRecords(ctx)
		if err != nil && (isTemporary(err) || ctx.Err() != nil) {
			return nil, err
		} else if err != nil || c == nil {
			return nil, h.incomplete(cmp.Or(err, h.archiveErr))
		}
		if rows := h.search.Take(c); len(rows) > 0 {
			return pick(c, rows, len(h.object.Columns)), nil
		}
	}
	if h.search.Summary.Partial {
		return nil, h.gone("")
	}
	return nil, nil
}

// incomplete returns the error for records that have ended without the expired rows. cause may be nil.
func (h *historyRows) incomplete(cause error) error {
	found := fmt.Sprintf("only %d of the %d can be read again", h.search.Found.Rows, h.search.Summary.Rows)
	if cause != nil {
		found += ": " + jobError(cause).Message
	}
	if h.search.IsSubset() {
		return h.gone(": %s", found)
	}
	err := Errorf("55000", "the records at the offsets of the expired rows of %s are not those that it has ingested", h.resolver.catalog.Describe(h.object))
	if cause != nil {
		err.Detail = jobError(cause).Message
	}
	return err.WithHint("its topic may have been compacted or created again; to read only the stored rows, run SET %s = off", readHistoryParameter)
}

// checkPosition returns the error of a source whose offsets no longer refer to its topic.
func (h *historyRows) checkPosition() error {
	failing := cmp.Or(h.resolver.d.workerOf(&h.object.Version), &worker{}).failing.Load()
	if failing != nil && failing.err.explanation().Code == flow.CodePositionLost {
		return failing.err
	}
	return nil
}

func (h *historyRows) nextRecords(ctx context.Context) (_ *table.Chunk, err error) {
	if h.records == nil {
		if err := h.checkPosition(); err != nil {
			return nil, err
		}
		// A source that has not asked for the Iceberg table of its stream may have columns that cannot read it.
		archive := h.resolver.d.driverOf(h.object).Archive != nil && h.object.Option(archiveOption) == ""
		h.records, err = h.open(ctx, archive)
		if err != nil && archive {
			h.archiveErr = err
			h.records, err = h.open(ctx, false)
		}
		if err != nil {
			return nil, err
		}
	}
	return h.records.Next(ctx)
}

const archiveOption = "scan.history"

// ingestionOptions are parts of the options that apply only to the source's own job.
var ingestionOptions = []string{"scan.startup.", "scan.bounded.", "properties.group.id", "properties.auto.offset.reset", badRecordsOption,
	"ignore_errors", ".ignore-parse-errors", exec.MaxFutureOption}

// open starts a query of all records of the topic. With archive, it begins with the stream's Iceberg table.
func (h *historyRows) open(ctx context.Context, archive bool) (Rows, error) {
	r := h.resolver
	t, err := r.d.definitionOf(h.object)
	if err != nil {
		return nil, err
	}
	addPositionColumns(t)
	t.Watermark = nil
	t.Options = slices.DeleteFunc(t.Options, func(o parse.Option) bool {
		return archive && strings.HasSuffix(o.Key, ".schema-id") ||
			slices.ContainsFunc(ingestionOptions, func(part string) bool { return strings.Contains(o.Key, part) })
	})
	t = catalog.WithOptions(t, []parse.Option{{Key: "scan.bounded.mode", Value: "latest-offset"}, {Key: badRecordsOption, Value: "skip"}})
	if archive {
		t.Options = append(t.Options, parse.Option{Key: archiveOption, Value: "true"})
		t.Key = nil
		for i := range t.Columns {
			t.Columns[i].NotNull = false
		}
	}
	n, err := r.session(h.object.TimeZone, h.object.Parallelism, true)
	if err != nil {
		return nil, err
	}
	n.UseRevision(h.object.SQLRevision)
	n.UseDateOrder(h.object.DateOrder)
	if _, err := n.Define(ctx, t); err != nil {
		return nil, err
	}
	q := parse.SelectAll(&parse.Table{Name: t.Name})
	bound, err := n.Bind(ctx, q)
	switch {
	case err != nil:
		return nil, err
	case isVolatile(bound):
		return nil, errors.New("a computed column is not deterministic")
	case !slices.EqualFunc(logical.ColumnTypes(bound.Columns()), h.search.Types, func(a, b table.Type) bool { return a.Kind == b.Kind }):
		return nil, errors.New("the types of its columns have changed")
	}
	_, rows, err := r.query(ctx, n, q)
	return rows, err
}

// isVolatile reports whether a query depends on chance or on the clock.
func isVolatile(query logical.Node) (found bool) {
	logical.Walk(query, func(n logical.Node) {
		found = found || callsOf(n, "now") != nil || callsOf(n, "proctime") != nil
		logical.RewriteExprs(n, func(e logical.Expr) logical.Expr {
			found = found || logical.Volatile(e)
			return e
		})
	})
	return found
}

func (h *historyRows) Close() {
	if h.records != nil {
		h.records.Close()
		h.records = nil
	}
}
