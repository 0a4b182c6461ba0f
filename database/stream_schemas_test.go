package database

import (
	"context"
	"sync/atomic"
	"testing"
)

func TestStreamColumnsAreCached(t *testing.T) {
	var lookups atomic.Int64
	revision := "1"
	c := newTestServer(t, inMemory(t), withStreams(t), func(o *Options) {
		o.Streams = func(context.Context) ([]string, error) { return []string{"views"}, nil }
		o.ClusterStreams = func(context.Context) ([]ClusterStream, error) {
			return []ClusterStream{{Name: "views", SchemaRevision: revision}}, nil
		}
		for i, driver := range o.Drivers {
			if driver.Lookup != nil {
				o.Drivers[i].Lookup = func(ctx context.Context, name string) (map[string]string, error) {
					lookups.Add(1)
					return driver.Lookup(ctx, name)
				}
			}
		}
	}).connect()
	const options = " WITH (connector = 'stream', stream = 'views', format = 'avro-confluent')"
	const columns = "SELECT attname FROM pg_attribute WHERE attrelid = 'views'::regclass AND length(attname) = 1"
	c.exec("CREATE TABLE narrow (a int)" + options)
	c.exec("INSERT INTO narrow VALUES (1)")
	c.want(columns, "a")
	lookups.Store(0)
	c.want(columns, "a")
	if n := lookups.Load(); n != 0 {
		t.Errorf("an unchanged schema was requested %d times", n)
	}
	c.exec("CREATE TABLE wide (a int, b int)" + options)
	c.exec("INSERT INTO wide VALUES (1, 2)")
	revision = "2"
	c.want(columns, "a", "b")
}
