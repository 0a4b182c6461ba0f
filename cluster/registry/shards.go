package registry

import (
	"fmt"
	"slices"

	"github.com/google/btree"

	"github.com/weirflow/weir/api"
)

// Shard is a log of stream storage besides the root, which has the number 0 and belongs to the leader.
type Shard struct {
	// Number counts from 1, without gaps. Shards are never deleted.
	Number int `json:"number"`
	// Owner is the only agent that may open the shard. Home is the name of the broker that normally owns it. Both may be empty.
	Owner api.NodeID `json:"owner,omitempty"`
	Home  string     `json:"home,omitempty"`
	// Epoch and Last are as in StreamCatalog. Sequence is the number of the epoch's latest change.
	Epoch    uint64 `json:"epoch,omitempty"`
	Last     uint64 `json:"last,omitempty"`
	Sequence uint64 `json:"sequence,omitempty"`
}

type shardFragment struct {
	Shard    int      `json:"shard"`
	Fragment Fragment `json:"fragment"`
}

// shardTable has one tree for the fragments of all shards, so that a view need not clone one for each.
type shardTable struct {
	spread    bool
	list      []Shard
	fragments *btree.BTreeG[shardFragment] // nil without shards
}

func (t shardTable) clone() shardTable {
	if t.fragments != nil {
		t.list = slices.Clone(t.list)
		t.fragments = t.fragments.Clone()
	}
	return t
}

// grow adds shards until there are n.
func (t *shardTable) grow(n int) {
	if t.fragments == nil && n > 0 {
		t.fragments = btree.NewG(16, func(a, b shardFragment) bool {
			return a.Shard < b.Shard || a.Shard == b.Shard && a.Fragment.ID < b.Fragment.ID
		})
	}
	for len(t.list) < n {
		t.list = append(t.list, Shard{Number: len(t.list) + 1})
	}
}

func (t *shardTable) find(number int) (*Shard, error) {
	if number < 1 || number > len(t.list) {
		return nil, rejectf(ErrNotFound, "shard %d of the streams", number)
	}
	return &t.list[number-1], nil
}

// SpreadStreams lets brokers other than the leader serve partitions. It is idempotent, and cannot be undone.
type SpreadStreams struct {
	// Shards is the number of shards that the storage has already, such as a bucket of an earlier cluster.
	Shards int `json:"shards,omitempty"`
}

// AssignShard sets the owner and the home of a shard. It creates the shard and those before it, if necessary. The previous
// owner can still change the catalog until the new one claims it.
type AssignShard struct {
	Shard int        `json:"shard"`
	Owner api.NodeID `json:"owner"`
	Home  string     `json:"home,omitempty"`
	// Reason, if set, is recorded in an event.
	Reason string `json:"reason,omitempty"`
}

// ClaimShard starts a new epoch of a shard, and returns it as the result's Version. It is rejected unless Owner owns the shard.
type ClaimShard struct {
	Shard int        `json:"shard"`
	Owner api.NodeID `json:"owner"`
}

// ChangeShard changes the fragments of a shard. Its owner numbers the changes of an epoch from 1, and repeats each until it
// has an answer. A change that arrives again has no effect, even after later ones.
type ChangeShard struct {
	Shard    int           `json:"shard"`
	Sequence uint64        `json:"sequence"`
	Change   ChangeStreams `json:"change"`
}

func (*SpreadStreams) kind() string { return "spread_streams" }
func (*AssignShard) kind() string   { return "assign_shard" }
func (*ClaimShard) kind() string    { return "claim_shard" }
func (*ChangeShard) kind() string   { return "change_shard" }

func (cmd *SpreadStreams) apply(c *change) error {
	t := &c.s.shards
	if cmd.Shards > MaxShards {
		return rejectf(ErrLimit, "the streams can have at most %d shards", MaxShards)
	}
	c.result.Repeat = t.spread && cmd.Shards <= len(t.list)
	if !t.spread {
		c.addEvent(Event{Kind: EventStorage, Text: "the streams are spread over all brokers"})
	}
	t.spread = true
	t.grow(cmd.Shards)
	return nil
}

func (cmd *AssignShard) apply(c *change) error {
	if cmd.Shard < 1 || cmd.Shard > MaxShards || len(cmd.Home) > MaxName {
		return rejectf(ErrLimit, "a shard needs a number from 1 to %d, and a home of at most %d characters", MaxShards, MaxName)
	}
	owner := c.s.nodes[cmd.Owner]
	if owner == nil || owner.Removed {
		return rejectf(ErrNotFound, "node %.100q", cmd.Owner)
	}
	c.s.shards.grow(cmd.Shard)
	shard := &c.s.shards.list[cmd.Shard-1]
	c.result.Repeat = shard.Owner == cmd.Owner && shard.Home == cmd.Home
	if shard.Owner != cmd.Owner && cmd.Reason != "" {
		text := fmt.Sprintf("broker %s takes shard %d of the streams: %s", owner.Info.Name, cmd.Shard, cmd.Reason)
		c.addEvent(Event{Kind: EventStorage, Node: cmd.Owner, Text: text})
	}
	shard.Owner = cmd.Owner
	shard.Home = cmd.Home
	return nil
}

func (cmd *ClaimShard) apply(c *change) error {
	shard, err := c.s.shards.find(cmd.Shard)
	if err != nil {
		return err
	}
	if cmd.Owner == "" || shard.Owner != cmd.Owner {
		return rejectf(ErrConflict, "shard %d of the streams belongs to %q, not to %.100q", cmd.Shard, shard.Owner, cmd.Owner)
	}
	shard.Epoch++
	shard.Sequence = 0
	c.result.Version = shard.Epoch
	return nil
}

func (cmd *ChangeShard) apply(c *change) error {
	shard, err := c.s.shards.find(cmd.Shard)
	switch {
	case err != nil:
		return err
	case cmd.Change.Epoch != shard.Epoch || shard.Epoch == 0:
		return rejectf(ErrConflict, "shard %d of the streams is at epoch %d, not %d", cmd.Shard, shard.Epoch, cmd.Change.Epoch)
	case cmd.Sequence == 0 || cmd.Sequence > shard.Sequence+1:
		return rejectf(ErrConflict, "shard %d of the streams expects change %d, not %d", cmd.Shard, shard.Sequence+1, cmd.Sequence)
	case cmd.Sequence <= shard.Sequence:
		c.result.Repeat = true
		return nil
	}
	if err := cmd.Change.checkLimits(c.s); err != nil {
		return err
	}
	shard.Sequence = cmd.Sequence
	shard.Last = max(shard.Last, cmd.Change.Last)
	changeFragments(c.s.shards.fragments, &cmd.Change, func(f Fragment) shardFragment { return shardFragment{cmd.Shard, f} })
	return nil
}

// Spread reports whether [SpreadStreams] has been applied.
func (v *View) Spread() bool { return v.s.shards.spread }

// Shards returns the shards in the order of their numbers.
func (v *View) Shards() []Shard { return slices.Clone(v.s.shards.list) }

// Shard returns a shard, or the zero value.
func (v *View) Shard(number int) Shard {
	if shard, err := v.s.shards.find(number); err == nil {
		return *shard
	}
	return Shard{}
}

// FragmentsOf returns the records of a shard's catalog by their ids. They must not be modified.
func (v *View) FragmentsOf(shard int) map[uint64][]byte {
	records := map[uint64][]byte{}
	if all := v.s.shards.fragments; all != nil {
		all.AscendRange(shardFragment{Shard: shard}, shardFragment{Shard: shard + 1}, func(f shardFragment) bool {
			records[f.Fragment.ID] = f.Fragment.Record
			return true
		})
	}
	return records
}

// CountFragments returns the number of fragments of the root and all shards.
func (v *View) CountFragments() int { return v.s.countFragments() }

func (s *state) countFragments() (n int) {
	if s.fragments != nil {
		n = s.fragments.Len()
	}
	if s.shards.fragments != nil {
		n += s.shards.fragments.Len()
	}
	return n
}

func (t *shardTable) writeTo(out *frameWriter) {
	if t.spread {
		out.frame(&frame{Spread: true})
	}
	for _, shard := range t.list {
		out.frame(&frame{Shard: &shard})
	}
	if t.fragments != nil {
		t.fragments.Ascend(func(f shardFragment) bool {
			out.frame(&frame{ShardFragment: &f})
			return true
		})
	}
}

// addShards restores a frame that writeTo has written.
func (s *state) addShards(p *frame) error {
	t := &s.shards
	switch f := p.ShardFragment; {
	case p.Spread:
		t.spread = true
	case p.Shard != nil && p.Shard.Number == len(t.list)+1 && p.Shard.Number <= MaxShards:
		t.grow(p.Shard.Number)
		t.list[p.Shard.Number-1] = *p.Shard
	case f != nil && f.Shard >= 1 && f.Shard <= len(t.list) && s.countFragments() < MaxFragments && len(f.Fragment.Record) <= MaxFragment:
		t.fragments.ReplaceOrInsert(*f)
	default:
		return rejectf(ErrForm, "the shards of the streams are invalid")
	}
	return nil
}

// Spread reports whether the streams are spread, and the number of shards. Unlike a view, it copies nothing.
func (r *Registry) Spread() (spread bool, shards int) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.mu.s.shards.spread, len(r.mu.s.shards.list)
}
