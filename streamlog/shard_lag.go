package streamlog

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/weirflow/weir/streamlog/internal/orders"
)

// A shard that the root cannot reach goes on serving clients from its copies. The tags of its unconfirmed orders tell any
// root what is outdated in them.

// resyncTag marks the orders that replace the outdated copies of a stale shard.
const resyncTag = "resync"

func deletionTag(stream string) string { return "delete/" + stream }

func valuesTag(in Namespace) string { return "values/" + string(in) }

// orderDeletionLocked keeps the name of a stream from being used again while any shard may accept records for the old one.
// Unlike the broadcast, the order also goes to stale shards. They get no new partitions, which bounds their queues.
func (l *Log) orderDeletionLocked(st *stream) {
	leaders := map[Shard]bool{}
	for _, p := range st.partitions {
		if to, _ := l.routeLocked(p.id); to != Root {
			leaders[to] = true
		}
	}
	if len(leaders) > 0 {
		l.orderShardsLocked(&order{Copy: []*command{{Delete: st.Number}}}, deletionTag(st.Name), slices.Sorted(maps.Keys(leaders))...)
	}
}

// checkReusableLocked returns an error while the leaders of an earlier stream with a name have not all deleted it.
func (l *Log) checkReusableLocked(name string) error {
	if !l.hasOrdersLocked(deletionTag(name)) {
		return nil
	}
	behind := slices.DeleteFunc(l.mu.state.shardNumbers(), func(s Shard) bool { return l.mu.queues.LastWith(s, deletionTag(name)) == 0 })
	return fmt.Errorf("%w to a new stream %q yet, because the brokers %q have not confirmed the deletion of the old one; "+
		"try again, and if that lasts, run weir stream status", ErrUnavailable, name, l.ownerNamesLocked(behind))
}

// awaitReusable waits briefly until checkReusableLocked succeeds.
func (l *Log) awaitReusable(ctx context.Context, name string) {
	patient, cancel := context.WithTimeout(ctx, copyPatience)
	defer cancel()
	l.mu.Lock()
	defer l.mu.Unlock()
	_ = l.awaitOrdersLocked(patient, deletionTag(name)) // The check has the better message.
}

func (l *Log) ownerNamesLocked(shards []Shard) (names []string) {
	for _, shard := range shards {
		names = append(names, l.publishedOwnerLocked(shard).Name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// OutdatedOwners waits briefly until the shards that answer have the earlier changes of a copied namespace, and returns the
// owners of all that may still lack one. Only the root knows them.
func (l *Log) OutdatedOwners(ctx context.Context, in Namespace) []string {
	patient, cancel := context.WithTimeout(ctx, copyPatience)
	defer cancel()
	l.mu.Lock()
	defer l.mu.Unlock()
	behind := slices.Collect(maps.Keys(l.mu.shards.links))
	wanted := map[Shard]uint64{} // Later changes do not count, or concurrent requests would fail each other.
	for {
		behind = slices.DeleteFunc(behind, func(shard Shard) bool {
			status := l.mu.queues.Status(shard)
			if hasMissedCopies(status) {
				return false
			}
			if wanted[shard] == 0 {
				wanted[shard] = l.mu.queues.LastWith(shard, valuesTag(in), resyncTag)
			}
			return status.Confirmed >= wanted[shard]
		})
		answering := slices.ContainsFunc(behind, func(shard Shard) bool { return !l.mu.shards.links[shard].silent })
		if !answering || l.awaitProgressLocked(patient) != nil {
			return l.ownerNamesLocked(behind)
		}
	}
}

// hasMissedCopies is false for a new shard, which serves no clients.
func hasMissedCopies(s orders.Status) bool { return s.Stale && s.Last > 0 }
