package dbrow

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// Provider is a database table that SQL reads.
type Provider struct {
	// Name is the name of the table in the database.
	Name string
	Of   table.Schema
	Tag  string
	// Discovered indicates that the columns are those that the database table had when it was opened. A declared type converts values
	// as CAST does, but a discovered one must not round those of a column that has been widened since.
	Discovered bool
	// BadValues is the policy for values that their declared types cannot hold.
	BadValues BadValues
	// PrimaryKey queries the columns of the table's primary key, by which a message about a bad value identifies the row
	// if the definition declares no key. It may be nil.
	PrimaryKey func(ctx context.Context) ([]string, error)
	// Capture is set for change data capture. It supports no pushdown: an update that moves a row out of a filter must
	// still retract the old row.
	Capture *Capture
	// Read creates the bounded source for the columns of a shape. The source may leave out rows that fail the pushdown.
	Read func(*Shape, *Pushdown) operator.Source[table.Chunk]
	// Connect opens a connection for lookups of the columns of a shape.
	Connect func(context.Context, *Shape, *slog.Logger) (Session, error)
	// Estimate queries the server's estimates of the size of the table.
	Estimate func(ctx context.Context) (table.Statistics, error)

	estimated  sync.Once
	statistics table.Statistics
}

var _ connector.TableProvider = (*Provider)(nil)

// Schema implements [connector.TableProvider].
func (p *Provider) Schema() table.Schema {
	if p.Capture != nil {
		return p.Capture.schema(p.Of)
	}
	return p.Of
}

// Properties implements [connector.TableProvider].
func (p *Provider) Properties() table.Properties {
	return table.Properties{Unbounded: p.Capture != nil, Retracting: p.Capture != nil && p.Capture.Mode == Retractions}
}

// estimateTimeout bounds the time for which an unreachable server delays planning.
const estimateTimeout = 2 * time.Second

// Statistics implements [connector.TableProvider]. It asks the server once.
func (p *Provider) Statistics(...string) table.Statistics {
	p.estimated.Do(func() {
		if p.Capture != nil {
			return
		}
		ctx, cancel := context.WithTimeout(context.Background(), estimateTimeout)
		defer cancel()
		if s, err := p.Estimate(ctx); err == nil { // The source reports an error when it reads the table.
			p.statistics = s
		}
	})
	return p.statistics
}

// Supports implements [connector.TableProvider]. Whether the server can evaluate a condition depends on the column's
// type in the database, which is known only when the job runs. The source therefore evaluates the row filter too.
func (p *Provider) Supports(predicate table.Predicate) table.Support {
	if p.Capture != nil || len(predicate.Conditions) == 0 {
		return table.Unsupported
	}
	return table.Exact
}

// Scan implements [connector.Table].
func (p *Provider) Scan(columns []string) operator.Source[table.Chunk] {
	return p.Source(table.ScanRequest{Columns: columns})
}

// Source implements [connector.TableProvider].
func (p *Provider) Source(r table.ScanRequest) operator.Source[table.Chunk] {
	if p.Capture != nil {
		return p.scan(r.Columns)
	}
	supported := table.ScanRequest{Columns: r.Columns}
	for _, predicate := range r.Predicates {
		if p.Supports(predicate) == table.Exact {
			supported.Predicates = append(supported.Predicates, predicate)
		}
	}
	// The server does not know which rows and values are bad, so its LIMIT could count rows that the source drops.
	if len(supported.Predicates) == len(r.Predicates) && p.BadValues == FailOnBadValues {
		supported.Limit = r.Limit
	}
	shape := p.shape(supported.ColumnsRead())
	pushdown := &Pushdown{request: supported, read: table.Schema{Columns: shape.Columns}, addsNulls: p.BadValues == NullBadValues}
	return connector.Filtered(p.Read(shape, pushdown), supported)
}

// shape returns the shape of a source that emits the given columns.
func (p *Provider) shape(emitted []string) *Shape {
	var columns []table.Column
	for _, name := range emitted {
		columns = append(columns, p.Of.Columns[p.Of.Find(name)])
	}
	for _, c := range p.Of.Columns {
		// Which rows are skipped must not depend on the columns that a query uses.
		if !slices.Contains(emitted, c.Name) && (p.BadValues == SkipBadValues || p.Capture != nil && slices.Contains(p.Of.Key, c.Name)) {
			columns = append(columns, c)
		}
	}
	if len(columns) == 0 { // Rows are only counted, but a row struct needs a field.
		columns = p.Of.Columns[:1]
	}
	s := ShapeOf(columns, p.Tag)
	s.provider = p
	s.emitted = len(emitted)
	return s
}
