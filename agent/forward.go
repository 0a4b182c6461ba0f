package agent

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/rpc"
	"github.com/weirflow/weir/cluster/raft"
	"github.com/weirflow/weir/cluster/registry"
	"github.com/weirflow/weir/web"
)

// forwardCommand has the leader commit a command, and returns when this server has applied it.
func (a *Agent) forwardCommand(ctx context.Context, c registry.Command, leader string) (r registry.Result, err error) {
	m, ok := a.member(leader)
	if !ok {
		return r, &raft.NotLeader{}
	}
	entry, err := registry.Encode(c, a.leader.wall().UnixMicro(), web.Caller(ctx))
	if err != nil {
		return r, err
	}
	answer, err := a.openNode(ctx, api.NodeID(leader), m.Node.RPC, &rpc.Read{Decide: &rpc.Decision{Entry: entry}})
	if err != nil {
		return r, fmt.Errorf("%w: forwarding to the leader: %w", raft.ErrUncertain, err)
	}
	err = json.NewDecoder(io.LimitReader(answer, registry.MaxEntry)).Decode(&r)
	if err = errors.Join(err, answer.Close()); err != nil {
		return r, fmt.Errorf("%w: forwarding to the leader: %w", raft.ErrUncertain, err)
	}
	if err := r.Err(); err != nil {
		return r, err
	}
	return r, a.raft.Registry().Reach(ctx, r.Index)
}

// commitForwarded commits a command that another server has forwarded. A rejection is returned in the result.
func (a *Agent) commitForwarded(ctx context.Context, d *rpc.Decision) (io.ReadCloser, error) {
	if a.raft == nil {
		return nil, errors.New("this agent is not a server")
	}
	r, err := a.raft.ApplyEntry(ctx, d.Entry)
	if err != nil && r.Code == "" {
		return nil, err
	}
	data, err := json.Marshal(&r)
	return io.NopCloser(bytes.NewReader(data)), err
}
