package streamlog

import (
	"context"
	"fmt"
	"maps"
	"slices"
)

// obey applies the orders of a delivery that follow the cursor.
func (l *Log) obey(ctx context.Context, d delivery) (confirmation, error) {
	select {
	case l.obeying <- struct{}{}:
		defer func() { <-l.obeying }()
	case <-ctx.Done():
		return confirmation{}, ctx.Err()
	}
	reply, err := l.obeyInSequence(l.ctx, d) // An order may take longer than the root waits.
	if err == nil && reply.Lost {            // A deposed owner also lacks orders.
		err = l.Confirm(ctx)
	}
	return reply, err
}

func (l *Log) obeyInSequence(ctx context.Context, d delivery) (confirmation, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	defer l.progressLocked()
	lost := d.After > l.mu.shards.obeyed
	for i, queued := range d.Orders {
		if number := d.After + uint64(i) + 1; number == l.mu.shards.obeyed+1 {
			if err := l.obeyNextLocked(ctx, number, queued); err != nil {
				return confirmation{}, fmt.Errorf("applying order %d in shard %d: %w", number, l.o.Shard, err)
			}
		}
	}
	err := l.awaitObeyedLocked(ctx)
	return confirmation{l.mu.state.shards.cursor, lost}, err
}

// awaitObeyedLocked returns nil when no order is in flight.
func (l *Log) awaitObeyedLocked(ctx context.Context) error {
	if l.mu.state.shards.cursor == l.mu.shards.obeyed {
		return nil
	}
	return l.awaitLocked(ctx, l.mu.shards.obeyedIn)
}

// obeyNextLocked queues the effect of an order and its number in one entry.
func (l *Log) obeyNextLocked(ctx context.Context, number uint64, queued queuedOrder) error {
	o := new(order)
	if err := decodeStrictly(queued.Body, o); err != nil {
		return err
	}
	alone := o.Move != nil
	if alone {
		if err := l.awaitObeyedLocked(ctx); err != nil {
			return err
		}
	}
	ready := l.awaitDefinitionsLocked
	if o.Copy != nil { // It does not depend on the state, so a backlog of copies takes one commit.
		ready = l.awaitRoomLocked
	}
	if err := ready(ctx); err != nil {
		return err
	}
	// The deletion of a stream ends its moves, so a last order may reach the shard that has released a partition.
	ids := slices.DeleteFunc(slices.Clone(queued.Partitions), func(id partitionID) bool {
		p := l.mu.state.partition(id)
		return p == nil || p.foreign && o.Move == nil
	})
	if err := l.obeyLocked(ctx, o, ids); err != nil {
		return err
	}
	l.mu.shards.obeyed = number
	l.mu.shards.obeyedIn = l.queueLocked(&command{Cursor: number})
	if alone {
		return l.awaitObeyedLocked(ctx)
	}
	return nil
}

// obeyLocked queues the effect of an order. It may release the lock before that, but not afterwards. After an error it has
// queued nothing.
func (l *Log) obeyLocked(ctx context.Context, o *order, ids []partitionID) error {
	switch {
	case o.Copy != nil:
		l.copyLocked(o.Copy)
	case o.Sync != nil:
		l.copyLocked(append(l.mu.state.surplus(o.Sync), o.Sync...))
	case o.Trim != nil:
		slices.SortFunc(ids, partitionID.compare)
		l.mu.defining = l.queueLocked(&command{Trim: slices.DeleteFunc(o.Trim, func(t trim) bool {
			_, found := slices.BinarySearchFunc(ids, t.Partition, partitionID.compare)
			return !found
		})})
	case o.Positions != nil:
		l.obeyPositionsLocked(o.Positions, ids)
	case o.Txn != nil:
		return l.obeyTxnLocked(ctx, o.Txn, ids)
	case o.Move != nil:
		return l.obeyMoveLocked(ctx, o.Move)
	}
	return nil
}

func (l *Log) copyLocked(commands []*command) {
	for _, c := range commands {
		l.mu.defining = l.queueLocked(c)
	}
}

// surplus returns the commands that delete the streams and the copied values that the root no longer has.
func (s *state) surplus(sync []*command) (deletions []*command) {
	streams := maps.Clone(s.streams)
	for _, c := range sync {
		switch {
		case c.Define != nil:
			delete(streams, c.Define.Number)
		case c.Values != nil:
			deleted := map[string][]byte{}
			for key := range s.values[c.Values.Namespace] {
				if c.Values.Put[key] == nil {
					deleted[key] = nil
				}
			}
			deletions = append(deletions, &command{Values: &valuesChange{c.Values.Namespace, deleted}})
		}
	}
	for _, number := range slices.Sorted(maps.Keys(streams)) {
		deletions = append(deletions, &command{Delete: number})
	}
	return deletions
}
