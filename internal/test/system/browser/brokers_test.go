//go:build integration

package browser_test

import (
	"testing"

	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/internal/test/kit/streamtest"
)

// threeBrokers has the stream orders with a partition on each broker. The last broker is down, and no other takes over.
func threeBrokers(t *testing.T) *client.Client {
	brokers := streamtest.StartCluster(t, 3, streamtest.Direct)
	c, err := client.New(client.Config{Addresses: []string{brokers.URL}})
	if err == nil {
		_, err = c.CreateStream(t.Context(), "orders", streams.Spec{Partitions: 3})
	}
	if err != nil {
		t.Fatal(err)
	}
	brokers.Stop(2)
	return c
}
