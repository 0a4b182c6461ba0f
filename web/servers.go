package web

import (
	"context"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/health"
)

// ServersBackend is implemented by a [Backend] that manages the membership and the leadership of its cluster.
type ServersBackend interface {
	ClusterHealth(context.Context) (health.Cluster, error)
	// RemoveNode removes an agent permanently. force overrides the protection of its stream replicas.
	RemoveNode(ctx context.Context, id api.NodeID, force bool) (api.Done, error)
	// MoveLeader transfers the leadership to a server, or to any if to is empty.
	MoveLeader(ctx context.Context, to api.NodeID) (api.Done, error)
}

func onServers(handle func(ServersBackend, *call) (any, error)) func(*Server, *call) (any, error) {
	return func(s *Server, c *call) (any, error) {
		backend, ok := s.backend.(ServersBackend)
		if !ok {
			return nil, api.Errorf(api.CodeNotFound, "this server does not manage other servers")
		}
		return handle(backend, c)
	}
}

func clusterHealth(b ServersBackend, c *call) (any, error) { return b.ClusterHealth(c.ctx) }

func removeNode(b ServersBackend, c *call) (any, error) {
	id, err := c.node()
	if err != nil {
		return nil, err
	}
	force, err := c.flag("force")
	if err != nil {
		return nil, err
	}
	return b.RemoveNode(c.ctx, id, force)
}

func moveLeader(b ServersBackend, c *call) (any, error) {
	c.about = c.query.Get("to")
	if c.query.Has("to") {
		if err := checkName("server", c.about); err != nil {
			return nil, err
		}
	}
	return b.MoveLeader(c.ctx, api.NodeID(c.about))
}
