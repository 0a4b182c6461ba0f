package kafka

import (
	"context"
	"sync"
	"time"

	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/group"
	"github.com/weirflow/weir/streamlog/tenant"
)

// sharedTable counts a resource that tokens share.
type sharedTable struct {
	mu struct {
		sync.Mutex
		limit tenant.Limit
		usage tenant.Usage
	}
}

func (t *sharedTable) setLimit(limit tenant.Limit) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mu.limit = limit
}

func (t *sharedTable) add(token string, n int64) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	err := t.mu.usage.Admit(t.mu.limit, token, n)
	if err == nil {
		t.mu.usage.Add(token, n)
	}
	return err
}

func (t *sharedTable) remove(token string, n int64) { _ = t.add(token, -n) } // Only growth can fail.

func (t *sharedTable) report() tenant.Report {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.mu.usage.Report(t.mu.limit)
}

// connectionLimit lowers a number of connections to what leaves the process some descriptors for its files and its peers.
func connectionLimit(wanted int64) int64 {
	descriptors := maxDescriptors()
	return min(wanted, descriptors-min(descriptors/4, 1024))
}

// defaultLimit applies until the broker has had a shard, whose options have the share of a token.
func defaultLimit(table string, size int64) tenant.Limit {
	var limits streamlog.Limits
	limits.EnsureDefaults()
	return tenant.Limit{Table: table, Size: size, Share: limits.TokenShare}
}

func (h *host) setLimits(limit func(table string, size int64) tenant.Limit) {
	h.connectionTable.setLimit(limit("connections", h.o.MaxConnections))
	sessions := limit("fetch_sessions", h.o.FetchSessions)
	h.sessionTable.setLimit(sessions)
	// A share consumer cannot do without its session, so it does not compete with those that can.
	sessions.Table = "share_sessions"
	sessions.Size /= 2
	h.shareSessionTable.setLimit(sessions)
}

// Tables reports the use of the broker's tables of connections and sessions.
func (h *host) Tables() []tenant.Report {
	return []tenant.Report{h.connectionTable.report(), h.sessionTable.report(), h.shareSessionTable.report()}
}

// Tables reports the use of the tables that clients fill, including those of the log.
func (s *Server) Tables() []tenant.Report {
	all := append(s.log.Tables(), s.host.Tables()...)
	if s.isRoot() {
		s.groups.with(func(c *group.Coordinator, _ time.Time) { all = append(all, c.Report()) })
	}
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
