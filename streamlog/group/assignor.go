package group

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
)

// assignors set the targets of sorted members.
var assignors = map[string]func([]*assignedMember){"uniform": assignUniformly, "range": assignRanges}

// assignor returns the assignor that most members ask for.
func (g *assignedGroup) assignor() string {
	votes := map[string]int{}
	for _, m := range g.members {
		votes[m.assignor]++
	}
	if votes["range"] > votes["uniform"] {
		return "range"
	}
	return "uniform"
}

// sortedMembers orders static members by their instance, so that they keep their ranges across restarts.
func (g *assignedGroup) sortedMembers() []*assignedMember {
	return slices.SortedFunc(maps.Values(g.members), func(a, b *assignedMember) int {
		return cmp.Compare(*cmp.Or(a.Instance, &a.Member), *cmp.Or(b.Instance, &b.Member))
	})
}

type subscribedTopic struct {
	id         [16]byte
	partitions int32
	members    []*assignedMember
}

// subscribedTopics returns the topics with the fewest subscribers first.
func subscribedTopics(members []*assignedMember) []subscribedTopic {
	all := map[[16]byte]subscribedTopic{}
	for _, m := range members {
		for id, n := range m.topics {
			all[id] = subscribedTopic{id, n, append(all[id].members, m)}
		}
	}
	return slices.SortedFunc(maps.Values(all), func(a, b subscribedTopic) int {
		return cmp.Or(cmp.Compare(len(a.members), len(b.members)), bytes.Compare(a.id[:], b.id[:]))
	})
}

// assignRanges gives a member the same partitions of all topics that have the same size and subscribers.
func assignRanges(members []*assignedMember) {
	for _, m := range members {
		clear(m.target)
	}
	for _, t := range subscribedTopics(members) {
		for i := range t.partitions {
			t.members[int64(i)*int64(len(t.members))/int64(t.partitions)].target[topicPartition{t.id, i}] = true
		}
	}
}

// assignUniformly moves few partitions, until none could go to a member that has at least two fewer.
func assignUniformly(members []*assignedMember) {
	holders := map[topicPartition]*assignedMember{}
	topics := subscribedTopics(members)
	total := 0
	for _, m := range members {
		maps.DeleteFunc(m.target, func(p topicPartition, _ bool) bool { return p.index >= m.topics[p.topic] })
		for p := range m.target {
			holders[p] = m
		}
	}
	for _, t := range topics {
		total += int(t.partitions)
	}
	balance(topics, holders, total)
	balance(topics, holders, (total+len(members)-1)/max(len(members), 1))
	for moved := true; moved; {
		moved = balance(topics, holders, 0)
	}
}

// balance gives the least loaded subscribers the partitions that have no holder, or one with more than keep.
func balance(topics []subscribedTopic, holders map[topicPartition]*assignedMember, keep int) (moved bool) {
	byLoad := func(a, b *assignedMember) int { return len(a.target) - len(b.target) }
	for _, t := range topics {
		to := slices.MinFunc(t.members, byLoad)
		for i := range t.partitions {
			p := topicPartition{t.id, i}
			if from := holders[p]; from != nil && len(from.target) <= max(keep, len(to.target)+1) {
				continue
			} else if from != nil {
				delete(from.target, p)
			}
			holders[p] = to
			to.target[p] = true
			moved = true
			to = slices.MinFunc(t.members, byLoad)
		}
	}
	return moved
}
