package web

import (
	"context"

	"github.com/weirflow/weir/api"
)

// SQL runs what people write into the page.
type SQL interface {
	// RunSQL calls show with each new view of the result, until the last one, an error of show's, or the end of ctx.
	RunSQL(ctx context.Context, r *api.SQLRequest, show func(*api.SQLView) error) error
}

// maxSQL is the longest text in bytes. It is an argument of a process, of which Linux takes 128 KiB.
const maxSQL = 100_000

func (s *Server) sql(c *call) (any, error) {
	var r api.SQLRequest
	if err := c.body(&r); err != nil {
		return nil, err
	}
	if len(r.Text)+len(r.Into) > maxSQL {
		return nil, api.Errorf(api.CodeTooLarge, "the SQL is longer than %d bytes", maxSQL).WithHint("run it with weir sql")
	}
	if s.opts.SQL == nil {
		return nil, api.Errorf(api.CodeNotFound, "this process does not run SQL").WithHint("send the query to a server of a cluster")
	}
	c.auditStatement(r.Text)
	return c.streamViews(func(show func(*api.SQLView) error) error { return s.opts.SQL.RunSQL(c.ctx, &r, show) })
}

// streamViews responds with a line for each view that run shows.
func (c *call) streamViews(run func(show func(*api.SQLView) error) error) (any, error) {
	out := newLines(c.w)
	return out.finish(c, out.keepAlive(func() error {
		return run(func(v *api.SQLView) error {
			if v.Mistake != nil { // without its message, which may quote a record
				c.result = invalid("the statement failed")
			}
			if err := out.write(v); err != nil {
				return err
			}
			return out.flush()
		})
	}))
}
