package web

import (
	"errors"

	"github.com/weirflow/weir/api"
)

// handle runs the route's handler.
//
// Most requests are answered by the leader. State lookups and stale reads are answered from this server's own replica
// of the registry, which may lag. Until the replica has caught up once, these requests get 503. Afterwards they are
// answered even without a leader, but while the replica may lag, "no such job" or "the job has ended" becomes 503 too:
// a client would not retry those.
func (c *call) handle() (any, error) {
	s := c.server
	stale, _ := c.flag("stale") // forward has checked it
	if !stale && (!c.route.local || c.r.PathValue("job") == "") {
		return c.route.handle(s, c)
	}
	now, ever := s.opts.CaughtUp()
	if !ever {
		return nil, notCaughtUp()
	}
	response, err := c.route.handle(s, c)
	if e, ok := errors.AsType[*api.Error](err); ok && !now && (e.Code == api.CodeNotFound || e.Code == api.CodeConflict) {
		return nil, notCaughtUp()
	}
	return response, err
}

func notCaughtUp() *api.Error {
	return api.Errorf(api.CodeUnavailable, "this server has not caught up with the leader").WithHint("retry in a moment, or use another server")
}
