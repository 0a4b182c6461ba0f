package chaos

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/internal/test/program"
)

// sqlScript joins two streams, and writes the joined rows to files and their running totals to an Iceberg table. The
// files also get the results of sqlOrdered, and the table a total of the ticks, which are change events too.
const sqlScript = `SET 'pipeline.name' = 'orders';
SET 'execution.checkpointing.interval' = '100 ms';
SET 'table.exec.state.ttl' = '1 d';
CREATE TABLE orders (id bigint, customer bigint, note text)
	WITH (connector = 'file', path = 'DIR/orders', format = 'json', 'source.monitor-interval' = '20 ms');
CREATE TABLE payments (id bigint, cents bigint)
	WITH (connector = 'file', path = 'DIR/payments', format = 'json', 'source.monitor-interval' = '20 ms');
` + sqlSinks + sqlOrdered + `
CREATE TABLE upserts (k int PRIMARY KEY, v bigint) WITH (format = 'debezium-json') LIKE ticks (EXCLUDING ALL INCLUDING OPTIONS);
CREATE VIEW joined AS SELECT o.id, o.customer, p.cents FROM orders o JOIN payments p ON o.id = p.id AND o.note <> p.cents::text;
EXECUTE STATEMENT SET BEGIN
	INSERT INTO paid SELECT id, cents FROM joined UNION ALL SELECT * FROM ordered;
	INSERT INTO totals SELECT customer, count(*), sum(cents), max(cents) FROM joined GROUP BY customer
		UNION ALL SELECT -1, count(*), sum(v), max(v) FROM upserts
		UNION ALL SELECT -2, count(*), sum(s::bigint), max(s::bigint)
			FROM (SELECT lpad(v::text, 30, '0') AS s FROM upserts ORDER BY s LIMIT 3) oldest;
END;`

// sqlOrdered has the operators that process rows in time order, and a join with a residual condition. The ticks are in one
// file, because a new file could be late.
const sqlOrdered = `
CREATE TABLE ticks (id bigint, at AS to_timestamp(id), WATERMARK FOR at AS at)
	WITH (connector = 'file', path = 'DIR/ticks.jsonl', format = 'json', follow = '20 ms');
CREATE VIEW ordered AS
	SELECT -1 AS id, sum(id) OVER (PARTITION BY id % 5 ORDER BY at ROWS 1 PRECEDING) AS cents FROM ticks UNION ALL
	SELECT -2, n FROM ticks MATCH_RECOGNIZE (ORDER BY at MEASURES sum(id) AS n PATTERN (a+ b) DEFINE a AS id % 7 < 6, b AS id % 7 = 6) UNION ALL
	SELECT -3, id FROM ticks QUALIFY row_number() OVER (PARTITION BY id / 7 ORDER BY at) = 1 UNION ALL
	SELECT -4, id FROM ticks a WHERE EXISTS (SELECT 1 FROM ticks b WHERE a.id / 7 = b.id / 7 AND b.id > a.id);`

const sqlSinks = `CREATE TABLE paid (id bigint, cents bigint) WITH (connector = 'file', path = 'DIR/paid', format = 'json');
CREATE TABLE totals (customer bigint, payments bigint, cents bigint, largest bigint, PRIMARY KEY (customer) NOT ENFORCED)
	WITH (connector = 'iceberg', path = 'DIR/totals');`

// sqlJob feeds sqlScript in rounds, and computes its results without the engine.
type sqlJob struct {
	t         *testing.T
	weir, dir string
	random    *rand.Rand
	rounds    int
	customers map[int]int // by order, including the orders of later rounds
	payments  [][2]int    // order and cents
	paid      folder
}

const ordersPerRound = 500

func newSQLJob(t *testing.T, seed uint64) *sqlJob {
	j := &sqlJob{t: t, weir: program.Path(t, "cmd/weir"), dir: t.TempDir(), random: rand.New(rand.NewPCG(seed, 0)), customers: map[int]int{}}
	j.paid.root = filepath.Join(j.dir, "paid")
	j.write("job.sql", strings.ReplaceAll(sqlScript, "DIR", j.dir))
	j.feed()
	return j
}

// write creates a file atomically.
func (j *sqlJob) write(name, content string) {
	j.t.Helper()
	path, temporary := filepath.Join(j.dir, name), filepath.Join(j.dir, "temporary")
	err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o777), os.WriteFile(temporary, []byte(content), 0o666))
	if err := errors.Join(err, os.Rename(temporary, path)); err != nil {
		j.t.Fatal(err)
	}
}

// feed adds orders, and payments for orders of any round up to the next one, so that both sides of the join need state.
func (j *sqlJob) feed() {
	var orders, payments strings.Builder
	for i := range ordersPerRound {
		id := j.rounds*ordersPerRound + i
		j.customers[id] = j.random.IntN(40)
		fmt.Fprintf(&orders, `{"id":%d,"customer":%d,"note":"so long that the join needs a row file"}`+"\n", id, j.customers[id])
		payment := [2]int{j.random.IntN((j.rounds + 2) * ordersPerRound), j.random.IntN(10_000)}
		j.payments = append(j.payments, payment)
		fmt.Fprintf(&payments, `{"id":%d,"cents":%d}`+"\n", payment[0], payment[1])
	}
	j.write(fmt.Sprintf("orders/%03d.jsonl", j.rounds), orders.String())
	j.write(fmt.Sprintf("payments/%03d.jsonl", j.rounds), payments.String())
	j.feedTicks()
	j.rounds++
}

const ticksPerRound, tickKeys = 100, 250

func (j *sqlJob) feedTicks() {
	var ticks []byte
	for i := range ticksPerRound {
		id := j.rounds*ticksPerRound + i
		ticks = fmt.Appendf(ticks, `{"id":%d,"op":"u","after":{"k":%d,"v":%[1]d}}`+"\n", id, id%tickKeys)
	}
	f, err := os.OpenFile(filepath.Join(j.dir, "ticks.jsonl"), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o666)
	if err == nil {
		_, err = f.Write(ticks)
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		j.t.Fatal(err)
	}
}

// wantOrdered returns the rows of sqlOrdered. The watermark has passed all ticks but the last.
func (j *sqlJob) wantOrdered() results {
	want := results{}
	add := func(branch, value int) { want.add(".", `{"id":%d,"cents":%d}`, branch, value) }
	for id := range j.rounds*ticksPerRound - 1 {
		add(-1, id+max(id-5, 0))
		if id%7 == 6 {
			add(-2, 7*(id-3))
			continue
		}
		add(-4, id)
		if id%7 == 0 {
			add(-3, id)
		}
	}
	return want
}

// want returns the rows of both sinks for the input so far.
func (j *sqlJob) want() (paid, totals results) {
	paid, totals = j.wantOrdered(), results{}
	last, keys := j.rounds*ticksPerRound-1, min(j.rounds*ticksPerRound, tickKeys)
	byCustomer := map[int][3]int{-1: {keys, keys*last - keys*(keys-1)/2, last}}
	oldest := last - keys + 1
	byCustomer[-2] = [3]int{3, 3*oldest + 3, oldest + 2}
	for _, p := range j.payments {
		if customer, ordered := j.customers[p[0]]; ordered {
			paid.add(".", `{"id":%d,"cents":%d}`, p[0], p[1])
			t := byCustomer[customer]
			byCustomer[customer] = [3]int{t[0] + 1, t[1] + p[1], max(t[2], p[1])}
		}
	}
	for customer, t := range byCustomer {
		totals.add(".", "%d,%d,%d,%d", customer, t[0], t[1], t[2])
	}
	return paid, totals
}

// missing checks that no published row is wrong or duplicated, and describes the joined rows that are not yet published.
func (j *sqlJob) missing() string {
	j.t.Helper()
	got, err := j.paid.look()
	if err != nil {
		j.t.Fatal(err)
	}
	want, _ := j.want()
	if extra := want.extra(got); extra != "" {
		j.t.Fatalf("after %d rounds: %s", j.rounds, extra)
	}
	return want.differences(got)
}

// differences describes how the sinks differ from the final result.
func (j *sqlJob) differences() string {
	if missing := j.missing(); missing != "" {
		return missing
	}
	read := strings.ReplaceAll(sqlSinks, "DIR", j.dir) + "SELECT * FROM totals"
	out, err := exec.CommandContext(j.t.Context(), j.weir, "sql", "-o", "csv", "-e", read).CombinedOutput()
	if err != nil {
		return fmt.Sprintf("%v: %s", err, out)
	}
	got := results{}
	for _, line := range strings.Fields(string(out))[1:] {
		got.add(".", "%s", line)
	}
	_, want := j.want()
	return want.differences(got)
}

// await polls until pending returns "". It returns the last result if ended is closed or the test's patience runs out.
func (j *sqlJob) await(ended <-chan struct{}, pending func() string) string {
	tick, timeout := time.NewTicker(20*time.Millisecond), time.After(patience)
	defer tick.Stop()
	for {
		why := pending()
		if why == "" {
			return ""
		}
		select {
		case <-tick.C:
			continue
		case <-ended:
		case <-timeout:
		}
		return why
	}
}

// awaitProgress feeds a round, waits until the job has published rows, feeds another, and returns at a random time while
// that one is being processed.
func (j *sqlJob) awaitProgress(ended <-chan struct{}) string {
	j.missing()
	files := len(j.paid.seen)
	j.feed()
	why := j.await(ended, func() string {
		j.missing()
		if len(j.paid.seen) == files {
			return "no new rows were published"
		}
		return ""
	})
	j.feed()
	<-time.After(time.Duration(j.random.IntN(150)) * time.Millisecond)
	return why
}

// TestSQLKills kills weir sql at random times, and restarts it with another parallelism.
func TestSQLKills(t *testing.T) {
	kills := 3
	if whole() {
		kills = 25
	}
	j := newSQLJob(t, 1)
	state := filepath.Join(j.dir, "state")
	for life := 0; life <= kills; life++ {
		p := start(t, j.weir, []string{"sql", filepath.Join(j.dir, "job.sql"), "--state", state, fmt.Sprint("--parallelism=", 1+life%3)}, nil)
		var why string
		if life < kills {
			why = j.awaitProgress(p.ended)
		} else {
			why = j.await(p.ended, j.differences)
		}
		if killed := p.kill(); why != "" || !killed {
			t.Fatalf("life %d: %s; the process (%v) printed:\n%s", life, why, p.err, tail(p.output.Bytes(), 6000))
		}
	}
	if d := j.differences(); d != "" {
		t.Errorf("the results changed after they were complete: %s", d)
	}
	if p := start(t, j.weir, []string{"audit", "--state", state, "orders"}, nil); p.finish() != nil {
		t.Errorf("weir audit: %s", p.output.Bytes())
	}
}
