//go:build unix

package main

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/internal/test/localcluster"
	"github.com/weirflow/weir/web/token"
)

const (
	documentSize = 500
	// loadBatch is the number of documents in one COPY.
	loadBatch = 20_000
	owners    = 1000
	// The join's condition needs the bodies, so its state is as large as the table.
	byOwner = "SELECT o.id, count(*) AS documents FROM documents d JOIN owners o ON o.id = d.owner AND d.body <> o.name GROUP BY o.id"
)

// replicated is a cluster of three servers that stores its databases in weir://.
type replicated struct {
	*rig
	cluster  *localcluster.Cluster
	producer *kgo.Client
	// lastID is that of the latest document, and acknowledged the number of those that must exist.
	lastID, acknowledged atomic.Int64
}

// failover measures how long clients wait when the leader changes or takes a backup. Half of the given size is a table,
// and half is the state of a view.
func (r *rig) failover(megabytes int64) error {
	cluster, err := localcluster.Start(r.ctx, localcluster.Options{Binary: r.binary, Dir: r.dir, Servers: 3,
		Streams: map[string]any{"storage": "replicated"}, Database: map[string]any{}, Env: []string{"GOGC=", "GOMEMLIMIT="}})
	if err != nil {
		return err
	}
	r.cleanups = append(r.cleanups, cluster.Close)
	c := &replicated{rig: r, cluster: cluster}
	steps := slices.Concat(
		[]func(*localcluster.Node) error{c.commits, func(n *localcluster.Node) error { return c.load(n, megabytes) }},
		slices.Repeat([]func(*localcluster.Node) error{c.backUp, c.switchOver, c.kill}, r.rounds))
	for _, step := range append(steps, c.check) {
		leader, err := c.awaitLeader()
		if err == nil {
			err = step(leader)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// awaitLeader returns the leader when the other servers have caught up with it.
func (c *replicated) awaitLeader() (*localcluster.Node, error) {
	ctx, cancel := context.WithTimeout(c.ctx, recoveryLimit)
	defer cancel()
	if err := c.cluster.AwaitRedundancy(ctx); err != nil {
		return nil, err
	}
	return c.cluster.Leader(ctx)
}

func (c *replicated) followers(leader *localcluster.Node) []*localcluster.Node {
	return slices.DeleteFunc(c.cluster.Servers(), func(n *localcluster.Node) bool { return n == leader })
}

func (c *replicated) sessionOn(n *localcluster.Node) (*server, error) {
	conn, err := pgx.Connect(c.ctx, n.DatabaseURL(token.Admin))
	if err != nil {
		return nil, err
	}
	c.cleanups = append(c.cleanups, func() error {
		_ = conn.Close(c.ctx) // Its server may have been killed.
		return nil
	})
	return &server{r: c.rig, conn: conn, pid: n.PID(), kafka: n.Kafka}, nil
}

func (c *replicated) produce(ctx context.Context) error {
	return c.producer.ProduceSync(ctx, &kgo.Record{Topic: "events", Value: make([]byte, 100)}).FirstErr()
}

// commits compares the latency of a commit with that of a record, which takes the same way to the replicas.
func (c *replicated) commits(leader *localcluster.Node) error {
	s, err := c.sessionOn(leader)
	if err != nil {
		return err
	}
	_, err = c.cluster.Client(token.Admin).CreateStream(c.ctx, "events", streams.Spec{Partitions: 1})
	if err := errors.Join(err, s.exec(createOrders)); err != nil {
		return err
	}
	c.producer, err = kgo.NewClient(kgo.SeedBrokers(leader.Kafka), kgo.ProducerLinger(0), kgo.MetadataMinAge(100*time.Millisecond))
	if err != nil {
		return err
	}
	c.cleanups = append(c.cleanups, func() error {
		c.producer.Close()
		return nil
	})
	inserts, err := s.insertForPeriod(new(atomic.Int64))
	records := make([]time.Duration, len(inserts))
	for i := 0; i < len(records) && err == nil; i++ {
		start := time.Now()
		err = c.produce(c.ctx)
		records[i] = time.Since(start)
	}
	c.reportLatency("a single-row INSERT", inserts)
	c.reportLatency("a produced record", records)
	return err
}

func (c *replicated) load(leader *localcluster.Node, megabytes int64) error {
	s, err := c.sessionOn(leader)
	if err != nil {
		return err
	}
	err = s.exec("CREATE TABLE documents (id bigint PRIMARY KEY, owner bigint, body text)", "CREATE TABLE owners (id bigint PRIMARY KEY, name text)",
		fmt.Sprintf("INSERT INTO owners SELECT i, 'owner ' || i FROM generate_series(0, %d) AS g (i)", owners-1),
		"CREATE MATERIALIZED VIEW by_owner AS "+byOwner)
	random := rand.NewChaCha8([32]byte{})
	body := make([]byte, base64.StdEncoding.DecodedLen(documentSize))
	for left := megabytes * 1e6 / 2 / documentSize; left > 0 && err == nil; left -= loadBatch {
		_, err = s.conn.CopyFrom(c.ctx, pgx.Identifier{"documents"}, []string{"id", "owner", "body"},
			pgx.CopyFromSlice(int(min(left, loadBatch)), func(int) ([]any, error) {
				id := c.lastID.Add(1)
				_, err := random.Read(body)
				return []any{id, id % owners, base64.StdEncoding.EncodeToString(body)}, err
			}))
	}
	c.acknowledged.Store(c.lastID.Load())
	return errors.Join(err, s.awaitIdle())
}

func (c *replicated) writer(n *localcluster.Node) *poller {
	return sqlPoller(n.DatabaseURL(token.Admin), func(ctx context.Context, conn *pgx.Conn) error {
		id := c.lastID.Add(1)
		_, err := conn.Exec(ctx, "INSERT INTO documents VALUES ($1, $2, '')", id, id%owners)
		if err == nil {
			c.acknowledged.Add(1)
		}
		return err
	})
}

func viewReader(n *localcluster.Node) *poller {
	return sqlPoller(n.DatabaseURL(token.Admin)+"&default_transaction_read_only=on", func(ctx context.Context, conn *pgx.Conn) error {
		return conn.QueryRow(ctx, "SELECT documents FROM by_owner WHERE id = $1", 1).Scan(new(int64))
	})
}

// changeLeader reports what the clients of the other two servers notice of an event.
func (c *replicated) changeLeader(what string, leader *localcluster.Node, event func() error) error {
	others := c.followers(leader)
	writer := c.writer(others[0])
	first := viewReader(others[0])
	second := viewReader(others[1])
	err := c.observe(event, writer, first, second)
	c.report(what+": pause of writes", "ms", writer.longestPause())
	c.report(what+": pause of reads", "ms", max(first.longestPause(), second.longestPause()))
	c.report(what+": failed reads", "", float64(first.failures+second.failures))
	return err
}

func (c *replicated) kill(leader *localcluster.Node) error {
	return errors.Join(c.changeLeader("the leader is killed", leader, leader.Crash), leader.Start(c.ctx))
}

func (c *replicated) switchOver(leader *localcluster.Node) error {
	return c.changeLeader("a planned switch", leader, func() error {
		_, err := c.cluster.Client(token.Admin).MoveLeader(c.ctx, "")
		return err
	})
}

// backUp reports the longest pause of any client during a full backup, and during as much time without one.
func (c *replicated) backUp(leader *localcluster.Node) error {
	measure := func(what string, event func() error) error {
		pollers := []*poller{c.writer(leader), viewReader(c.followers(leader)[0]), {request: c.produce}}
		err := c.observe(event, pollers...)
		var longest float64
		for _, p := range pollers {
			longest = max(longest, p.longestPause())
			err = errors.Join(err, p.lastError)
		}
		c.report(what+": pause of clients", "ms", longest)
		return err
	}
	file := filepath.Join(c.dir, "backup.tar")
	var took time.Duration
	err := measure("a backup", func() error {
		start := time.Now()
		_, err := c.cluster.Run(c.ctx, "backup", "create", file)
		took = time.Since(start)
		return err
	})
	if err != nil {
		return err
	}
	info, err := os.Stat(file)
	if err != nil {
		return err
	}
	c.report("a backup: duration", "s", took.Seconds())
	c.report("a backup: size", "MB", float64(info.Size())/1e6)
	return errors.Join(measure("no backup", func() error { return retry.Sleep(c.ctx, took) }), os.Remove(file))
}

func (c *replicated) check(leader *localcluster.Node) error {
	s, err := c.sessionOn(leader)
	if err != nil {
		return err
	}
	rows, err := s.integer("SELECT count(*) FROM documents")
	if err == nil && rows < c.acknowledged.Load() {
		err = fmt.Errorf("the table has %d of %d acknowledged rows", rows, c.acknowledged.Load())
	}
	// The update joins with the state that has been through the failovers.
	return errors.Join(err, s.exec("UPDATE owners SET name = '' WHERE id < 5", "DELETE FROM owners WHERE id = 5"), s.verify("by_owner"))
}
