package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/gossip"
	"github.com/weirflow/weir/cluster/raft"
	"github.com/weirflow/weir/cluster/registry"
	"github.com/weirflow/weir/web"
)

// backend implements the HTTP API on a server. Reads use the local replica of the registry; the API forwards writes to
// the leader.
type backend struct{ a *Agent }

var _ web.Backend = (*backend)(nil)

func (b *backend) view() *registry.View { return b.a.raft.Registry().View() }

// Health reports whether there is a leader, and whether this server has caught up with it.
func (b *backend) Health() api.Health {
	h := api.Health{Status: "ok", Version: b.a.o.Version}
	caughtUp, _ := b.a.raft.CaughtUp()
	switch id, _ := b.a.raft.Leader(); {
	case !b.a.raft.Started():
		h.Status = "starting"
	case id == "":
		h.Status = "no_leader"
	case !caughtUp:
		h.Status = "starting"
	}
	return h
}

// Leader returns the leader and its advertised URL.
func (b *backend) Leader() (api.LeaderInfo, bool) {
	id, _ := b.a.raft.Leader()
	if id == "" {
		return api.LeaderInfo{}, false
	}
	l := api.LeaderInfo{ID: api.NodeID(id), Self: api.NodeID(id) == b.a.node.ID, HTTP: b.a.node.HTTP}
	if !l.Self {
		m, ok := b.a.member(id)
		l.HTTP = m.Node.HTTP
		return l, ok
	}
	// A new leader serves requests only after it has caught up with the log.
	_, ok := b.a.raft.Leading()
	return l, ok
}

// Index returns the registry's applied index.
func (b *backend) Index() uint64 { return b.a.raft.Registry().Index() }

// Wait waits for a change of the registry.
func (b *backend) Wait(ctx context.Context, after uint64) error {
	select {
	case <-b.a.raft.Registry().Watch(after):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Members lists the gossip members.
func (b *backend) Members(_ context.Context, p web.Page) (l api.MemberList, err error) {
	leader, _ := b.a.raft.Leader()
	var all []api.Member
	for _, m := range b.a.members() {
		all = append(all, api.Member{ID: m.Node.ID, Name: m.Node.Name, Address: m.Addr, Status: string(m.Status), Server: m.Node.Server,
			Leader: string(m.Node.ID) == leader && m.Status == gossip.Alive, Version: m.Node.Version, Zone: m.Node.Zone, Tags: m.Node.Tags})
	}
	key := func(m *api.Member) string { return m.Name + " " + string(m.ID) } // sorts by name first
	slices.SortFunc(all, func(x, y api.Member) int { return strings.Compare(key(&x), key(&y)) })
	l.Items, l.Next = web.PageOf(all, key, p)
	return l, nil
}

// Nodes lists the registered agents.
func (b *backend) Nodes(_ context.Context, p web.Page) (l api.NodeList, err error) {
	v := b.view()
	var all []api.NodeInfo
	unwritable := b.a.unwritable()
	for _, n := range currentNodes(v) {
		i := b.node(v, n, unwritable)
		l.Index = max(l.Index, i.Index)
		all = append(all, i)
	}
	for _, e := range v.Events() {
		if e.Kind == registry.EventNode { // The index must not fall when an agent is removed.
			l.Index = max(l.Index, e.Index)
		}
	}
	l.Items, l.Next = web.PageOf(all, func(n *api.NodeInfo) string { return string(n.Node.ID) }, p)
	return l, nil
}

// Node returns an agent by ID or name.
func (b *backend) Node(_ context.Context, id api.NodeID) (api.NodeInfo, error) {
	v := b.view()
	if n := findNode(v, id); n != nil {
		return b.node(v, n, b.a.unwritable()), nil
	}
	return api.NodeInfo{}, noNode(id)
}

func findNode(v *registry.View, id api.NodeID) *registry.Node {
	if n := v.Node(id); n != nil && !n.Removed {
		return n
	}
	for _, n := range currentNodes(v) {
		if n.Info.Name == string(id) {
			return n
		}
	}
	return nil
}

func noNode(id api.NodeID) *api.Error {
	return api.Errorf(api.CodeNotFound, "there is no agent %q", id).WithHint("weir node list shows them")
}

func (b *backend) node(v *registry.View, n *registry.Node, unwritable map[api.NodeID]bool) api.NodeInfo {
	leader, _ := b.a.raft.Leader()
	i := api.NodeInfo{Node: n.Info, Status: shownStatus(n, unwritable), Leader: string(n.Info.ID) == leader, SlotsUsed: v.Used(n.Info.ID),
		Allocs: len(v.AllocsOn(n.Info.ID)), Index: n.Index, Seen: n.Since}
	if at := b.a.leader.lastSeen(n.Info.ID); at != 0 {
		i.Seen = at
	}
	return i
}

// Drain stops scheduling on an agent, and moves its executors away.
func (b *backend) Drain(ctx context.Context, id api.NodeID, within time.Duration) (api.Done, error) {
	if within <= 0 {
		return b.setNode(ctx, id, api.NodeDraining, 0, "draining: no new executors are scheduled on it")
	}
	by := b.a.leader.now().Add(within)
	return b.setNode(ctx, id, api.NodeDraining, by.UnixMicro(),
		fmt.Sprintf("draining: no new executors are scheduled on it; executors that cannot be moved are stopped at %s", by.UTC().Format(time.RFC3339)))
}

// Undrain enables scheduling on an agent again.
func (b *backend) Undrain(ctx context.Context, id api.NodeID) (api.Done, error) {
	return b.setNode(ctx, id, api.NodeReady, 0, "scheduling is enabled again")
}

func (b *backend) setNode(ctx context.Context, id api.NodeID, to api.NodeStatus, by int64, message string) (api.Done, error) {
	n := findNode(b.view(), id)
	if n == nil {
		return api.Done{}, noNode(id)
	}
	r, err := b.commit(ctx, &registry.SetNodeStatus{Node: n.Info.ID, Status: to, DrainBy: by, Reason: requestedBy(ctx)})
	if err == nil && n.Info.ID == b.a.node.ID {
		b.a.resignIfUnfit(ctx) // now, so that the caller can stop a drained server at once
	}
	return api.Done{Message: message, Index: r.Index}, err
}

// requestedBy names the caller of a request, for events.
func requestedBy(ctx context.Context) string {
	switch name := web.Caller(ctx); name {
	case "":
		return "requested through the REST API"
	case byAutoscaler:
		return "requested by the autoscaler"
	default:
		return fmt.Sprintf("requested by token %q", name)
	}
}

// commit commits a command to the Raft log, through the leader if necessary, and converts a rejection to an API error.
func (b *backend) commit(ctx context.Context, c registry.Command) (registry.Result, error) {
	r, err := b.a.raft.Apply(ctx, c, web.Caller(ctx))
	var other *raft.NotLeader
	if errors.As(err, &other) && other.ID != "" {
		r, err = b.a.forwardCommand(ctx, c, other.ID)
	}
	switch {
	case err == nil:
		return r, nil
	case errors.As(err, &other):
		return r, api.Errorf(api.CodeNoLeader, "this server is no longer the leader")
	case errors.Is(err, registry.ErrNotFound):
		return r, api.Errorf(api.CodeNotFound, "%s", plain(err))
	case errors.Is(err, registry.ErrConflict):
		return r, api.Errorf(api.CodeConflict, "%s", plain(err))
	case errors.Is(err, registry.ErrLimit):
		return r, api.Errorf(api.CodeTooLarge, "%s", plain(err))
	case errors.Is(err, registry.ErrRefused), errors.Is(err, registry.ErrForm):
		return r, api.Errorf(api.CodeInvalid, "%s", plain(err))
	case errors.Is(err, raft.ErrBusy):
		return r, api.Errorf(api.CodeTooMany, "the server has too many pending changes")
	case errors.Is(err, raft.ErrUncertain):
		return r, api.Errorf(api.CodeTimeout, "it is unknown whether the change was committed").WithHint("check the current state before you retry")
	}
	return r, err
}

// plain returns the message of a registry error without its prefix and error class.
func plain(err error) string {
	if r, ok := errors.AsType[*registry.Rejection](err); ok {
		return r.Reason.Error()
	}
	return err.Error()
}

// sequence returns the sequence number of the nth event at a log index.
func sequence(index uint64, nth int) uint64 { return index<<8 | uint64(min(nth, 255)) }

// Events lists the events that the registry retains for a job.
func (b *backend) Events(_ context.Context, name string, p web.Page) (l api.JobEventList, err error) {
	j := b.view().Job(name)
	if j == nil {
		return l, web.NoJob(name)
	}
	var all []api.JobEvent
	nth := 0
	for i, e := range j.Events {
		if i > 0 && j.Events[i-1].Index == e.Index {
			nth++
		} else {
			nth = 0
		}
		all = append(all, api.JobEvent{Seq: sequence(e.Index, nth), Time: e.Time, Kind: e.Kind, Message: e.Text, Alloc: e.Alloc, Node: e.Node, By: e.By})
	}
	key := func(n uint64) string { return fmt.Sprintf("%020d", n) }
	if after, err := strconv.ParseUint(cmp.Or(p.Cursor, "0"), 10, 64); err == nil {
		p.Cursor = key(after)
	}
	l.Items, l.Next = web.PageOf(all, func(e *api.JobEvent) string { return key(e.Seq) }, p)
	if l.Next != "" {
		l.Next = strconv.FormatUint(l.Items[len(l.Items)-1].Seq, 10)
	}
	return l, nil
}
