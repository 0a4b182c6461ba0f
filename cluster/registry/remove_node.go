package registry

import "github.com/weirflow/weir/api"

// RemoveNode removes an agent permanently. Its record remains as a tombstone, so that the ID cannot register again. The
// agent need not have registered: a server can die between joining Raft and its first heartbeat. It is idempotent.
type RemoveNode struct {
	Node api.NodeID `json:"node"`
}

func (*RemoveNode) kind() string { return "remove_node" }

func (cmd *RemoveNode) apply(c *change) error {
	if err := checkName("a node", string(cmd.Node)); err != nil {
		return err
	}
	was := c.s.nodes[cmd.Node]
	switch {
	case was == nil:
		if err := c.evictNodeIfFull(); err != nil {
			return err
		}
		was = &Node{Info: api.Node{ID: cmd.Node, Name: string(cmd.Node)}}
	case was.Removed:
		c.result.Repeat = true
		return nil
	case len(was.Allocs) > 0: // They may run under a lease, so their jobs must not be placed elsewhere yet.
		return rejectf(ErrConflict, "node %s runs %d executors: drain it first", was.Info.Name, len(was.Allocs))
	}
	n := was.clone()
	if !n.Gone() {
		n.Status = api.NodeLeft
		n.Index = c.index
	}
	n.Removed = true
	n.Drain = false
	n.Since = c.time
	c.s.nodes[cmd.Node] = n
	c.addEvent(Event{Kind: EventNode, Node: cmd.Node, Text: "node " + n.Info.Name + " was removed"})
	return nil
}

func (s *state) hasRemovedNodes() bool {
	for _, n := range s.nodes {
		if n.Removed {
			return true
		}
	}
	return false
}

// Removed reports whether an agent has been removed. Unlike a view, it copies nothing.
func (r *Registry) Removed(id api.NodeID) bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	n := r.mu.s.nodes[id]
	return n != nil && n.Removed
}

// Retired returns the agents that are not expected to return: those that were removed, and those whose name a later agent
// has taken, as one does that starts with an empty data directory.
func (v *View) Retired() map[api.NodeID]bool {
	latest := map[string]*Node{}
	for _, n := range v.s.nodes {
		if other := latest[n.Info.Name]; other == nil || other.Gone() && (!n.Gone() || n.Index > other.Index) {
			latest[n.Info.Name] = n
		}
	}
	retired := map[api.NodeID]bool{}
	for id, n := range v.s.nodes {
		if n.Removed || latest[n.Info.Name] != n {
			retired[id] = true
		}
	}
	return retired
}
