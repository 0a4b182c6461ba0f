package service

import (
	"cmp"
	"context"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/streams"
)

// Confirm returns nil if this server has everything that was acknowledged before the call.
func (s *Service) Confirm(ctx context.Context) error {
	if err := s.Log.Confirm(ctx); err != nil {
		return api.Errorf(api.CodeNoLeader, "%v", err).WithHint("try again in a moment")
	}
	return nil
}

// Status describes where the streams are stored.
func (s *Service) Status(ctx context.Context) (streams.Status, error) {
	out := streams.Status{Storage: s.Storage, Leader: s.Leader, Problem: textOf(cmp.Or(s.Log.Stats().Rejecting, s.Log.Confirm(ctx)))}
	if s.Misconfigured != nil {
		out.Misconfigured = s.Misconfigured()
	}
	if s.Log.Spread() {
		s.addBrokers(ctx, &out)
	}
	if s.Replicas == nil {
		return out, nil
	}
	survey := s.Replicas.Status
	if s.ReplicaStatus != nil {
		survey = s.ReplicaStatus
	}
	status, err := survey()
	out.Fragments = status.Fragments
	out.UnderReplicated = status.UnderReplicated
	out.Unavailable = status.Unavailable
	for _, n := range status.Nodes {
		out.Nodes = append(out.Nodes, streams.Node{
			Name: n.Name, Zone: n.Zone, Draining: n.Draining, Problem: textOf(n.Problem), Replicas: n.Replicas, Bytes: n.Bytes, FreeBytes: n.Free,
		})
	}
	return out, apiError(err)
}

func textOf(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}
