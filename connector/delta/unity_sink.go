package delta

import (
	"context"

	"github.com/weirflow/weir/checkpoint/store/object"
	"github.com/weirflow/weir/connector/internal/restclient"
)

// enter checks that the name of a table in a catalog still refers to the table that the job has written to. It returns
// the context in which the table's files are accessed.
func (c *committer) enter(ctx context.Context) (context.Context, error) {
	if c.w.catalog == nil {
		return ctx, nil
	}
	ctx = restclient.WithLog(ctx, c.ctx.Log)
	if c.table != nil {
		return object.WithLease(ctx, c.table.lease), failed(c.table.verify(ctx))
	}
	known := ""
	if c.seen.Name == c.w.location {
		known = c.seen.Path
	}
	t, err := c.w.catalog.resolve(ctx, c.w.location, readWrite, known, c.w.rewrite())
	if err != nil {
		return ctx, failed(err)
	}
	files, err := c.filesAt(t.root + t.query)
	if err != nil {
		return ctx, err
	}
	// The committer that this replaces has opened nothing.
	c.table = t
	c.files = files
	return object.WithLease(ctx, t.lease), nil
}

// location returns the path or URL of the table.
func (c *committer) location() string {
	if c.table == nil {
		return c.w.location
	}
	return c.table.root + c.table.query
}
