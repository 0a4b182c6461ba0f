package kafka

import (
	"context"
	"sync"
	"time"

	"github.com/weirflow/weir/streamlog/group"
	"github.com/weirflow/weir/streamlog/tenant"
)

// sharedTable counts a resource that tokens share.
type sharedTable struct {
	limit tenant.Limit
	mu    struct {
		sync.Mutex
		usage tenant.Usage
	}
}

func (t *sharedTable) add(token string, n int64) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	err := t.mu.usage.Admit(t.limit, token, n)
	if err == nil {
		t.mu.usage.Add(token, n)
	}
	return err
}

func (t *sharedTable) remove(token string, n int64) { _ = t.add(token, -n) } // Only growth can fail.

func (t *sharedTable) report() tenant.Report {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.mu.usage.Report(t.limit)
}

// connectionLimit lowers a number of connections to what leaves the process some descriptors for its files and its peers.
func connectionLimit(wanted int64) int64 {
	descriptors := maxDescriptors()
	return min(wanted, descriptors-min(descriptors/4, 1024))
}

func (s *Server) setLimits() {
	s.connectionTable.limit = s.log.Limit("connections", s.o.MaxConnections)
	s.sessionTable.limit = s.log.Limit("fetch_sessions", s.o.FetchSessions)
	// A share consumer cannot do without its session, so it does not compete with those that can.
	s.shareSessionTable.limit = s.sessionTable.limit
	s.shareSessionTable.limit.Table = "share_sessions"
	s.shareSessionTable.limit.Size /= 2
	s.groups.with(func(c *group.Coordinator, _ time.Time) { c.Limit = s.log.Limit("group_members", s.o.GroupMembers) })
}

// Tables reports the use of the tables that clients fill, including those of the log.
func (s *Server) Tables() []tenant.Report {
	all := append(s.log.Tables(), s.connectionTable.report(), s.sessionTable.report(), s.shareSessionTable.report())
	s.groups.with(func(c *group.Coordinator, _ time.Time) { all = append(all, c.Report()) })
	return all
}

// identify charges the connection to its token once it has logged in. It returns the context for a request.
func (c *connection) identify(ctx context.Context) (context.Context, error) {
	switch {
	case c.charged != nil:
		return c.charged, nil
	case !c.loggedIn():
		return ctx, nil
	}
	c.token = c.login.principal.Name
	if err := c.connectionTable.add(c.token, 1); err != nil {
		return nil, err
	}
	if admit, ok := ctx.Value(admissionKey{}).(func()); ok {
		admit()
	}
	c.charged = tenant.NewContext(ctx, c.token)
	return c.charged, nil
}

// releaseCharges returns what the connection holds of its token's shares.
func (c *connection) releaseCharges() {
	for len(c.fetchSessions) > 0 {
		c.closeFetchSession(c.fetchSessions[0].id)
	}
	if c.charged != nil {
		c.connectionTable.remove(c.token, 1)
	}
}
