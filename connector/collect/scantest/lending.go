package scantest

import (
	"slices"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// lender is a source of this module that can return lent chunks to the SQL engine.
type lender interface {
	operator.Source[table.Chunk]
	LendingReader(*operator.ReaderContext) (operator.Reader[table.Chunk], error)
}

// borrowingSource returns the source of a request. If it can lend, it does, and its chunks are copied.
func borrowingSource(p connector.TableProvider, r table.ScanRequest) operator.Source[table.Chunk] {
	r.Predicates = slices.Clone(r.Predicates)
	for i, predicate := range r.Predicates {
		r.Predicates[i].NewFilter = func() table.RowFilter {
			filter := predicate.NewFilter()
			var buffer vector.ChunkBuffer
			return vector.Borrowing(func(c *table.Chunk) ([]int32, error) { return filter(buffer.Flat(c)) })
		}
	}
	source := p.Source(r)
	if l, ok := source.(lender); ok {
		return copyingSource{l}
	}
	return source
}

type copyingSource struct{ lender }

func (s copyingSource) Reader(ctx *operator.ReaderContext) (operator.Reader[table.Chunk], error) {
	r, err := s.LendingReader(ctx)
	if err != nil {
		return nil, err
	}
	return copyingReader{r}, nil
}

type copyingReader struct{ operator.Reader[table.Chunk] }

func (r copyingReader) Read(into *operator.Records[table.Chunk], max int) (operator.Status, error) {
	status, err := r.Reader.Read(into, max)
	for i := range into.Values {
		into.Values[i] = vector.Own(&into.Values[i])
	}
	return status, err
}
