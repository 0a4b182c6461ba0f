package session

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/hybrid"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/bind"
	"github.com/weirflow/weir/sql/exec"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// The options that define the boundary between a table's history and its stream.
const (
	historyUntil   = "history.until"
	historyOverlap = "history.overlap"
)

// historyTable reads the files of the option history, and then the table's connector. It supports no pushdown.
type historyTable struct {
	connector.TableProvider               // the stream
	messages                *messageTable // the same, if it consists of messages
	files                   connector.TableProvider
	// casts computes the table's columns from those of the files.
	casts *logical.Project
	// eventTime computes the time of a row from the table's columns; it is nil if the table has no timestamp.
	eventTime  logical.Expr
	outOfOrder time.Duration
	// Either the boundary is the time until, or the overlap is skipped, or there is no overlap.
	until       *flow.Time
	skipOverlap bool
	// notices tells the user how many rows were skipped, and which of them could not be verified.
	notices *slog.Logger
}

// withHistory returns the provider of a table, preceded by its history if it has one.
func (n *Session) withHistory(ctx context.Context, t *parse.CreateTable, options *connector.Definition, stream connector.Table) (
	connector.TableProvider, error,
) {
	h := &historyTable{TableProvider: connector.ProviderOf(stream)}
	path := options.Option("history")
	until := options.Option(historyUntil)
	r := options.Reader()
	boundary := r.Time(historyUntil).Round(time.Microsecond)
	overlap := r.OneOf(historyOverlap, "skip", "none")
	switch {
	case r.Err() != nil:
		return nil, r.Err()
	case path == "" && until+overlap != "":
		return nil, invalidOption("history",
			"is missing, but the table has an option for it: add history = 'folder/'")
	case path == "":
		return h.TableProvider, nil
	case overlap != "" && until != "":
		return nil, invalidOption(historyOverlap,
			"and "+historyUntil+" are mutually exclusive; remove one of them")
	}
	if h.messages, _ = stream.(*messageTable); h.messages != nil && h.messages.mapping.Changes() != flow.Appends {
		return nil, invalidOption("history", "does not apply to messages with updates and deletions; remove it")
	}
	if err := errors.Join(h.openFiles(ctx, n, t.Place, path), h.findEventTime(ctx, n, t)); err != nil {
		return nil, err
	}
	if until == "" {
		h.skipOverlap = overlap != "none" && !h.Properties().Retracting
		h.notices = n.notices("the history of " + logical.WrittenName(t.Name...))
		return h, nil
	}
	if h.eventTime == nil {
		return nil, invalidOption(historyUntil,
			"requires an event time: add WATERMARK FOR column AS … to the table")
	}
	h.until = new(flow.Time(boundary.UnixMicro()))
	return h, nil
}

// openFiles opens the files, and binds the casts of their columns to the stream's types.
func (h *historyTable) openFiles(ctx context.Context, n *Session, at parse.Place, path string) error {
	schema := h.Schema()
	files, err := n.openFiles(ctx, &parse.Table{Path: path}, schema.Columns)
	if err != nil {
		return invalidOption("history", "cannot be read: %v", err)
	}
	h.files = files
	h.casts = &logical.Project{}
	stored := files.Schema()
	for _, c := range schema.Columns {
		i := stored.Find(c.Name)
		if i < 0 {
			return invalidOption("history",
				"names files that have no column %q; their columns are %q", c.Name, stored.Names())
		}
		e, err := bind.Cast(at,
			&logical.Column{Place: at, Index: i, Name: c.Name, DataType: stored.Columns[i].Type, Optional: true}, c.Type)
		if err != nil {
			return invalidOption("history",
				"names files whose column %q has type %s, which cannot be cast to %s", c.Name,
				stored.Columns[i].Type, c.Type)
		}
		h.casts.Items = append(h.casts.Items, logical.Item{Expr: e, Name: c.Name})
	}
	return nil
}

// unknownDisorder is the assumed out-of-orderness of a table without a watermark.
const unknownDisorder = time.Hour

// findEventTime takes the event time from the table's watermark, or else from its first timestamp column.
func (h *historyTable) findEventTime(ctx context.Context, n *Session, t *parse.CreateTable) error {
	columns := h.Schema().Columns
	isTimestamp := func(c table.Column) bool { return c.Type.Kind == table.Timestamp || c.Type.Kind == table.Instant }
	if i := slices.IndexFunc(columns, isTimestamp); i >= 0 {
		h.eventTime = logical.Identity(columns)[i].Expr
		h.outOfOrder = unknownDisorder
	}
	if t.Watermark == nil {
		return nil
	}
	all := &parse.Select{Place: t.Place, Items: []parse.Item{{Expr: &parse.Star{Place: t.Place}}},
		From: []parse.From{&parse.Table{Place: t.Place, Name: t.Name}}}
	view, err := bind.Query(ctx, &parse.Query{Place: t.Place, Body: all}, &substitutedCatalog{n, unbounded(h.TableProvider)})
	if err != nil {
		return err
	}
	logical.Walk(view, func(node logical.Node) {
		if w, ok := node.(*logical.Watermark); ok {
			if scan, e := w.Source(); scan != nil && !logical.Volatile(e) {
				h.eventTime = e
				h.outOfOrder = time.Duration(w.Delay) * time.Microsecond
			}
		}
	})
	return nil
}

// substitutedCatalog resolves the connector table of a view without opening it again.
type substitutedCatalog struct {
	*Session
	table logical.Table
}

// Table implements [bind.Catalog].
func (c *substitutedCatalog) Table(context.Context, []string) (logical.Table, error) {
	return c.table, nil
}

// Supports implements [connector.TableProvider].
func (*historyTable) Supports(table.Predicate) table.Support { return table.Unsupported }

// Statistics implements [connector.TableProvider].
func (h *historyTable) Statistics(...string) table.Statistics {
	files, stream := h.files.Statistics(), h.TableProvider.Statistics()
	return table.Statistics{Bytes: files.Bytes + stream.Bytes}
}

// Source implements [connector.TableProvider].
func (h *historyTable) Source(r table.ScanRequest) operator.Source[table.Chunk] {
	if h.skipOverlap {
		return h.withoutOverlap(r.Columns)
	}
	before := table.ScanRequest{Columns: r.Columns}
	after := table.ScanRequest{Columns: r.Columns}
	if h.until != nil {
		before.Predicates = []table.Predicate{h.timePredicate(func(t flow.Time) bool { return t < *h.until })}
		after.Predicates = []table.Predicate{h.timePredicate(func(t flow.Time) bool { return t >= *h.until })}
	}
	files := connector.Filtered(h.readFiles(before.ColumnsRead(), nil), before)
	return sequence(files, connector.Filtered(h.TableProvider.Source(table.ScanRequest{Columns: after.ColumnsRead()}), after))
}

// sequence returns the hybrid source of the files and the stream.
func sequence[T any](files, stream operator.Source[T]) *hybrid.Source[T] {
	s := hybrid.New(files, hybrid.Then(stream))
	if !stream.Info().Unbounded {
		s.Bounded()
	}
	return s
}

// timePredicate returns a predicate on the event time. A row without one passes.
func (h *historyTable) timePredicate(passes func(flow.Time) bool) table.Predicate {
	compute, columns := narrowed([]logical.Item{{Expr: h.eventTime}}, h.Schema())
	return table.Predicate{Columns: columns, NewFilter: func() table.RowFilter {
		eventTime, failed := exec.Computed(compute)
		passed := []int32{}
		return func(c *table.Chunk) ([]int32, error) {
			if failed != nil {
				return nil, failed
			}
			times, err := eventTime(c)
			if err != nil {
				return nil, err
			}
			passed = passed[:0]
			for row := range selectedRows(&times) {
				if v := &times.Columns[0]; v.Null(row) || passes(flow.Time(v.Integers[row])) {
					passed = append(passed, int32(row))
				}
			}
			return passed, nil
		}
	}}
}

// narrowed returns a projection of items over only the columns of s that they use, and the names of those columns.
func narrowed(items []logical.Item, s table.Schema) (p *logical.Project, columns []string) {
	p, indexes := &logical.Project{}, map[int]int{}
	for _, item := range items {
		for _, i := range logical.ColumnsOf(item.Expr) {
			if _, ok := indexes[i]; !ok {
				indexes[i], columns = len(columns), append(columns, s.Columns[i].Name)
			}
		}
		p.Items = append(p.Items, logical.Item{Expr: logical.Remap(item.Expr, indexes), Name: item.Name})
	}
	return p, columns
}

// readFiles returns a source of columns of the files, with the stream's types. The predicates refer to the files.
func (h *historyTable) readFiles(columns []string, predicates []table.Predicate) operator.Source[table.Chunk] {
	schema := h.Schema()
	var items []logical.Item
	for _, name := range columns {
		items = append(items, h.casts.Items[schema.Find(name)])
	}
	casts, stored := narrowed(items, h.files.Schema())
	type chunks = operator.Records[table.Chunk]
	from := h.files.Source(table.ScanRequest{Columns: stored, Predicates: predicates})
	return connector.Convert(from, func(*operator.ReaderContext) func(read, into *chunks) error {
		cast, err := exec.Computed(casts)
		return func(read, into *chunks) error {
			for i := 0; i < len(read.Values) && err == nil; i++ {
				var c table.Chunk
				if c, err = cast(&read.Values[i]); err == nil {
					into.Values = append(into.Values, c)
				}
			}
			return err
		}
	})
}
