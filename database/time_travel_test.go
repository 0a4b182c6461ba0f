package database

import (
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirflow/weir/table"
)

// asOfNow returns the clause for the time of the latest checkpoint.
func (c *testConn) asOfNow() string {
	return " FOR SYSTEM_TIME AS OF timestamptz '" + c.exec("SELECT committed_at FROM weir_catalog.status")[0] + "'"
}

func TestTimeTravelManual(t *testing.T) {
	c := newTestServer(t, inMemory(t)).connect()
	page, err := os.ReadFile("../docs/guide/time-travel.md")
	c.must(err)
	var asOf string
	var rows []string
	outputs := 0
	for _, block := range regexp.MustCompile("(?s)```(sql|text)\n(.*?);?\n```").FindAllStringSubmatch(string(page), -1) {
		if block[1] == "text" {
			outputs++
			if want := strings.Split(strings.ReplaceAll(block[2], " ", ""), "\n")[2:]; !slices.Equal(rows, want) {
				t.Errorf("got %q, but the page shows %q", rows, want)
			}
			continue
		}
		local := strings.NewReplacer(" FOR SYSTEM_TIME AS OF timestamptz '2027-01-04 09:30:00+00'", asOf, "/data", t.TempDir())
		for statement := range strings.SplitSeq(local.Replace(block[2]), ";\n") {
			if result := c.exec(statement); statement != "COMMIT" {
				rows = result
			}
		}
		if asOf == "" {
			asOf = c.asOfNow()
		}
	}
	if outputs < 5 {
		t.Errorf("the page has only %d results", outputs)
	}
}

func TestTimeTravelClause(t *testing.T) {
	c := newTestServer(t, inMemory(t)).connect()
	c.exec("CREATE TABLE t (k int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 1)")
	then := c.asOfNow()
	checkpoint, at, _ := strings.Cut(c.exec("SELECT checkpoint, committed_at FROM weir_catalog.status")[0], "|")
	c.exec("UPDATE t SET v = 2")
	const from = "SELECT v FROM t FOR SYSTEM_TIME AS OF "
	for query, argument := range map[string]string{from + "$1": at, from + "$1::bigint": checkpoint, from + "now() - (now() - $1::timestamptz)": at} {
		if got := c.exec(query, argument); !slices.Equal(got, []string{"1"}) {
			t.Errorf("%s returns %q", query, got)
		}
	}
	for _, text := range []string{from + "$1", "BEGIN FOR SYSTEM_TIME AS OF $1"} {
		statements, err := c.Parse(text)
		c.must(err)
		d, err := c.Describe(t.Context(), statements[0], nil)
		if err != nil || d.Parameters[0].Kind != table.Instant {
			t.Errorf("%s is described as %v, %v", text, d, err)
		}
	}
	c.want(from+"(SELECT changed_at FROM weir_catalog.objects WHERE name = 't')", "2")
	c.want("SELECT a.v, b.v FROM t a JOIN t"+then+" b USING (k)", "2|1")
	c.want("SELECT a.v, b.v FROM t"+then+" a JOIN t FOR SYSTEM_TIME AS OF proctime() b USING (k)", "1|2")
	c.exec("EXPLAIN SELECT * FROM t" + then)
	c.fails(from+"now() + INTERVAL '1 hour'", "22023", "future")
	c.fails(from+"now() - INTERVAL '2 hours'", "72000", "time_travel_window")
	c.fails(from+"now() - INTERVAL '50 minutes'", "42P01", "had no relation")
	c.fails(from+"NULL", "22004", "NULL")
	c.fails(from+"-1", "22023", "between 0")
	c.fails("CREATE MATERIALIZED VIEW m AS SELECT * FROM t"+then, "0A000", "CREATE TABLE")
	c.exec("BEGIN FOR SYSTEM_TIME AS OF $1", at)
	if got := c.exec("SELECT v FROM t WHERE k = $1", "1"); !slices.Equal(got, []string{"1"}) {
		t.Errorf("a prepared lookup returns %q", got)
	}
	for statement, code := range map[string]string{"DELETE FROM t": "25006", "SET TRANSACTION READ WRITE": "25006", "SUBSCRIBE t": "0A000",
		"SELECT * FROM 'a.csv'": "0A000", "SET TRANSACTION" + then: "25001"} {
		c.fails("ROLLBACK; BEGIN"+then+"; "+statement, code, "")
	}
	c.exec("ROLLBACK; ALTER TABLE t RENAME TO u")
	c.want("SELECT t.v, u.v FROM t"+then+", u"+then, "1|1")
}

func TestTimeTravelRefusesLostHistory(t *testing.T) {
	c := newTestServer(t, inMemory(t)).connect()
	c.exec(`CREATE TABLE keyless AS SELECT 1 AS x; CREATE TABLE purged (x int); CREATE TABLE t AS SELECT 1 AS x;
		CREATE MATERIALIZED VIEW replaced AS TABLE t; CREATE MATERIALIZED VIEW failing AS SELECT 1 / x AS y FROM t;
		CREATE TABLE aging (x int) APPEND ONLY WITH ('row-retention' = '1 h'); INSERT INTO aging VALUES (1)`)
	between := time.Now()
	c.exec("INSERT INTO aging VALUES (2); UPDATE t SET x = 0")
	then := c.asOfNow()
	c.exec("ALTER TABLE keyless ADD PRIMARY KEY (x); DROP TABLE purged PURGE; UPDATE t SET x = 1; INSERT INTO aging VALUES (3)")
	c.exec("CREATE OR REPLACE MATERIALIZED VIEW replaced AS SELECT x::text FROM t")
	c.must(c.d.expireRows(between.Add(time.Hour)))
	for name, reason := range map[string]string{"keyless": "begins with", "replaced": "begins with", "purged": "purged", "aging": "have expired"} {
		c.fails("SELECT * FROM "+name+then, "72000", reason)
	}
	c.fails("SELECT * FROM failing"+then, "55000", "division by zero")
	c.want("SET allow_history_loss = on; SELECT * FROM aging"+then, "2")
}

func TestTimeTravelWindowAndClock(t *testing.T) {
	var offset atomic.Int64
	s := newTestServer(t, inMemory(t), func(o *Options) { o.testing.clockOffset = &offset })
	c := s.connect()
	c.exec("CREATE TABLE t AS SELECT 0 AS x; ALTER DATABASE weir SET (time_travel_window = '5 h')")
	var times []string
	writeAt := func(minutes time.Duration) {
		offset.Store(int64(minutes * time.Minute))
		c.exec(fmt.Sprintf("UPDATE t SET x = %d", minutes))
		times = append(times, "SELECT x FROM t"+c.asOfNow())
	}
	writeAt(10)
	writeAt(40)
	checkpoint := c.exec("SELECT checkpoint FROM weir_catalog.status")[0]
	offset.Store(int64(20 * time.Minute))
	c.fails(times[1], "22023", "stepped back")
	writeAt(20)
	c = s.restart()
	writeAt(30)
	writeAt(200)
	c.must(c.d.expire(time.Now().Add(200 * time.Minute)))
	c.want(times[0], "10")
	for _, repeated := range times[1:4] {
		c.fails(repeated, "22023", "stepped back")
	}
	c.want("SELECT x FROM t FOR SYSTEM_TIME AS OF "+checkpoint, "40")
	reader := s.connect()
	reader.exec("BEGIN FOR SYSTEM_TIME AS OF " + checkpoint)
	writeAt(600)
	c.fails(times[0], "72000", "5h")
	c.fails("SELECT x FROM t FOR SYSTEM_TIME AS OF "+checkpoint, "72000", "5h")
	c.want("SELECT x FROM t FOR SYSTEM_TIME AS OF now() + INTERVAL '400 minutes'", "200")
	reader.want("TABLE t", "40")
	latest := c.d.acquire()
	defer latest.release()
	keys := 0
	for _, kind := range []byte{timeKeys, definitionKeys} {
		c.must(latest.each([]byte{kind}, func(_, _ []byte) error {
			keys++
			return nil
		}))
	}
	if keys != 3 {
		t.Errorf("the timeline has %d keys, want the horizon and two times", keys)
	}
}

func TestHistoryBeginsWithTheUpgrade(t *testing.T) {
	s := newTestServer(t, inMemory(t), func(o *Options) { o.MaxFormat = func() int { return partsFormat } })
	c := s.connect()
	c.exec("CREATE TABLE t AS SELECT 1 AS x; CREATE TABLE gone (x int)")
	early := "SELECT x FROM t" + c.asOfNow()
	c.exec("UPDATE t SET x = 2; DROP TABLE gone")
	last := "SELECT x FROM t" + c.asOfNow()
	c.fails(early, "55000", "upgrade all servers")
	c.fails("UNDROP TABLE gone", "55000", "upgrade all servers")
	s.options.MaxFormat = nil
	c = s.restart()
	c.exec("DELETE FROM t")
	c.want(last, "2")
	c.fails(early, "72000", "before the history")
}

func TestTimeTravelSpills(t *testing.T) {
	c := newTestServer(t, inMemory(t)).connect()
	c.exec("CREATE TABLE t (k int PRIMARY KEY, note text); INSERT INTO t SELECT i, repeat('x', 2000) FROM generate_series(1, 10000) g (i)")
	then := c.asOfNow()
	c.exec("UPDATE t SET note = note || 'y' WHERE k % 10 > 0")
	c.want("SELECT count(*), sum(length(note)) FROM t"+then, "10000|20000000")
}

// travelModel changes relations of every storage form at random, and records what queries return after each step.
type travelModel struct {
	*testServer
	generator
	c      *testConn
	events *eventStream
	dir    string
	// produced and columns count the records of the stream and the added columns.
	produced, columns int
	records           []pastResults
}

// pastResults has the rows of each of the pastQueries at a time.
type pastResults struct {
	asOf string
	rows [][]string
}

// pastQueries have @ where the clause belongs.
var pastQueries = []string{"* FROM keyed@", "* FROM keyed@ WHERE k IN (1, 4, 7)", "k FROM keyed@ WHERE k > 3 ORDER BY k DESC LIMIT 2",
	"* FROM keyed@ WHERE v = 1", "* FROM bag@", "count(*) FROM bag@ WHERE k < 5", "* FROM grouped@", "* FROM plain@", "* FROM referring@",
	"count(*) FROM referring@", "* FROM copying@", "* FROM bounded@", "* FROM blocks@", "* FROM blocks@ WHERE n = 2", "* FROM drawn@"}

// TestRandomTimeTravel compares queries of the past with the results that they had at the time.
func TestRandomTimeTravel(t *testing.T) {
	from, end := seeds("WEIR_TRAVEL_SCHEDULES", 3)
	for seed := from; seed < end && !t.Failed(); seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			m := &travelModel{generator: generator{rand.New(rand.NewPCG(seed, 4))}, events: newEventStream(t), dir: t.TempDir()}
			m.testServer = newTestServer(t, inMemory(t), withStreamServer(m.events.Server), func(o *Options) {
				o.testing.fileBytes = []int{8, fileBytes}[seed%2]
				o.testing.checkpointInterval = []time.Duration{time.Hour, time.Hour, 20 * time.Millisecond}[seed%3]
			})
			m.c = m.connect()
			writeFile(t, m.dir, "a.json", `{"n": 0}`)
			m.c.exec(`CREATE TABLE keyed (k int PRIMARY KEY, v int); CREATE INDEX ON keyed (v); CREATE TABLE bag (k int, v text);
				CREATE SOURCE referring (n int) WITH (connector = 'stream', stream = 'events');
				CREATE SOURCE copying (n int) WITH (connector = 'stream', stream = 'events', 'copy-rows' = 'true');
				CREATE SOURCE bounded (n int) WITH (connector = 'file', format = 'json', path = '` + m.dir + `');
				CREATE MATERIALIZED VIEW grouped AS SELECT v, max(k) AS k FROM keyed GROUP BY v; CREATE VIEW plain AS TABLE grouped;
				CREATE MATERIALIZED VIEW joined AS SELECT count(*) FROM grouped JOIN bag USING (k);
				CREATE MATERIALIZED VIEW blocks AS TABLE referring; CREATE INDEX ON blocks (n);
				CREATE MATERIALIZED VIEW drawn AS SELECT n, random() FROM copying`)
			for range 25 {
				m.write()
				m.administer()
				m.record()
				m.check(m.records[m.IntN(len(m.records))])
			}
			for _, then := range m.records {
				m.check(then)
			}
		})
	}
}

func (m *travelModel) write() {
	for range 3 {
		m.c.exec(strings.NewReplacer("$k", fmt.Sprint(m.IntN(9)), "$v", m.choose("0", "1", "2", "NULL")).Replace(m.choose(
			"INSERT INTO keyed (k, v) VALUES ($k, $v), ($k + 2, 1) ON CONFLICT (k) DO UPDATE SET v = excluded.v", "DELETE FROM keyed WHERE k = $k",
			"UPDATE keyed SET v = $v WHERE k > $k", "INSERT INTO bag VALUES ($k, '$v'), ($k, '$v'), (1, NULL)", "DELETE FROM bag WHERE k = $k")))
	}
	if m.IntN(2) == 0 {
		m.events.produce(0, fmt.Sprintf(`{"n": %d}`, m.IntN(4)))
		m.produced++
	}
}

func (m *travelModel) awaitSources() {
	m.c.eventually("SELECT (SELECT count(*) FROM referring), (SELECT count(*) FROM copying)", fmt.Sprint(m.produced, "|", m.produced))
}

func (m *travelModel) administer() {
	switch m.IntN(10) {
	case 0:
		m.c = m.restart()
	case 1:
		m.c.exec(m.choose("TRUNCATE keyed, bag", "REFRESH MATERIALIZED VIEW drawn FULL", "CREATE OR REPLACE VIEW plain AS SELECT v, k FROM keyed"))
	case 2:
		m.columns++
		m.c.exec(fmt.Sprintf("ALTER TABLE keyed ADD c%d int %s", m.columns, m.choose("", "DEFAULT 7")))
	case 3, 4:
		m.c.exec("CREATE OR REPLACE MATERIALIZED VIEW " + m.choose("grouped AS SELECT v, k FROM keyed", "blocks AS SELECT DISTINCT n FROM referring",
			"grouped AS SELECT v, min(k) AS k FROM keyed GROUP BY v", "blocks AS SELECT n + 1 AS n FROM referring"))
	case 5:
		writeFile(m.t, m.dir, "a.json", fmt.Sprintf(`{"n": %d}`, m.IntN(9)))
		m.c.exec("REFRESH SOURCE bounded")
	case 6:
		m.awaitSources()
		m.events.truncate(0, m.events.ends[0])
	default:
		object := m.choose("MATERIALIZED VIEW grouped", "MATERIALIZED VIEW blocks", "MATERIALIZED VIEW drawn", "SOURCE referring", "SOURCE copying")
		m.c.exec("DROP " + object + " CASCADE")
		m.write()
		if m.IntN(3) == 0 {
			m.c = m.restart()
		}
		if len(m.records) > 0 {
			m.check(m.records[m.IntN(len(m.records))])
		}
		m.c.exec("UNDROP " + object)
		for _, view := range []string{"grouped", "joined", "blocks"} {
			m.c.want("VERIFY MATERIALIZED VIEW " + view)
		}
		m.awaitSources()
	}
}

func (m *travelModel) record() {
	m.c.exec("BEGIN READ ONLY")
	now := pastResults{asOf: m.c.asOfNow()}
	for _, query := range pastQueries {
		now.rows = append(now.rows, inDefinedOrder(query, m.c.exec("SELECT "+strings.ReplaceAll(query, "@", ""))))
	}
	m.c.exec("COMMIT")
	m.records = append(m.records, now)
}

func (m *travelModel) check(then pastResults) {
	clause := m.choose(then.asOf, "")
	m.c.exec("BEGIN" + strings.TrimPrefix(then.asOf, clause))
	for i, query := range pastQueries {
		m.c.want("SELECT "+strings.ReplaceAll(query, "@", clause), then.rows[i]...)
	}
	m.c.exec("COMMIT")
}
