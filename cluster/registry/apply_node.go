package registry

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/weirflow/weir/api"
)

func (cmd *RegisterNode) apply(c *change) error {
	info := cmd.Node
	if err := checkName("a node", string(info.ID)); err != nil {
		return err
	}
	if err := checkName("a node", info.Name); err != nil {
		return err
	}
	if info.Slots < 0 {
		return rejectf(ErrRefused, "node %s has %d slots", info.Name, info.Slots)
	}
	encoded, err := marshal(&info)
	if err != nil {
		return rejectf(ErrForm, "node %s: %w", info.Name, err)
	}
	if len(encoded) > MaxNode {
		return rejectf(ErrLimit, "the metadata of node %s has %d bytes, and the limit is %d: give it fewer or shorter tags",
			info.Name, len(encoded), MaxNode)
	}
	for _, other := range c.s.nodes {
		if other.Info.Name == info.Name && other.Info.ID != info.ID && !other.Gone() {
			return rejectf(ErrRefused, "the name %s is used by another live node, at %s: give this node another name, "+
				"or wait until the other one is marked lost", info.Name, api.Shorten(other.Info.RPC, MaxName))
		}
	}
	was := c.s.nodes[info.ID]
	switch {
	case was == nil:
		if err := c.evictNodeIfFull(); err != nil {
			return err
		}
		n := &Node{Info: info, Status: api.NodeReady, Since: c.time, Registration: 1, Life: cmd.Life, Index: c.index}
		c.s.nodes[info.ID] = n
		c.addEvent(Event{Kind: EventNode, Node: info.ID, Text: "node " + info.Name + " has joined"})
		return nil
	case was.Removed:
		return rejectf(ErrRefused, "node %s was removed from the cluster", info.Name)
	case was.Gone():
		n := was.clone()
		n.Info = info
		n.Status = api.NodeReady
		n.Reason = ""
		n.Since = c.time
		n.Index = c.index
		n.Life = cmd.Life
		n.Registration++
		text := "node " + info.Name + " has rejoined"
		if was.Drain {
			n.Status = api.NodeDraining
			n.Drain = false
			text += ", and is still drained"
		}
		c.s.nodes[info.ID] = n
		c.addEvent(Event{Kind: EventNode, Node: info.ID, Text: text})
		return nil
	case cmd.Life != 0 && cmd.Life < was.Life:
		return rejectf(ErrRefused, "the message is from start %d of the agent %s, but start %d has already registered", cmd.Life, info.Name, was.Life)
	}
	restarted := cmd.Life > was.Life
	old, err := marshal(&was.Info)
	if err != nil {
		return rejectf(ErrForm, "node %s: %w", info.Name, err)
	}
	same := bytes.Equal(old, encoded)
	if same && !restarted && (!cmd.Fresh || len(was.Allocs) == 0) {
		c.result.Repeat = true
		return nil
	}
	n := was.clone()
	n.Info = info
	n.Index = c.index
	n.Life = max(was.Life, cmd.Life)
	c.s.nodes[info.ID] = n
	if cmd.Fresh || restarted {
		c.loseAllocs(info.ID, "its agent was restarted")
		c.addEvent(Event{Kind: EventNode, Node: info.ID, Text: "node " + info.Name + " was restarted"})
	}
	return nil
}

// evictNodeIfFull removes the node that has been gone longest if the registry holds MaxNodes.
func (c *change) evictNodeIfFull() error {
	if len(c.s.nodes) < MaxNodes {
		return nil
	}
	var oldest *Node
	for _, n := range c.s.nodes {
		if n.Gone() && (oldest == nil || cmp.Or(cmp.Compare(n.Since, oldest.Since), cmp.Compare(n.Info.ID, oldest.Info.ID)) < 0) {
			oldest = n
		}
	}
	if oldest == nil {
		return rejectf(ErrLimit, "there are %d nodes, which is the limit", MaxNodes)
	}
	delete(c.s.nodes, oldest.Info.ID)
	return nil
}

func (cmd *SetNodeStatus) apply(c *change) error {
	was := c.s.nodes[cmd.Node]
	if was == nil {
		return rejectf(ErrNotFound, "node %.100q", cmd.Node)
	}
	if cmd.At != 0 && was.Index > cmd.At {
		return rejectf(ErrConflict, "node %s changed at index %d, after %d", was.Info.Name, was.Index, cmd.At)
	}
	if cmd.DrainBy < 0 || cmd.DrainBy != 0 && cmd.Status != api.NodeDraining {
		return rejectf(ErrRefused, "the drain deadline %d is invalid for a node with the status %s", cmd.DrainBy, cmd.Status)
	}
	if was.Status == cmd.Status && (cmd.Status != api.NodeDraining || was.DrainBy == cmd.DrainBy) {
		c.result.Repeat = true
		return nil
	}
	switch cmd.Status {
	case api.NodeLost, api.NodeLeft:
	case api.NodeReady, api.NodeDraining:
		if was.Drain && cmd.Status == api.NodeReady {
			n := was.clone()
			n.Drain = false
			n.DrainBy = 0
			n.Index = c.index
			c.s.nodes[cmd.Node] = n
			c.addEvent(Event{Kind: EventNode, Node: cmd.Node, Text: "node " + n.Info.Name + " will not be drained when it rejoins"})
			return nil
		}
		if was.Gone() {
			return rejectf(ErrRefused, "node %s is %s: it must rejoin first", was.Info.Name, was.Status)
		}
	case api.NodeDrained:
		if was.Status != api.NodeDraining || len(was.Allocs) > 0 {
			return rejectf(ErrRefused, "node %s is %s and runs %d executors: it is not drained",
				was.Info.Name, was.Status, len(was.Allocs))
		}
	default:
		return rejectf(ErrRefused, "%.40q is not a node status", cmd.Status)
	}
	if was.Status == api.NodeLost && cmd.Status == api.NodeLeft || was.Status == api.NodeLeft && cmd.Status == api.NodeLost {
		c.result.Repeat = true // lost and left are equivalent
		return nil
	}
	n := was.clone()
	n.Status, n.Reason, n.Since, n.Index = cmd.Status, api.Shorten(cmd.Reason, MaxText), c.time, c.index
	if n.Gone() {
		n.Drain = was.Status == api.NodeDraining || was.Status == api.NodeDrained
	} else {
		n.DrainBy = cmd.DrainBy
	}
	c.s.nodes[cmd.Node] = n
	text := "node " + n.Info.Name + " is " + string(n.Status)
	if n.Reason != "" {
		text += ": " + n.Reason
	}
	c.addEvent(Event{Kind: EventNode, Node: cmd.Node, Text: text})
	if n.Gone() {
		c.loseAllocs(cmd.Node, text)
	}
	return nil
}

// loseAllocs marks all allocations of a node as lost.
func (c *change) loseAllocs(node api.NodeID, why string) {
	for _, id := range slices.Clone(c.s.nodes[node].Allocs) {
		status := c.s.allocs[id].Status // keeps the executor's last output lines
		status.State = api.AllocLost
		status.Exit = why
		c.updateAlloc(c.s.allocs[id], status)
	}
}
