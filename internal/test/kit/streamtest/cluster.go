package streamtest

import (
	"cmp"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/inspect"
	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/service"
	"github.com/weirflow/weir/streamlog/shardtest"
	"github.com/weirflow/weir/web"
	"github.com/weirflow/weir/web/token"
	"github.com/weirflow/weir/web/webtest"
)

// Cluster is a set of brokers in memory, each with one shard and the HTTP API. Broker 0 has the root and is the only server. The brokers
// are called broker-0, broker-1 and so on, and partition i of the first stream is on broker i modulo their number.
type Cluster struct {
	*Server
	Shards  *shardtest.Cluster
	Brokers []*Broker
	// Token is set if the cluster requires one.
	Token string
}

// Broker is a member of a [Cluster].
type Broker struct {
	URL string
	// Advertise, if set, is the address that the cluster gives to jobs instead of URL.
	Advertise atomic.Pointer[string]

	log     atomic.Pointer[streamlog.Log]
	traffic sync.Map
}

// Traffic counts the bytes in the bodies of the requests whose path has a last element, and of their responses.
func (b *Broker) Traffic(last string) *atomic.Int64 {
	counter, _ := b.traffic.LoadOrStore(last, new(atomic.Int64))
	return counter.(*atomic.Int64)
}

// Access says how clients use a [Cluster].
type Access int

const (
	// Direct lets everybody use every broker.
	Direct Access = iota
	// WithToken requires [Cluster.Token]. The token file lets it produce, and a stored ACL lets it consume.
	WithToken
	// Relayed is the access that the SQL server has through its agent.
	Relayed
	// RootOnly omits the routes that release 0.3.0 lacks.
	RootOnly
)

// StartCluster starts n brokers that run until the test ends.
func StartCluster(t *testing.T, n int, access Access) *Cluster {
	c := &Cluster{Server: &Server{t: t}, Shards: shardtest.New(t, n, nil)}
	var tokens *token.Set
	if access == WithToken {
		tokens = c.createToken()
	}
	for i := range n {
		b := new(Broker)
		c.Brokers = append(c.Brokers, b)
		c.attach(streamlog.Shard(i))
		o := web.Options{Log: slog.New(slog.DiscardHandler), Rate: 1e6, Burst: 1e6, Tokens: tokens}
		var backend web.Backend
		if i == 0 {
			backend = webtest.New()
			o.Streams = c.root
			o.Endpoints = inspect.Endpoints{Kafka: "127.0.0.1:1"}
		}
		if access != RootOnly {
			o.Broker = &service.Broker{Agent: fmt.Sprint("agent-", i), Logs: b.logs, Brokers: c.describe, Grants: withACL{}.Allows, Relays: access == Relayed}
		}
		server := httptest.NewServer(b.counting(c.losing(web.New(backend, o))))
		t.Cleanup(server.Close)
		b.URL = server.URL
	}
	c.URL = c.Brokers[0].URL
	return c
}

func (c *Cluster) createToken() (tokens *token.Set) {
	file := filepath.Join(c.t.TempDir(), "tokens.json")
	secret, err := token.Create(file, "job", token.Read, time.Now(), time.Time{}, "produce:*")
	if err == nil {
		tokens, err = token.Open(file, nil, nil)
	}
	if err != nil {
		c.t.Fatal(err)
	}
	c.Token = secret
	return tokens
}

type withACL struct{ *served }

// Allows implements [web.StoredGrants].
func (withACL) Allows(_, action, _ string) bool { return action == "consume" }

func (c *Cluster) root() (web.Streams, error) {
	if c.Brokers[streamlog.Root].log.Load() == nil {
		return nil, api.Errorf(api.CodeNoLeader, "the root is down")
	}
	return withACL{c.open.Load()}, nil
}

func (b *Broker) logs() []*streamlog.Log {
	if l := b.log.Load(); l != nil {
		return []*streamlog.Log{l}
	}
	return nil
}

func (c *Cluster) describe() (all []service.BrokerInfo) {
	for i, b := range c.Brokers {
		shard := streamlog.Shard(i)
		all = append(all, service.BrokerInfo{Name: fmt.Sprint("broker-", i), Agent: fmt.Sprint("agent-", i), ID: int32(100 + i),
			URL: *cmp.Or(b.Advertise.Load(), &b.URL), Shards: []streamlog.Shard{shard}, Home: shard, Down: b.log.Load() == nil})
	}
	return all
}

func (c *Cluster) attach(shard streamlog.Shard) {
	l := c.Shards.Log(shard)
	service.Register(l)
	if shard == streamlog.Root {
		open := c.serve(l)
		open.Leader = "broker-0"
		open.Brokers = c.describe
		c.open.Store(open)
	}
	c.Brokers[shard].log.Store(l)
}

// Stop ends a shard as a power failure does. Its broker still answers, with errors.
func (c *Cluster) Stop(shard streamlog.Shard) {
	c.Brokers[shard].log.Store(nil)
	c.Shards.Stop(shard)
}

// Start recovers a shard.
func (c *Cluster) Start(shard streamlog.Shard) {
	c.Shards.Start(shard)
	c.attach(shard)
}

// Move returns when another broker leads a partition.
func (c *Cluster) Move(stream string, partition int32, to streamlog.Shard) {
	c.t.Helper()
	err := c.Log().Move(c.t.Context(), map[streamlog.Partition]streamlog.Shard{{Stream: stream, Index: partition}: to})
	if err == nil {
		err = c.Log().AwaitMoves(c.t.Context(), nil)
	}
	if err != nil {
		c.t.Fatal(err)
	}
}

func (b *Broker) counting(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		counter := b.Traffic(path.Base(r.URL.Path))
		counter.Add(max(r.ContentLength, 0))
		next.ServeHTTP(countingWriter{w, counter}, r)
	})
}

type countingWriter struct {
	http.ResponseWriter
	bytes *atomic.Int64
}

func (w countingWriter) Write(p []byte) (int, error) {
	w.bytes.Add(int64(len(p)))
	return w.ResponseWriter.Write(p)
}

// Unwrap is for [http.ResponseController].
func (w countingWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
