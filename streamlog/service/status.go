package service

import (
	"cmp"
	"context"
	"sync"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/streamlog/replica"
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
	var pings sync.WaitGroup // A silent broker delays both the pings and the survey.
	if s.Log.Spread() {
		pings.Go(func() { s.addBrokers(ctx, &out) })
	}
	status, err := s.surveyReplicas()
	pings.Wait()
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

func (s *Service) surveyReplicas() (replica.Status, error) {
	switch {
	case s.Replicas == nil:
		return replica.Status{}, nil
	case s.ReplicaStatus != nil:
		return s.ReplicaStatus()
	}
	return s.Replicas.Status()
}

func textOf(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}
