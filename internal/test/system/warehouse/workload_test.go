package warehouse

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/cluster/certs"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/internal/test/localcluster"
	"github.com/weirflow/weir/web/token"
)

// Clients write to registers, to entries and to the stream numbers. Only the first has a key, so that the others would
// store a duplicate.
var workloadObjects = []string{
	`CREATE TABLE registers (id int PRIMARY KEY, value bigint, previous bigint)`,
	`INSERT INTO registers VALUES (0, 0, 0), (1, 0, 0), (2, 0, 0)`,
	`CREATE TABLE entries (n bigint)`,
	`CREATE SOURCE ingested (n bigint) WITH (connector = 'stream', stream = 'numbers')`,
	`CREATE SINK of_source FROM ingested WITH (connector = 'stream', stream = 'from_source')`,
	`CREATE SINK of_table FROM entries WITH (connector = 'stream', stream = 'from_table', format = 'debezium-json', 'primary-key' = 'n')`,
}

var workloadViews = []struct{ name, query string }{
	{"register_sums", `SELECT id, sum(value)::bigint AS value FROM registers GROUP BY id`},
	{"pairs", `SELECT i.n % 10 AS digit, count(*) AS pairs, sum(e.n) AS total FROM entries e JOIN ingested i ON i.n = e.n / 16 GROUP BY 1`},
	{"largest", `SELECT digit, total FROM pairs ORDER BY total DESC, digit LIMIT 3`},
}

// workloadJob copies each number only if its state still has the half of that number.
const workloadJob = `
	CREATE TABLE numbers (n bigint) WITH (connector = 'stream', credentials = '${STREAMS}');
	CREATE TABLE from_job (n bigint) WITH (connector = 'stream', credentials = '${STREAMS}');
	INSERT INTO from_job SELECT a.n FROM numbers a JOIN numbers b ON b.n = a.n / 2`

const (
	// thinkTime separates the requests of a client.
	thinkTime = 40 * time.Millisecond
	// requestTimeout is when a client gives up and reconnects.
	requestTimeout = 10 * time.Second
	producerName   = "the producer"
)

// workload runs a writer and a read-only session on every agent and one Kafka producer, and records their history.
type workload struct {
	*cluster
	began  time.Time
	stop   func()
	unique atomic.Int64

	mu       sync.Mutex
	accesses []access
	appends  map[item]interval
	// successes and failures have the number of answers and the latest error of each client.
	successes map[string]int
	failures  map[string]error
}

func (c *cluster) startWorkload() *workload {
	c.t.Helper()
	conn := c.connect(c.leader(), token.Submit)
	for _, name := range []string{"numbers", "from_source", "from_table", "from_job"} {
		_, err := c.Client(token.Admin).CreateStream(c.ctx, name, streams.Spec{Partitions: 2})
		c.must(err)
	}
	for _, statement := range workloadObjects {
		c.exec(conn, statement)
	}
	for _, v := range workloadViews {
		c.exec(conn, "CREATE MATERIALIZED VIEW "+v.name+" AS "+v.query)
	}
	_, err := c.Run(c.ctx, "sql", "--submit", "--job", "halves", "--parallelism", "1", "-e", workloadJob)
	c.must(err)
	w := c.newWorkload()
	w.run(0)
	return w
}

func (c *cluster) newWorkload() *workload {
	return &workload{cluster: c, began: time.Now(), appends: map[item]interval{}, successes: map[string]int{}, failures: map[string]error{}}
}

// run starts the clients. The producer begins with the number first.
func (w *workload) run(first int64) {
	producer := w.kafka(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0), kgo.UnknownTopicRetries(-1))
	ctx, cancel := context.WithCancel(w.ctx)
	var clients sync.WaitGroup
	w.stop = func() {
		cancel()
		clients.Wait()
	}
	w.t.Cleanup(func() {
		cancel()
		producer.Close() // A request that has been sent ignores its context.
		clients.Wait()
	})
	clients.Go(func() { w.produce(ctx, producer, first) })
	for _, n := range w.Nodes() {
		clients.Go(func() { w.repeat(ctx, n, token.Submit, w.writeStep) })
		clients.Go(func() { w.repeat(ctx, n, token.Data, w.readStep) })
	}
}

func (c *cluster) kafka(options ...kgo.Opt) *kgo.Client {
	id, err := certs.Load(c.Files("user"), certs.Options{})
	c.must(err)
	password, err := os.ReadFile(c.TokenFile(token.Submit))
	c.must(err)
	var brokers []string
	for _, n := range c.Servers() {
		brokers = append(brokers, n.Kafka)
	}
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(brokers...), kgo.DialTLSConfig(id.ClientConfig(certs.Server)),
		kgo.SASL(plain.Auth{User: "weir", Pass: strings.TrimSpace(string(password))}.AsMechanism()),
		kgo.DialTimeout(time.Second), kgo.ProduceRequestTimeout(time.Second), kgo.RequestTimeoutOverhead(time.Second),
		kgo.MetadataMinAge(100*time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }))...)
	c.must(err)
	return client
}

func (w *workload) now() time.Duration { return time.Since(w.began) }

func (w *workload) logf(format string, args ...any) {
	w.t.Helper()
	w.t.Logf("%s, at %.1f s: %s", time.Now().Format("15:04:05.000"), w.now().Seconds(), fmt.Sprintf(format, args...))
}

// timed runs a request and returns its interval.
func (w *workload) timed(request func() error) (interval, error) {
	call := w.now()
	if err := request(); err != nil {
		return interval{call, unanswered}, err
	}
	return interval{call, w.now()}, nil
}

func (w *workload) record(a access) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.accesses = append(w.accesses, a)
}

func (w *workload) appendItem(it item, request func() error) error {
	during, err := w.timed(request)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.appends[it] = during
	return err
}

func (w *workload) count(client string, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err != nil {
		w.failures[client] = err
	} else {
		w.successes[client]++
	}
}

// produce writes consecutive numbers. The idempotent producer retries each until it is acknowledged.
func (w *workload) produce(stop context.Context, producer *kgo.Client, first int64) {
	for n := first; retry.Sleep(stop, thinkTime) == nil; n++ {
		r := &kgo.Record{Topic: "numbers", Partition: int32(n % 2), Value: fmt.Appendf(nil, `{"n":%d}`, n)}
		err := w.appendItem(item{"numbers", n}, func() error { return producer.ProduceSync(w.ctx, r).FirstErr() })
		w.count(producerName, err)
		if err != nil {
			return
		}
	}
}

// clientSession is a connection with the name that it has in the history.
type clientSession struct {
	*pgx.Conn
	name string
}

func clientName(n *localcluster.Node, role token.Role) string { return string(role) + "@" + n.Name }

// repeat runs the steps of a client, and reconnects after every error. It stays at a step until that succeeds, so that
// reads alone never count as the progress of a writer.
func (w *workload) repeat(stop context.Context, n *localcluster.Node, role token.Role, step func(context.Context, clientSession, int) error) {
	s := clientSession{name: clientName(n, role)}
	disconnect := func() {
		if s.Conn != nil {
			_ = s.Close(w.ctx) // The server may have closed it.
			s.Conn = nil
		}
	}
	defer disconnect()
	for i := 0; retry.Sleep(stop, thinkTime) == nil; {
		ctx, cancel := context.WithTimeout(w.ctx, requestTimeout)
		var err error
		if s.Conn == nil {
			s.Conn, err = pgx.Connect(ctx, n.DatabaseURL(role))
		}
		if err == nil {
			err = step(ctx, s, i)
		}
		cancel()
		w.count(s.name, err)
		if err != nil {
			disconnect()
		} else {
			i++
		}
	}
}

func (w *workload) writeStep(ctx context.Context, s clientSession, i int) (err error) {
	if i%3 == 2 {
		return w.readRegisters(ctx, s, "register_sums")
	}
	n := w.unique.Add(1)
	if i%3 == 1 {
		return w.appendItem(item{"entries", n}, func() error {
			_, err := s.Exec(ctx, "INSERT INTO entries VALUES ($1)", n)
			return err
		})
	}
	a := access{client: s.name, written: n, key: int(n) % len(registers{})}
	a.interval, err = w.timed(func() error {
		return s.QueryRow(ctx, "UPDATE registers SET previous = value, value = $1 WHERE id = $2 RETURNING previous", n, a.key).Scan(&a.previous)
	})
	w.record(a)
	return err
}

func (w *workload) readStep(ctx context.Context, s clientSession, i int) error {
	if i%50 < 49 {
		return w.readRegisters(ctx, s, []string{"registers", "register_sums"}[i%2])
	}
	err := compareViews(ctx, s.Conn)
	if errors.Is(err, errWrongView) {
		w.t.Errorf("%s at %v: %v", s.name, w.now(), err)
	}
	return err
}

func (w *workload) readRegisters(ctx context.Context, s clientSession, relation string) (err error) {
	a := access{client: s.name}
	a.interval, err = w.timed(func() (err error) {
		a.read, err = queryRegisters(ctx, s.Conn, relation)
		return err
	})
	if err == nil {
		w.record(a)
	}
	return err
}

// queryRegisters returns -1, which nobody writes, for a register that does not have exactly one row.
func queryRegisters(ctx context.Context, conn *pgx.Conn, relation string) (registers, error) {
	var values, counts registers
	var id, value int64
	rows, _ := conn.Query(ctx, "SELECT id, value FROM "+relation) // rows has the error.
	_, err := pgx.ForEachRow(rows, []any{&id, &value}, func() error {
		values[id] = value
		counts[id]++
		return nil
	})
	for id, count := range counts {
		if count != 1 {
			values[id] = -1
		}
	}
	return values, err
}

// awaitProgress waits until the producer and the clients of some agents have received further answers.
func (w *workload) awaitProgress(nodes []*localcluster.Node) {
	w.t.Helper()
	clients := []string{producerName}
	for _, n := range nodes {
		clients = append(clients, clientName(n, token.Submit), clientName(n, token.Data))
	}
	w.mu.Lock()
	before := maps.Clone(w.successes)
	w.mu.Unlock()
	began := time.Now()
	var slowest string
	w.eventually(func() error {
		w.mu.Lock()
		defer w.mu.Unlock()
		for _, name := range clients {
			if w.successes[name] < before[name]+6 {
				slowest = name
				return fmt.Errorf("%s makes no progress; its latest error: %v", name, w.failures[name])
			}
		}
		return nil
	})
	if waited := time.Since(began); waited > 2*time.Second {
		w.logf("waited %.1f s for %s", waited.Seconds(), slowest)
	}
}
