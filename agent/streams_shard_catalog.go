package agent

import (
	"cmp"
	"context"
	"time"

	"github.com/weirflow/weir/cluster/registry"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/journal"
	"github.com/weirflow/weir/streamlog/replica"
)

// shardCatalog is the [replica.Catalog] of one epoch of a shard. It forwards to the Raft leader, and outlasts elections.
type shardCatalog struct {
	streams  *streams
	shard    int
	contents replica.Contents
	// turn has the number of the latest change, unless one is in progress.
	turn chan uint64
	// silentAt is when mayRoll last got no answer.
	silentAt time.Time
}

// claimShard starts an epoch. A shard in a bucket has no fragments, but the claim still checks who owns it.
func (s *streams) claimShard(ctx context.Context, n streamlog.Shard) (*shardCatalog, error) {
	contents, err := claimCall.call(ctx, s, registry.ClaimShard{Shard: int(n), Owner: s.agent.node.ID})
	if err != nil {
		return nil, err
	}
	c := &shardCatalog{streams: s, shard: int(n), contents: contents, turn: make(chan uint64, 1)}
	c.turn <- 0
	return c, nil
}

// Claim implements replica.Catalog. It may be called once.
func (c *shardCatalog) Claim(context.Context) (replica.Contents, error) {
	contents := c.contents
	c.contents.Fragments = nil
	return contents, nil
}

// Commit implements replica.Catalog. It repeats the change until Raft has decided it. If ctx ends first, the number is used up, so
// no later change can be mistaken for a repetition.
func (c *shardCatalog) Commit(ctx context.Context, change replica.Change) error {
	command := registry.ChangeShard{Shard: c.shard, Change: *catalogCommand(change)}
	if _, err := registry.Encode(&command, 0, ""); err != nil {
		return err
	}
	select {
	case latest := <-c.turn:
		command.Sequence = latest + 1
		defer func() { c.turn <- command.Sequence }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	backoff := retry.Backoff{Min: 10 * time.Millisecond, Max: 250 * time.Millisecond}
	for {
		result, err := changeCall.call(ctx, c.streams, command)
		if err == nil {
			return result.Err()
		}
		if backoff.Wait(ctx) != nil {
			return err
		}
	}
}

// Confirm implements replica.Catalog.
func (c *shardCatalog) Confirm(ctx context.Context, epoch uint64) error {
	current, err := confirmCall.call(ctx, c.streams, c.shard)
	if err == nil && current != epoch {
		return journal.ErrFenced
	}
	return err
}

// mayRoll implements the field MayRoll of streamlog.Options: a new extent needs a new fragment, and so a Raft leader.
func (c *shardCatalog) mayRoll(ctx context.Context) bool {
	if time.Since(c.silentAt) < time.Second {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, 250*time.Millisecond)
	defer cancel()
	err := c.Confirm(ctx, c.contents.Epoch)
	if err != nil {
		c.silentAt = time.Now()
	}
	return err == nil
}

func (c *brokerController) claim(ctx context.Context, command registry.ClaimShard) (replica.Contents, error) {
	result, err := c.agent.raft.Apply(ctx, &command, "")
	v := c.agent.raft.Registry().View()
	shard := v.Shard(command.Shard)
	if err != nil || shard.Epoch != result.Version {
		return replica.Contents{}, cmp.Or(err, journal.ErrFenced)
	}
	return replica.Contents{ID: v.StreamCatalog().ID, Epoch: shard.Epoch, Last: shard.Last, Fragments: v.FragmentsOf(command.Shard)}, nil
}

// change returns a rejection in the result.
func (c *brokerController) change(ctx context.Context, command registry.ChangeShard) (registry.Result, error) {
	result, err := c.agent.raft.Apply(ctx, &command, "")
	if result.Code != "" {
		err = nil
	}
	return result, err
}

// confirm returns the current epoch of a shard.
func (c *brokerController) confirm(ctx context.Context, shard int) (uint64, error) {
	err := c.agent.raft.Confirm(ctx)
	return c.agent.raft.Registry().View().Shard(shard).Epoch, err
}
