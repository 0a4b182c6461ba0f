//go:build integration

package upgrade

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirflow/weir/internal/test/localcluster"
	"github.com/weirflow/weir/web/token"
)

// rollStorage upgrades three servers with replicated streams and materialized views, while clients write to both. When
// two servers are upgraded and one of them has led, it rolls them back, and then upgrades all. Finally, it spreads
// the streams, moves the databases from their shared directory to weir://, and kills the leader.
func rollStorage(t *testing.T, old, now version) {
	s := newSite(t, old.weir)
	d := s.startDatabase(localcluster.Options{Servers: 3, Streams: map[string]any{"storage": "replicated"}})
	for _, name := range rolledStreams {
		s.createStream(name, 2, nil)
	}
	for _, statement := range []string{
		`CREATE TABLE inserted (n bigint)`, // It has no key, so that it would store a duplicate.
		`CREATE INDEX ON inserted (n)`,
		`CREATE SOURCE numbers (n bigint) WITH (connector = 'stream')`,
		`CREATE MATERIALIZED VIEW joined AS SELECT n % 10 AS digit, count(*) AS pairs, sum(n) AS total FROM inserted JOIN numbers USING (n) GROUP BY 1`,
		`CREATE MATERIALIZED VIEW largest AS SELECT digit, total FROM joined ORDER BY total DESC, digit LIMIT 3`,
		`CREATE MATERIALIZED VIEW running AS SELECT n, sum(n) OVER (PARTITION BY n % 10 ORDER BY n) AS total FROM inserted`,
		`CREATE TABLE copied (n bigint) WITH (connector = 'stream')`,
		`CREATE SINK copier INTO copied AS SELECT n FROM numbers`,
	} {
		d.exec(statement)
	}
	s.writeUntouched()
	s.createProducer()
	s.expect(committedRecords, s.sendBatch(0))
	open := s.begin("spans the upgrade", 1)

	l := startLoad(s)
	replace := func(n *localcluster.Node, v version) {
		t.Logf("%s gets %s", n.Name, v.name)
		s.must(n.Stop(s.ctx))
		n.Use(v.weir)
		s.must(n.Start(s.ctx))
		s.must(s.Ready(s.ctx))
		s.awaitStreams()
		l.awaitProgress()
	}
	servers := s.Servers()
	l.awaitProgress()
	for _, n := range servers[:2] {
		replace(n, now)
	}
	// The rollback must find data that today's version has written.
	s.eventually(func() error {
		leader, err := s.Leader(s.ctx)
		if err == nil && leader == servers[2] {
			replace(leader, old)
			return errors.New("no upgraded server has become the leader")
		}
		return err
	})
	l.awaitProgress()
	useClusterStorage := func() error {
		_, err := s.Run(s.ctx, "sql", "--submit", "--wait", "--state", "weir://", "-e",
			"CREATE TABLE nowhere (n int) WITH (connector = 'blackhole'); INSERT INTO nowhere VALUES (1)")
		return err
	}
	if useClusterStorage() == nil {
		t.Error("a job has used weir:// although a server could not read it")
	}
	s.checkCannotSpread()
	s.begin("aborted", 2).abort()
	s.connect("weir").verifyViews()
	for _, n := range servers[:2] {
		replace(n, old)
	}
	s.connect("weir").verifyViews()
	for _, n := range servers {
		replace(n, now)
	}
	s.spread(now, rolledStreams...)
	l.awaitProgress()
	s.eventually(useClusterStorage)
	s.must(s.AwaitRedundancy(s.ctx))
	move := s.CLI(s.ctx, "storage", "move", "--databases", "weir://")
	move.Path = now.weir
	if out, err := move.CombinedOutput(); err != nil {
		t.Fatalf("moving the databases: %v\n%s", err, out)
	}
	l.awaitProgress()
	s.must(s.AwaitRedundancy(s.ctx))
	s.must(os.RemoveAll(s.path("database")))
	leader, err := s.Leader(s.ctx)
	s.must(err)
	s.must(leader.Crash())
	s.must(leader.Start(s.ctx))
	s.must(s.AwaitRedundancy(s.ctx))
	l.awaitProgress()
	l.stop()

	open.commit()
	if retried := s.sendBatch(0)[0]; retried.Offset != 0 {
		t.Errorf("the retry of the batch at offset 0 was appended at offset %d", retried.Offset)
	}
	l.check()
	s.checkNotConverted()
}

// load writes increasing numbers to the stream numbers and to the table inserted.
type load struct {
	*site
	stop func()

	produced, inserted atomic.Int64
	// The writers own these until stop has returned. An INSERT that has failed may have committed nevertheless.
	records              []*kgo.Record
	acknowledged, failed []string
}

func startLoad(s *site) *load {
	ctx, cancel := context.WithCancel(s.ctx)
	var writers sync.WaitGroup
	l := &load{site: s, stop: func() {
		cancel()
		writers.Wait()
	}}
	producer := s.kafka()
	s.t.Cleanup(l.stop)
	writers.Go(func() { l.produceUntil(ctx, producer) })
	writers.Go(func() { l.insertUntil(ctx) })
	return l
}

// pause limits the rate of a writer, and reports whether it is to continue.
func pause(ctx context.Context) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(10 * time.Millisecond):
		return true
	}
}

// produceUntil relies on the idempotent producer, which retries until a record is acknowledged.
func (l *load) produceUntil(stop context.Context, producer *kgo.Client) {
	for n := 0; pause(stop); n++ {
		r := &kgo.Record{Topic: "numbers", Partition: int32(n % 2), Value: fmt.Appendf(nil, `{"n":%d}`, n)}
		if err := producer.ProduceSync(l.ctx, r).FirstErr(); err != nil {
			l.t.Errorf("producing the number %d: %v", n, err)
			return
		}
		l.records = append(l.records, r)
		l.produced.Add(1)
	}
}

// insertUntil sends each number once, and connects to the next server after an error.
func (l *load) insertUntil(stop context.Context) {
	n := 0
	for server := 0; pause(stop); server++ {
		conn, err := pgconn.Connect(stop, l.Servers()[server%3].DatabaseURL(token.Submit))
		if err != nil {
			continue
		}
		for err == nil && pause(stop) {
			n++
			_, err = conn.Exec(l.ctx, fmt.Sprintf("INSERT INTO inserted VALUES (%d)", n)).ReadAll()
			if err != nil {
				l.failed = append(l.failed, strconv.Itoa(n))
			} else {
				l.acknowledged = append(l.acknowledged, strconv.Itoa(n))
				l.inserted.Add(1)
			}
		}
		_ = conn.Close(l.ctx) // The server may have closed it.
	}
}

// awaitProgress waits until both writers have received more acknowledgements, and reads on every server.
func (l *load) awaitProgress() {
	l.t.Helper()
	produced := l.produced.Load()
	inserted := l.inserted.Load()
	l.eventually(func() error {
		if l.produced.Load() < produced+30 || l.inserted.Load() < inserted+30 {
			return fmt.Errorf("only %d more records and %d more rows are acknowledged", l.produced.Load()-produced, l.inserted.Load()-inserted)
		}
		return nil
	})
	for _, n := range l.Servers() {
		l.eventually(func() error { return l.readOn(n) })
	}
}

// readOn fails the test if a read-only session on a server misses an acknowledged row, whichever release leads.
func (l *load) readOn(n *localcluster.Node) error {
	conn, err := pgx.Connect(l.ctx, n.DatabaseURL(token.Data)+"&default_transaction_read_only=on")
	if err != nil {
		return err
	}
	want := l.inserted.Load()
	var got int64
	err = conn.QueryRow(l.ctx, "SELECT count(*) FROM running").Scan(&got)
	if err == nil && got < want {
		l.t.Errorf("a session on %s sees %d of %d acknowledged rows", n.Name, got, want)
	}
	return errors.Join(err, conn.Close(l.ctx))
}

// check expects every acknowledged record and row exactly once: in the streams, the table, the source and the sink.
func (l *load) check() {
	l.t.Logf("%d records and %d rows are acknowledged, and %d rows have failed", len(l.records), len(l.acknowledged), len(l.failed))
	l.expect(committedRecords, l.records)
	got := Results{}
	l.readRecords(got, "numbers", "payments", "retries", "untouched")
	l.readOffsets(got, "billing")
	l.must(l.compare(got, committedRecords, abortedRecords, groupOffsets))

	d := l.connect("weir")
	d.awaitReady()
	rows := d.rows("TABLE inserted")
	l.want.addAll("inserted", l.acknowledged)
	for _, n := range l.failed {
		if slices.Contains(rows, n) {
			l.want.add("inserted", n)
		}
	}
	l.must(l.compare(Results{}.addAll("inserted", rows), "inserted"))
	l.eventually(func() error {
		return errors.Join(
			d.equal("TABLE numbers", fmt.Sprintf("SELECT * FROM generate_series(0, %d)", len(l.records)-1)),
			d.equal("TABLE copied", "TABLE numbers"),
		)
	})
	d.verifyViews()
}
