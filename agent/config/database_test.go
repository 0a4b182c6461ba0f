package config

import (
	"fmt"
	"strings"
	"testing"

	_ "github.com/weirflow/weir/checkpoint/store/s3"
)

func TestDatabase(t *testing.T) {
	secure := func(c *Config) { c.TLS, c.TokenFile, c.Listen.Postgres = TLS{"ca", "c", "k"}, "t", ":5432" }
	three := func(c *Config) { c.Server.BootstrapExpect, c.Join = 3, []string{"127.0.0.1:1"} }
	bucket := func(c *Config, allowed string) {
		secure(c)
		c.Database.Storage, c.SQL.Locations = "s3://lake/weir/db", []string{allowed}
	}
	for i, c := range []struct {
		change func(*Config)
		want   string
	}{
		{func(*Config) {}, "<nil>"},
		{secure, "<nil>"},
		{func(c *Config) { secure(c); c.TokenFile = "" }, "listen.postgres: anyone who can reach"},
		{func(c *Config) { secure(c); c.TLS = TLS{} }, "listen.postgres: anyone who can reach"},
		{func(c *Config) { c.TLS = TLS{"ca", "c", "k"} }, "listen.postgres: PostgreSQL clients present no certificate"},
		{func(c *Config) { c.Listen.Postgres = "5432" }, `listen.postgres: "5432" is not host:port`},
		{func(c *Config) { c.Database.Storage = "weir://" }, "requires stream storage"},
		{func(c *Config) { c.Database.Storage = "weir://db" }, "the cluster chooses the path"},
		{three, "database.storage: any server may take over"},
		{three, "database.secret_key_file: any server may take over"},
		{func(c *Config) { three(c); c.Database.Storage, c.Database.KeyFile = "/mnt/db", "/mnt/db.key" }, "<nil>"},
		{func(c *Config) { three(c); c.Server = Server{} }, "<nil>"},
		{func(c *Config) { c.Database.Storage, c.Database.KeyFile = "/mnt/db", "/mnt/db/key" }, "the key must not be in database.storage"},
		{func(c *Config) { c.Database.Storage = "db" }, "must be an absolute path"},
		{func(c *Config) { c.Database.Memory = 1 << 20 }, "must be at least 256MiB"},
		{func(c *Config) { bucket(c, "s3://lake/weir/db2") }, "<nil>"},
		{func(c *Config) { bucket(c, "s3://lake") }, "would let SQL read and overwrite database.storage"},
		{func(c *Config) { bucket(c, "s3://lake/weir/db/wal") }, "would let SQL read and overwrite database.storage"},
		{func(c *Config) { bucket(c, "*") }, "would let SQL read and overwrite database.storage"},
	} {
		config := Default()
		config.Server, config.Listen.Postgres = Server{Enabled: true, BootstrapExpect: 1}, "127.0.0.1:5432"
		c.change(&config)
		if got := fmt.Sprint(config.Check()); !strings.Contains(got, c.want) {
			t.Errorf("case %d: got %s, want %s", i, got, c.want)
		}
	}
}
