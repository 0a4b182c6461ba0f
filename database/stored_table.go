package database

import (
	"context"
	"slices"
	"strconv"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

const (
	// splitBytes is the least size of the part of a relation that one subtask of a query reads at a time, unless it is cached.
	splitBytes = 4 << 20
	maxSplits  = 16
)

// storedTable is a table, a source or a materialized view as a query reads it.
type storedTable struct {
	d        *database
	snapshot *snapshot
	catalog  *metadata.Catalog
	object   *metadata.Object
	columns  []table.Column
	primary  []int
	padded   []int
	// pending has the changes of the transaction, or is nil.
	pending *pending
	// history is nil if the stored rows are all that a query reads.
	history *tableHistory
	// past is nil if the query reads the rows that the snapshot has.
	past *pastRows
}

// Schema implements [logical.Table].
func (t *storedTable) Schema() table.Schema { return table.Schema{Columns: t.columns} }

// PrimaryKey implements [bind.PrimaryKeyTable].
func (t *storedTable) PrimaryKey() []int { return t.primary }

// EnforcedKey returns the key on which the optimizer may rely. A key can be used again after its row has expired, so a scan
// that includes earlier rows has none.
func (t *storedTable) EnforcedKey() []int {
	if t.history != nil || t.past != nil {
		return nil
	}
	return t.primary
}

// PaddedColumns implements [bind.PaddedTable].
func (t *storedTable) PaddedColumns() []int { return t.padded }

// Properties implements [logical.Provider].
func (*storedTable) Properties() table.Properties { return table.Properties{} }

// Statistics implements [logical.Provider].
func (t *storedTable) Statistics(columns ...string) table.Statistics {
	stored := t.snapshot.stats.of(t.object.Storage)
	s := table.Statistics{Rows: max(stored.Rows, 1), Bytes: stored.Bytes, Columns: make([]table.ColumnStatistics, len(columns))}
	if t.history != nil {
		s.Rows += t.history.summary.Rows
		s.Bytes += t.history.summary.Rows * max(stored.Bytes/max(stored.Rows, 1), 8*int64(len(t.columns)))
	}
	for i, name := range columns {
		if o := t.object; o.Unique && len(o.Key) == 1 && o.Columns[o.Key[0]].Name == name {
			s.Columns[i].Distinct = s.Rows
		}
	}
	return s
}

// Supports implements [logical.Provider].
func (t *storedTable) Supports(p table.Predicate) table.Support {
	if len(p.Conditions) == 0 {
		return table.Unsupported
	}
	column := t.object.Column(p.Conditions[0].Column)
	if t.history != nil || slices.Contains(t.object.Key, column) ||
		slices.ContainsFunc(t.indexes(), func(o *metadata.Object) bool { return slices.Contains(o.Key, column) }) {
		return table.Inexact
	}
	return table.Unsupported
}

// plan is chooseAccess for any relation.
func (t *storedTable) plan(predicates []table.Predicate, order []orderKey) access {
	a := t.chooseAccess(predicates, order)
	if a.layout.Append {
		a.ranges = t.withoutLaterBlocks(blockRanges(t.object, &t.object.Version))
	}
	return a
}

// Source implements [exec.Scanner].
func (t *storedTable) Source(r table.ScanRequest) operator.Source[table.Chunk] {
	s := &tableSource{table: t, access: t.plan(r.Predicates, nil), history: t.needsHistory(r.Predicates)}
	for _, name := range r.Columns {
		s.columns = append(s.columns, t.object.Column(name))
	}
	if t.rewinds() {
		s.splits = [][]*segment{nil}
		return s
	}
	segments := t.d.server.columns.segments(t, &s.access, s.columns)
	if ranges := s.access.ranges; s.access.layout.Append {
		segments = t.divideBlocks(ranges)
	} else if segments == nil && len(ranges) == 1 && ranges[0].to != nil {
		segments = t.divide(ranges[0], uncached)
	} else if segments == nil {
		s.splits = [][]*segment{nil}
		s.ranges = ranges
		return s
	}
	splits := maxSplits
	if s.access.layout.Append && t.snapshot.stats.of(t.object.Storage).Bytes < splitBytes {
		splits = 1
	}
	s.splits = slices.Collect(slices.Chunk(segments, (len(segments)+splits-1)/splits))
	return s
}

// divide returns segments with the same content that together are a range.
func (t *storedTable) divide(rest keyRange, content *[]piece) (segments []*segment) {
	for _, key := range t.d.store.Boundaries(rest.from, rest.to, splitBytes) {
		segments = append(segments, newSegment(keyRange{rest.from, key}, content))
		rest.from = key
	}
	return append(segments, newSegment(rest, content))
}

// tableSource reads a stored table in a job without checkpoints. The id of a split is its index.
type tableSource struct {
	table   *storedTable
	access  access
	columns []int
	splits  [][]*segment
	// ranges, unless nil, are read by the only split, which has no segments.
	ranges []keyRange
	// history adds a last split for the expired rows.
	history bool
}

func (*tableSource) Info() operator.SourceInfo { return operator.SourceInfo{Kind: "relation"} }

func (s *tableSource) Enumerator() (operator.Enumerator, error) {
	if s.history {
		return tableSplits(len(s.splits) + 1), nil
	}
	return tableSplits(len(s.splits)), nil
}

func (s *tableSource) Reader(ctx *operator.ReaderContext) (operator.Reader[table.Chunk], error) {
	return &tableReader{ctx: ctx.Context, source: s}, nil
}

// tableSplits is the enumerator of a number of splits.
type tableSplits int

func (n tableSplits) Discover(context.Context) (operator.Discovery, error) {
	d := operator.Discovery{Done: true}
	for i := range int(n) {
		d.Splits = append(d.Splits, operator.Split{ID: strconv.Itoa(i), Size: 1})
	}
	return d, nil
}

func (tableSplits) Finished([]string)         {}
func (tableSplits) Snapshot() ([]byte, error) { return nil, nil }
func (tableSplits) Restore([]byte) error      { return nil }
func (tableSplits) Close() error              { return nil }

// splitScanner returns the chunks of a split, and then nil.
type splitScanner interface {
	next() (*table.Chunk, error)
	close()
}

func (s *tableSource) open(ctx context.Context, split int) splitScanner {
	t := s.table
	if split == len(s.splits) {
		return &historyScanner{ctx: ctx, source: s, rows: t.d.history(t.snapshot, t.object, t.history.summary)}
	}
	if t.rewinds() {
		return s.rewind(ctx)
	}
	return &segmentScanner{ctx: ctx, rows: t.newScanner(&s.access, s.ranges, s.columns, split == 0), segments: s.splits[split]}
}

type tableReader struct {
	ctx     context.Context
	source  *tableSource
	splits  []operator.Split
	scanner splitScanner
}

func (r *tableReader) Add(s operator.Split) error { r.splits = append(r.splits, s); return nil }

func (r *tableReader) Read(into *operator.Records[table.Chunk], _ int) (operator.Status, error) {
	if len(r.splits) == 0 {
		return operator.WaitForWake, nil
	}
	into.Split = r.splits[0].ID
	if r.scanner == nil {
		i, err := strconv.Atoi(into.Split)
		if err != nil {
			return operator.More, err
		}
		r.scanner = r.source.open(r.ctx, i)
	}
	c, err := r.scanner.next()
	if c != nil {
		into.Values = append(into.Values, *c)
	} else if err == nil {
		r.scanner.close()
		r.scanner = nil
		r.splits = r.splits[1:]
		into.Done = true
		into.Progress = 1
	}
	return operator.More, err
}

func (r *tableReader) Where() string                       { return r.source.table.object.Name }
func (r *tableReader) Snapshot() ([]operator.Split, error) { return r.splits, nil }
func (*tableReader) Pause(string, bool)                    {}

func (r *tableReader) Close() error {
	if r.scanner != nil {
		r.scanner.close()
	}
	return nil
}
