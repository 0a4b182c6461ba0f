package dbrow

import (
	"context"
	"sync"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// Provider is a database table that SQL reads.
type Provider struct {
	Of  table.Schema
	Tag string
	// Changes is true for change data capture. It supports no pushdown: an update that moves a row out of a filter must
	// still retract the old row.
	Changes bool
	// Read creates the source for the columns of a shape. The source may leave out rows that fail the pushdown.
	Read func(*Shape, *Pushdown) operator.Source[table.Chunk]
	// Estimate queries the server's estimates of the size of the table.
	Estimate func(ctx context.Context) (table.Statistics, error)

	estimated  sync.Once
	statistics table.Statistics
}

var _ connector.TableProvider = (*Provider)(nil)

// Schema implements [connector.TableProvider].
func (p *Provider) Schema() table.Schema { return p.Of }

// Properties implements [connector.TableProvider].
func (p *Provider) Properties() table.Properties {
	return table.Properties{Unbounded: p.Changes, Retracting: p.Changes}
}

// estimateTimeout bounds the time for which an unreachable server delays planning.
const estimateTimeout = 2 * time.Second

// Statistics implements [connector.TableProvider]. It asks the server once.
func (p *Provider) Statistics(...string) table.Statistics {
	p.estimated.Do(func() {
		if p.Changes {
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
	if p.Changes || len(predicate.Conditions) == 0 {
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
	supported := table.ScanRequest{Columns: r.Columns}
	for _, predicate := range r.Predicates {
		if p.Supports(predicate) == table.Exact {
			supported.Predicates = append(supported.Predicates, predicate)
		}
	}
	if len(supported.Predicates) == len(r.Predicates) && !p.Changes {
		supported.Limit = r.Limit
	}
	pushdown, names := &Pushdown{request: supported}, supported.ColumnsRead()
	if len(names) == 0 { // Rows are only counted, but a row struct needs a field.
		return withoutColumns(p.Read(ShapeOf(p.Of.Columns[:1], p.Tag), pushdown))
	}
	for _, name := range names {
		pushdown.read.Columns = append(pushdown.read.Columns, p.Of.Columns[p.Of.Find(name)])
	}
	return connector.Filtered(p.Read(ShapeOf(pushdown.read.Columns, p.Tag), pushdown), supported)
}

func withoutColumns(from operator.Source[table.Chunk]) operator.Source[table.Chunk] {
	return connector.Convert(from, func(*operator.ReaderContext) func(read, into *operator.Records[table.Chunk]) error {
		return func(read, into *operator.Records[table.Chunk]) error {
			for _, c := range read.Values {
				into.Values = append(into.Values, table.Chunk{Rows: c.Rows, Gone: c.Gone})
			}
			return nil
		}
	})
}
