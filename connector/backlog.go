package connector

import (
	"cmp"
	"context"
	"slices"

	"github.com/weirflow/weir/operator"
)

// measuredReader is the reader of a source that has a Backlog function.
type measuredReader[T, P any] struct {
	*typedReader[T]
	measure func(context.Context, []Split[P]) (operator.Backlog, error)
}

// Backlog implements [operator.BacklogReader].
func (r measuredReader[T, P]) Backlog(ctx context.Context) (operator.Backlog, error) {
	encoded := r.positions()
	if len(encoded) == 0 {
		return operator.Backlog{}, nil
	}
	splits := make([]Split[P], len(encoded))
	for i, s := range encoded {
		var err error
		if splits[i], err = splitAt[P](s.ID, s.At); err != nil {
			return operator.Backlog{}, err
		}
	}
	return r.measure(ctx, splits)
}

// positions returns the published position of each split, ordered by id. Any goroutine may call it.
func (r *reader) positions() []Split[[]byte] {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := make([]Split[[]byte], 0, len(r.mu.splits))
	for _, s := range r.mu.splits {
		all = append(all, Split[[]byte]{ID: s.id, At: s.published})
	}
	slices.SortFunc(all, func(a, b Split[[]byte]) int { return cmp.Compare(a.ID, b.ID) })
	return all
}
