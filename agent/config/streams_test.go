package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestStreams(t *testing.T) {
	secure := func(c *Config, address string) {
		c.TLS, c.TokenFile, c.Listen.Kafka = TLS{"ca", "c", "k"}, "t", address
	}
	for i, c := range []struct {
		change func(*Config)
		want   string
	}{
		{func(*Config) {}, "<nil>"},
		{func(c *Config) { secure(c, ":9092"); c.Streams.Advertise = "streams.example:9092" }, "<nil>"},
		{func(c *Config) { secure(c, ":9092") }, "streams.advertise: listen.kafka listens on all addresses"},
		{func(c *Config) { secure(c, "host1:9092"); c.TokenFile = "" }, "listen.kafka: anyone who can reach"},
		{func(c *Config) { secure(c, "host1:9092"); c.TLS = TLS{} }, "listen.kafka: anyone who can reach"},
		{func(c *Config) { c.Listen.Kafka = "9092" }, `listen.kafka: "9092" is not host:port`},
		{func(c *Config) { c.Server.BootstrapExpect = 3 }, "listen.kafka: streams are not replicated"},
		{func(c *Config) {
			c.Server.BootstrapExpect, c.Join, c.Streams.Storage = 3, []string{"127.0.0.1:1"}, StorageReplicated
		}, "<nil>"},
		{func(c *Config) { c.Listen.Kafka, c.Streams.Storage = "", StorageReplicated }, "listen.kafka: any server may become"},
		{func(c *Config) { c.Streams.Storage = StorageBucket }, "streams.bucket: streams.storage is bucket"},
		{func(c *Config) { c.Server = Server{} }, "listen.kafka: only servers can have local streams"},
		{func(c *Config) { c.Streams.Balance.Threshold = 0 }, "streams.balance.threshold: 0 must be"},
		{func(c *Config) { c.Streams.Storage = "s3" }, "must be local, replicated or bucket"},
		{func(c *Config) { c.Streams.Advertise = "host1" }, `streams.advertise: "host1" is not host:port`},
		{func(c *Config) { secure(c, "h:1"); c.Streams.Listeners = []string{"OUT://:2?advertise=h:3&auth=mtls"} }, "<nil>"},
		{func(c *Config) { c.Streams.Listeners = []string{"out://host1:9094"} }, "streams.listeners: out: anyone who can reach"},
		{func(c *Config) { c.Streams.Listeners = []string{"out://127.0.0.1:1?tls=no"} }, "must be NAME://HOST:PORT"},
		{func(c *Config) { c.Streams.Listeners = []string{"a://127.0.0.1:1", "a://127.0.0.1:2"} }, "two listeners have the name"},
		{func(c *Config) { c.Streams.Auth = "none" }, "must be sasl, mtls or both"},
		{func(c *Config) { c.Streams.Auth = AuthSASL }, "sasl requires token_file"},
		{func(c *Config) { c.Streams.TLSMinVersion = "1.1" }, "must be 1.2 or 1.3"},
		{func(c *Config) { c.Streams.Defaults = map[string]string{"cleanup.policy": "compact"} }, "has no cluster-wide default"},
		{func(c *Config) { c.Streams.Partitions = 0 }, "streams.partitions: 0 must be"},
		{func(c *Config) { c.Streams.Expiry.Offsets = "never" }, "<nil>"},
		{func(c *Config) { c.Streams.Expiry.Offsets = "7d" }, `streams.expiry.offsets: "7d" must be never, or`},
		{func(c *Config) { c.Streams.Limits.TokenShare = 0 }, "streams.limits.token_share: 0 must be"},
		{func(c *Config) { c.Streams.Limits.Producers = 1 << 30 }, "a snapshot has room for 384MiB"},
		{func(c *Config) { c.Streams.Buffers = 1 << 20 }, "must be at least 64MiB"},
	} {
		config := Default()
		config.Server, config.Listen.Kafka = Server{Enabled: true, BootstrapExpect: 1}, "127.0.0.1:9092"
		c.change(&config)
		if got := fmt.Sprint(config.Check()); !strings.Contains(got, c.want) {
			t.Errorf("case %d: got %s, want %s", i, got, c.want)
		}
	}
}
