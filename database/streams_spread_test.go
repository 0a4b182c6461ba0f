package database

import (
	"testing"

	"github.com/weirflow/weir/internal/test/kit/streamtest"
)

func TestSourceAndSinkAcrossBrokers(t *testing.T) {
	brokers := streamtest.StartCluster(t, 3, streamtest.Relayed)
	events := &eventStream{Server: brokers.Server, t: t}
	events.create()
	events.produce(0, `{"n": 1}`)
	events.produce(1, `{"n": 2}`)
	c := newTestServer(t, inMemory(t), withStreamServer(brokers.Server)).connect()
	c.exec("CREATE SOURCE events (n int) WITH (connector = 'stream')")
	c.exec("CREATE SINK copies FROM events WITH (connector = 'stream', format = 'json', partitions = '3', 'commit-interval' = '10 ms')")
	brokers.Move("events", 1, 2)
	events.produce(1, `{"n": 4}`)
	brokers.Stop(2)
	brokers.Start(2)
	c.exec("CREATE SOURCE copied (n int) WITH (connector = 'stream', stream = 'copies')")
	c.eventually("SELECT n FROM copied", "1", "2", "4")
	c.wantReferenced("events", 3)
	events.truncate(1, 2) // The hold makes the source copy these rows from both brokers first.
	c.want("SELECT n FROM events", "1", "2", "4")
}
