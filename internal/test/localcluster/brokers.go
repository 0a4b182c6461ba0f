package localcluster

import (
	"context"
	"fmt"
	"slices"

	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/web/token"
)

// Brokers returns the nodes that serve Kafka clients, servers first.
func (c *Cluster) Brokers() []*Node {
	return slices.DeleteFunc(c.Nodes(), func(n *Node) bool { return n.Kafka == "" })
}

// AwaitBrokers waits until the streams have spread, and every running broker can lead partitions.
func (c *Cluster) AwaitBrokers(ctx context.Context) error {
	return c.until(ctx, func(ctx context.Context) error {
		status, err := c.Client(token.Read).StreamStatus(ctx)
		if err != nil {
			return err
		}
		for _, n := range c.Brokers() {
			ready := func(b streams.Broker) bool {
				return b.Name == n.Name && b.Problem == "" && len(b.Shards) > 0 && slices.Max(b.Shards) > 0
			}
			if n.Running() && !slices.ContainsFunc(status.Brokers, ready) {
				return fmt.Errorf("%s cannot lead partitions: %+v", n.Name, status)
			}
		}
		return nil
	})
}
