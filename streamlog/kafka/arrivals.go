package kafka

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/weirflow/weir/streamlog"
)

// A consumer has one fetch at a time at each broker. While that waits for idle partitions, it cannot ask for one that has just
// arrived there. For arrivalWindow, in which it learns of the move, fetches of the same topic therefore wait only briefly.
const (
	arrivalWindow = 250 * time.Millisecond
	arrivalWait   = 25 * time.Millisecond
)

// watchArrivals wakes the fetches whenever the shard begins to lead a partition, until ctx ends.
func (s *Server) watchArrivals(ctx context.Context) {
	var led map[streamlog.Partition]bool
	for ctx.Err() == nil {
		changed := s.log.Redefined()
		if s.log.Spread() {
			led = s.announceArrivals(led)
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// announceArrivals returns the partitions that the shard leads now.
func (s *Server) announceArrivals(before map[streamlog.Partition]bool) map[streamlog.Partition]bool {
	led := make(map[streamlog.Partition]bool, len(before))
	arrived := map[string]time.Time{}
	for _, name := range s.log.Led() {
		led[name] = true
		if !before[name] {
			arrived[name.Stream] = time.Now()
		}
	}
	if len(arrived) > 0 {
		s.changeShards(func(set *shardSet) { maps.Copy(set.arrived, arrived) })
	}
	return led
}

// hurries reports whether a partition of one of a session's topics has just arrived.
func (set *shardSet) hurries(s *fetchSession) bool {
	return time.Since(set.created) < arrivalWindow &&
		slices.ContainsFunc(s.parts, func(p fetchPart) bool { return time.Since(set.arrived[p.name.Stream]) < arrivalWindow })
}
