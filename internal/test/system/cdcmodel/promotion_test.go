//go:build integration && unix

package cdcmodel

import (
	"fmt"
	"math/rand/v2"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/weirflow/weir/internal/test/kit/pgcluster"
)

const (
	ledgers  = 50
	accounts = 20_000
)

// bank is pgbench's schema and 50 ledgers. In each committed state, the four sums of pgbench's tables are equal, and the amounts of all
// ledgers add up to 0.
type bank struct {
	*connection
	rand   *rand.Rand
	tables []string
	// added has the column that each ledger has gained, or "".
	added [ledgers]string
	ddl   int
}

func ledger(i int) string { return fmt.Sprint("ledger_", i) }

func (b *bank) create() {
	b.tables = []string{"pgbench_accounts", "pgbench_tellers", "pgbench_branches", "pgbench_history", "scratch"}
	b.do(fmt.Sprintf(`CREATE TABLE pgbench_branches (bid int PRIMARY KEY, bbalance int, filler char(88));
		CREATE TABLE pgbench_tellers (tid int PRIMARY KEY, bid int, tbalance int, filler char(84));
		CREATE TABLE pgbench_accounts (aid int PRIMARY KEY, bid int, abalance int, filler char(84));
		CREATE TABLE pgbench_history (tid int, bid int, aid int, delta int, mtime timestamp, filler char(22));
		ALTER TABLE pgbench_history REPLICA IDENTITY FULL;
		CREATE TABLE scratch (id int PRIMARY KEY, v int);
		CREATE TABLE weir_signals (id serial PRIMARY KEY, resync text);
		INSERT INTO pgbench_branches VALUES (1, 0);
		INSERT INTO pgbench_tellers SELECT generate_series(1, 10), 1, 0;
		INSERT INTO pgbench_accounts SELECT generate_series(1, %d), 1, 0`, accounts))
	for i := range ledgers {
		b.tables = append(b.tables, ledger(i))
		b.do(fmt.Sprintf("CREATE TABLE %s (id int PRIMARY KEY, amount int); INSERT INTO %[1]s SELECT generate_series(0, 99), 0", ledger(i)))
	}
}

// transact runs pgbench's transaction, and moves an amount between two ledgers.
func (b *bank) transact() {
	r := b.rand
	from, to := r.IntN(ledgers), r.IntN(ledgers)
	extra := ""
	if name := b.added[to]; name != "" {
		extra = fmt.Sprintf(", %s = %d", name, r.IntN(1000))
	}
	b.do(fmt.Sprintf(`UPDATE pgbench_accounts SET abalance = abalance + %[1]d WHERE aid = %[2]d;
		UPDATE pgbench_tellers SET tbalance = tbalance + %[1]d WHERE tid = %[3]d;
		UPDATE pgbench_branches SET bbalance = bbalance + %[1]d;
		INSERT INTO pgbench_history VALUES (%[3]d, 1, %[2]d, %[1]d, '2030-01-02 03:04:05.123456');
		INSERT INTO scratch VALUES (%[2]d, 1) ON CONFLICT DO NOTHING;
		UPDATE %[4]s SET amount = amount - %[1]d WHERE id = %[2]d %% 100;
		UPDATE %[5]s SET amount = amount + %[1]d%[6]s WHERE id = %[2]d %% 100`,
		r.IntN(10_000)-5000, 1+r.IntN(accounts), 1+r.IntN(10), ledger(from), ledger(to), extra))
}

// alter runs the next kind of DDL.
func (b *bank) alter() {
	b.ddl++
	i, name := b.ddl/8, fmt.Sprint("column_", b.ddl)
	alter := func(format string, args ...any) {
		b.do("ALTER TABLE " + ledger(i) + " " + fmt.Sprintf(format, args...))
	}
	switch b.ddl % 8 {
	case 0:
		b.do("INSERT INTO weir_signals (resync) VALUES ('pgbench_accounts, ledger_4?')")
	case 1:
		alter("ADD %s int", name)
		b.added[i] = name
	case 2:
		alter("RENAME %s TO %s", b.added[i], name)
		b.added[i] = name
	case 3:
		alter("ALTER amount TYPE bigint")
	case 4:
		b.do("TRUNCATE scratch")
	case 5:
		name = fmt.Sprint("new_", b.ddl)
		b.do("CREATE TABLE " + name + " (id int PRIMARY KEY, v text); INSERT INTO " + name + " SELECT n, md5(n::text) FROM generate_series(1, 50) n")
		b.tables = append(b.tables, name)
	case 6:
		alter("ADD %s text DEFAULT 'filled'", name)
	default:
		alter("DROP %s", b.added[i])
		b.added[i] = ""
	}
}

// audit checks each state of a database target that has all tables, until t ends. It returns the number of different states.
func audit(t *testing.T, d *server) *atomic.Int64 {
	var sums []string
	for i := range ledgers {
		sums = append(sums, "(SELECT sum(amount) FROM "+ledger(i)+")")
	}
	query := "SELECT (SELECT sum(abalance) FROM pgbench_accounts), (SELECT sum(tbalance) FROM pgbench_tellers), " +
		"(SELECT sum(bbalance) FROM pgbench_branches), (SELECT coalesce(sum(delta), 0) FROM pgbench_history), " + strings.Join(sums, " + ")
	c, states := d.connect(t), new(atomic.Int64)
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		for last := ""; t.Context().Err() == nil; throttle(t, 4) {
			rows, err := c.query(query)
			if err != nil { // A table is missing, or is being altered.
				continue
			}
			if row := rows[0]; len(slices.Compact(slices.Clone(row[:4]))) > 1 || row[4] != "0" {
				t.Errorf("%s shows part of a transaction: the sums are %q", d.flavour, row)
				return
			} else if row[0] != last {
				last = row[0]
				states.Add(1)
			}
		}
	})
	return states
}

// TestReplicationAcrossPromotion replicates a bank into two databases and two lakes, under load, DDL and kills, while the standby takes
// the place of the primary.
func TestReplicationAcrossPromotion(t *testing.T) {
	servers := findServers(t)
	cluster := pgcluster.New(t, servers[postgres].url.String())
	at := func(addresses ...string) *server {
		return &server{flavour: postgres, url: url.URL{Scheme: "postgres", User: url.User("weir"), Host: strings.Join(addresses, ","), Path: "/postgres"}}
	}
	first := cluster.Primary(t, "primary", "synchronized_standby_slots=standby", "wal_sender_timeout=20s")
	primary := at(first.Address).connect(t)
	primary.do("SELECT pg_create_physical_replication_slot('standby', true)")
	second := cluster.Standby(t, "standby", "primary_slot_name=standby", "hot_standby_feedback=on", "sync_replication_slots=on",
		"primary_conninfo="+at(first.Address).url.String())
	standby := at(second.Address).connect(t)
	b := &bank{connection: primary, rand: rand.New(rand.NewPCG(uint64(environment(t, "WEIR_CDC_SEED", 1)), 0))}
	b.create()

	var destinations []destination
	var audited []*atomic.Int64
	for _, f := range []flavour{postgres, mariadb} {
		d := servers[f].createDatabase(t, fmt.Sprint("bank_", os.Getpid()))
		destinations, audited = append(destinations, d.destination(t)), append(audited, audit(t, d))
	}
	destinations = append(destinations, lakeDestination(t, "iceberg", "public"), lakeDestination(t, "delta", "public"))
	var jobs []*job
	for i, to := range destinations {
		j := newJob(t, fmt.Sprintf("REPLICATE ALL TABLES FROM (connector = 'postgres', url = '%s', slot = 'bank_%d', failover = 'true') TO (%s) "+
			"WITH ('scan.incremental.snapshot.chunk.size' = '3000')", &at(first.Address, second.Address).url, i, to.options))
		j.interval = []string{"300ms", "3s"}[i/2]
		jobs = append(jobs, j)
		j.start(1)
	}
	check := func() {
		for _, j := range jobs {
			if j.ended() {
				t.Fatalf("a job has stopped: %s\n%s", j.sql, j.output())
			}
		}
	}
	// load runs transactions until a condition holds.
	load := func(what string, condition func() bool) {
		if !await(func() bool { check(); b.transact(); return condition() }) {
			t.Fatalf("waiting for %s; the output of the jobs:\n%s\n%s", what, jobs[0].output(), jobs[1].output())
		}
	}
	progress := func() {
		before := [2]int64{audited[0].Load(), audited[1].Load()}
		load("the databases to advance", func() bool { return audited[0].Load() > before[0] && audited[1].Load() > before[1] })
	}
	rounds := func(n int) {
		for round := range n {
			for range 20 {
				b.transact()
			}
			b.alter()
			progress()
			if round%2 == 0 {
				j := jobs[round/2%len(jobs)]
				j.signal(os.Kill)
				j.start(1)
			}
		}
	}
	replays := func() bool {
		return standby.value("SELECT pg_last_wal_replay_lsn() >= '"+primary.value("SELECT pg_current_wal_flush_lsn()")+"'") == "t"
	}
	rounds(8)
	load("the standby to have the slots", func() bool {
		primary.do("SELECT pg_log_standby_snapshot()")
		return standby.value("SELECT count(*) FROM pg_replication_slots WHERE synced AND NOT temporary") == fmt.Sprint(len(jobs))
	})
	b.alter()
	if !await(replays) { // The bank's record of its columns assumes that no DDL is lost. Transactions may be.
		t.Fatal("the standby does not replay the WAL")
	}
	for range 20 {
		b.transact()
	}
	first.Kill()
	standby.do("SELECT pg_promote()")
	b.connection = standby
	rounds(8)

	source, text := at(second.Address).destination(t), ""
	for i, to := range destinations {
		for _, table := range b.tables {
			if !await(func() bool { check(); text = to.difference(table, source, table); return text == "" }) {
				t.Fatalf("%s: %s\n%s", to.options, text, jobs[i].output())
			}
		}
	}
	t.Logf("the databases were observed in %d and %d states", audited[0].Load(), audited[1].Load())
}
