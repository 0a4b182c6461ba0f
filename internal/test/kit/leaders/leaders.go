// Package leaders finds and moves the leaders of partitions through the Kafka protocol, for tests and benchmarks. All
// functions may be called from any goroutine.
package leaders

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/internal/base/retry"
)

// Placement is one broker's view of the cluster.
type Placement struct {
	// Brokers has the ids in ascending order, and Addresses the host:port of each.
	Brokers    []int32
	Addresses  map[int32]string
	Controller int32
	// Leaders has the broker of each partition of a topic, or -1 if the partition has no leader.
	Leaders map[string][]int32
}

// Find returns the placement of some topics. It bypasses the client's cache.
func Find(ctx context.Context, c *kgo.Client, topics ...string) (Placement, error) {
	request := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}
	for _, topic := range topics {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
	}
	response, err := request.RequestWith(ctx, c)
	if err != nil {
		return Placement{}, err
	}
	p := Placement{Controller: response.ControllerID, Addresses: map[int32]string{}, Leaders: map[string][]int32{}}
	for _, b := range response.Brokers {
		p.Brokers = append(p.Brokers, b.NodeID)
		p.Addresses[b.NodeID] = net.JoinHostPort(b.Host, fmt.Sprint(b.Port))
	}
	slices.Sort(p.Brokers)
	for _, t := range response.Topics {
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
			return Placement{}, fmt.Errorf("the metadata of %s: %w", *t.Topic, err)
		}
		p.Leaders[*t.Topic] = make([]int32, len(t.Partitions))
		for _, partition := range t.Partitions {
			p.Leaders[*t.Topic][partition.Partition] = partition.Leader
		}
	}
	return p, nil
}

// Led returns the number of partitions that the broker at an address leads.
func (p Placement) Led(address string) (partitions int) {
	for _, leaders := range p.Leaders {
		for _, id := range leaders {
			if p.Addresses[id] == address {
				partitions++
			}
		}
	}
	return partitions
}

// Except returns the ids of all brokers but one.
func (p Placement) Except(broker int32) []int32 {
	return slices.DeleteFunc(slices.Clone(p.Brokers), func(id int32) bool { return id == broker })
}

// Move gives a partition a new leader.
type Move struct {
	Topic     string
	Partition int
	To        int32
}

// Reassign starts some moves, and waits until the metadata shows all of them.
func Reassign(ctx context.Context, c *kgo.Client, moves ...Move) error {
	var request kadm.AlterPartitionAssignmentsReq
	var topics []string
	for _, m := range moves {
		if request[m.Topic] == nil {
			topics = append(topics, m.Topic)
		}
		request.Assign(m.Topic, int32(m.Partition), []int32{m.To})
	}
	response, err := kadm.NewClient(c).AlterPartitionAssignments(ctx, request)
	if err := cmp.Or(err, response.Error()); err != nil {
		return fmt.Errorf("starting the moves %v: %w", moves, err)
	}
	backoff := retry.Backoff{Min: 20 * time.Millisecond, Max: 200 * time.Millisecond}
	for {
		if err := backoff.Wait(ctx); err != nil {
			return fmt.Errorf("waiting for the moves %v: %w", moves, err)
		}
		p, err := Find(ctx, c, topics...)
		if err == nil && !slices.ContainsFunc(moves, func(m Move) bool { return p.Leaders[m.Topic][m.Partition] != m.To }) {
			return nil
		}
	}
}

// Shuffle moves a random partition of each topic to another broker.
func Shuffle(ctx context.Context, c *kgo.Client, random *rand.Rand, topics ...string) error {
	p, err := Find(ctx, c, topics...)
	if err != nil {
		return err
	}
	if len(p.Brokers) < 2 {
		return fmt.Errorf("a move needs two brokers, but the cluster has %v", p.Addresses)
	}
	var moves []Move
	for _, topic := range topics {
		partition := random.IntN(len(p.Leaders[topic]))
		others := p.Except(p.Leaders[topic][partition])
		moves = append(moves, Move{topic, partition, others[random.IntN(len(others))]})
	}
	return Reassign(ctx, c, moves...)
}
