package delta

import (
	"context"
	"fmt"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/checkpoint/store/object"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/unpack"
)

// resolve returns the configuration for the table's location. known is the one that the job has read so far, or "".
func (r *reading) resolve(ctx context.Context, known string) (*reading, error) {
	if r.catalog == nil {
		return r, nil
	}
	t, err := r.catalog.resolve(ctx, r.location, readOnly, known, r.reread())
	if err != nil {
		return nil, err
	}
	resolved := *r
	resolved.location = t.root + t.query
	resolved.table = t
	return &resolved, nil
}

// with makes the table's bucket use the catalog's credentials.
func (r *reading) with(ctx context.Context) context.Context {
	if r.table == nil {
		return ctx
	}
	return object.WithLease(ctx, r.table.lease)
}

// catalogEnumerator also remembers the location of the table.
type catalogEnumerator struct {
	lake.Deferred
	r     *reading
	saved catalogState
}

// catalogState is the snapshot of a catalogEnumerator; see docs/format/file.md.
type catalogState struct {
	Location string `msgpack:"location"`
	Listing  []byte `msgpack:"listing"`
}

func (e *catalogEnumerator) Snapshot() (_ []byte, err error) {
	s := e.saved
	if s.Listing, err = e.Deferred.Snapshot(); err != nil {
		return nil, err
	}
	return msgpack.Marshal(&s)
}

func (e *catalogEnumerator) Restore(data []byte) error {
	if len(data) == 0 {
		return nil
	}
	if err := unpack.Unmarshal(data, &e.saved); err != nil {
		return flow.CodeStateUnusable.Wrap(fmt.Errorf("delta: the saved position in %s cannot be read: %w", e.r.location, err),
			e.r.reread().Prefix("if the job has read the table by its path, "))
	}
	return e.Deferred.Restore(e.saved.Listing)
}
