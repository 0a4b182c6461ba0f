package exec

import (
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// restrictedSource lets a downstream operator tell each lending reader which rows it will not need.
type restrictedSource struct {
	lender
	restrict func(operator.Reader[table.Chunk])
}

// restricted returns src itself unless it lends.
func restricted(src operator.Source[table.Chunk], restrict func(operator.Reader[table.Chunk])) operator.Source[table.Chunk] {
	if l, ok := src.(lender); ok {
		return restrictedSource{l, restrict}
	}
	return src
}

func (s restrictedSource) LendingReader(ctx *operator.ReaderContext) (operator.Reader[table.Chunk], error) {
	r, err := s.lender.LendingReader(ctx)
	if err == nil {
		s.restrict(r)
	}
	return r, err
}
