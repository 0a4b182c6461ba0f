package delta

import (
	"context"
	"fmt"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/checkpoint/store/object"
	"github.com/weirflow/weir/connector/internal/restclient"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/unpack"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/operator/discovery"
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

// catalogEnumerator is the enumerator of package file, which is created when the table's location is known.
type catalogEnumerator struct {
	r     *reading // resolved once inner is set
	files func(*reading) (operator.Enumerator, error)
	inner operator.Enumerator
	saved catalogState
}

// catalogState is the snapshot of a catalogEnumerator; see docs/format/file.md.
type catalogState struct {
	Location string `msgpack:"location"`
	Listing  []byte `msgpack:"listing"`
}

func (e *catalogEnumerator) Discover(ctx context.Context) (operator.Discovery, error) {
	ctx = restclient.WithLog(ctx, discovery.From(ctx).Log)
	if e.inner == nil {
		r, err := e.r.resolve(ctx, e.saved.Location)
		if err != nil {
			return operator.Discovery{}, failed(err)
		}
		inner, err := e.files(r)
		if err == nil && len(e.saved.Listing) > 0 {
			err = inner.Restore(e.saved.Listing)
		}
		if err != nil {
			return operator.Discovery{}, err
		}
		e.r, e.inner, e.saved.Location = r, inner, r.table.root
	}
	return e.inner.Discover(e.r.with(ctx))
}

func (e *catalogEnumerator) Finished(ids []string) {
	if e.inner != nil {
		e.inner.Finished(ids)
	}
}

func (e *catalogEnumerator) Snapshot() (_ []byte, err error) {
	s := e.saved
	if e.inner != nil {
		if s.Listing, err = e.inner.Snapshot(); err != nil {
			return nil, err
		}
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
	return nil
}

func (e *catalogEnumerator) Close() error {
	if e.inner == nil {
		return nil
	}
	return e.inner.Close()
}
