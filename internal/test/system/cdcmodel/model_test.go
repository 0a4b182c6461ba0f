//go:build integration

package cdcmodel

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

const (
	// defaultSeeds is the number of seeds of a regular run.
	defaultSeeds = 6
	// seedsPerServer run concurrently. Each may need two of PostgreSQL's ten replication slots.
	seedsPerServer = 2
	// maxStops bounds the stops at one comparison. A table can have several defects, which are reported one by one.
	maxStops = 8
)

// The counters of a run. Each operation has one more, under its name.
const (
	seedsEqual     = "seeds that ended equal without a stop"
	seedsRecovered = "seeds that ended equal after a remedy"
	seedsFailed    = "seeds that failed"
	comparisons    = "comparisons"
	stops          = "stops"
	kills          = "kills of a running job"
	statesObserved = "target states observed"
	seedsObserved  = "seeds whose target states were observed"
)

// counters are the statistics of all seeds.
type counters struct {
	sync.Mutex
	of map[string]int
}

func (c *counters) add(name string, n int) {
	c.Lock()
	defer c.Unlock()
	c.of[name] += n
}

func environment(t *testing.T, name string, fallback int) int {
	t.Helper()
	if os.Getenv(name) == "" {
		return fallback
	}
	n, err := strconv.Atoi(os.Getenv(name))
	if err != nil || n < 1 {
		t.Fatalf("%s must be a positive number", name)
	}
	return n
}

// TestModel runs seeds; see the package comment. The remainder of a seed modulo 3 selects the server.
func TestModel(t *testing.T) {
	runSeeds(t, defaultSeeds, []string{seedsEqual, seedsRecovered, kills}, func(t *testing.T, s *server, seed int, count *counters) {
		sc := newTypedScript(seed, s.flavour)
		runSeed(t, s, seed, sc, count, func(r *run) {
			r.defineJob(sc, func(extended bool) string { return jobText(r.db, sc.layout, extended) })
		})
	})
}

// runSeeds runs the seeds that the environment selects. A run of at least the regular number must increase some counters.
func runSeeds(t *testing.T, regular int, expected []string, one func(*testing.T, *server, int, *counters)) {
	servers, count := findServers(t), &counters{of: map[string]int{}}
	first, seeds := environment(t, "WEIR_CDC_SEED", 1), regular
	if os.Getenv("WEIR_CDC_SEED") != "" {
		seeds = 1
	}
	seeds = environment(t, "WEIR_CDC_SEEDS", seeds)
	queues := map[*server]chan int{}
	for seed := first; seed < first+seeds; seed++ {
		s := servers[flavours[seed%len(flavours)]]
		if s == nil {
			s = servers[mariadb]
		}
		if queues[s] == nil {
			queues[s] = make(chan int, seeds)
		}
		queues[s] <- seed
	}
	var running sync.WaitGroup
	for s, queue := range queues {
		close(queue)
		for range seedsPerServer {
			running.Go(func() {
				for seed := range queue {
					t.Run(fmt.Sprintf("%s/seed=%d", s.flavour, seed), func(t *testing.T) { one(t, s, seed, count) })
				}
			})
		}
	}
	running.Wait()
	for _, name := range slices.Sorted(maps.Keys(count.of)) {
		t.Logf("%6d  %s", count.of[name], name)
	}
	if seeds < regular {
		return
	}
	for _, name := range expected {
		if count.of[name] == 0 {
			t.Errorf("the run is vacuous: there were no %s", name)
		}
	}
	if count.of[statesObserved] < 2*count.of[seedsObserved] {
		t.Errorf("the run is vacuous: only %d %s", count.of[statesObserved], statesObserved)
	}
}

// run is the execution of one script.
type run struct {
	t           *testing.T
	db          *server
	application *connection
	job         *job
	observers   []*observer
	count       *counters
	rand        *rand.Rand // for pauses and parallelisms
	// disrupted is true from a disruptive operation until the next snapshot. The job may stop only then.
	disrupted bool
	// snapshotted is true if a remedy of the current comparison has requested a new snapshot.
	snapshotted bool
	// loaded is true once a comparison has shown that the first snapshot is complete.
	loaded  bool
	stopped bool     // at least once
	events  []string // for the report of a failure
	step    int

	// difference is set for a replication, and returns "" if all tables are equal. A replication repairs the effects of a disruptive
	// operation while it runs, so the states of its target are not checked from such an operation until the next comparison.
	difference func() string
	repairing  bool

	// The other adapters have these. extend makes the job read the added table, and hasRows reports whether it has stored a part of its
	// first snapshot. pending, if set, returns what a comparison must wait for besides the targets, or "".
	extend  func()
	hasRows func() bool
	pending func() string
	// incremental indicates that the targets show parts of a snapshot, and keep their stale rows.
	incremental, extended bool
}

// runSeed runs a script. define sets the job and the observers, once the source exists.
func runSeed(t *testing.T, s *server, seed int, sc script, count *counters, define func(*run)) {
	lock := s.binlog.RLocker()
	if s.flavour != postgres && slices.ContainsFunc(sc.steps, func(st step) bool { return st.action == loseLog }) {
		lock = &s.binlog
	}
	lock.Lock()
	t.Cleanup(lock.Unlock)

	db := s.createDatabase(t, fmt.Sprintf("model_%d_%d", os.Getpid(), seed))
	r := &run{t: t, db: db, application: db.connect(t), count: count, rand: rand.New(rand.NewPCG(uint64(seed), 1)), job: &job{}}
	defer func() {
		switch {
		case t.Failed():
			count.add(seedsFailed, 1)
			t.Logf("failed at step %d; repeat with WEIR_CDC_SEED=%d\n%s\n\nthe job:\n%s\n\nthe script:\n%s",
				r.step, seed, strings.Join(r.events, "\n"), r.job.sql, sc)
		case r.stopped:
			count.add(seedsRecovered, 1)
		default:
			count.add(seedsEqual, 1)
		}
	}()
	for _, st := range sc.setup {
		r.do(st)
	}
	define(r)
	r.record()
	for i, st := range sc.steps {
		r.step = i
		r.do(st)
	}
	count.add(seedsObserved, min(len(r.observers), 1))
	for _, o := range r.observers {
		count.add(statesObserved, o.forgotten+len(o.observations())-1)
	}
}

func (r *run) do(st step) {
	if st.operation != "" {
		r.count.add("operation: "+st.operation, 1)
	}
	switch st.action {
	case start:
		r.start()
	case kill:
		r.interrupt(os.Kill)
	case suspend:
		r.interrupt(syscall.SIGTERM)
	case compare:
		r.compare()
	case pause:
		r.pause()
	case disconnect:
		r.disconnect()
	case loseLog:
		r.loseLog()
	case settle:
		r.settle()
	case disrupt:
		r.disrupted = true
		r.repairing = r.repairing || r.difference != nil
	case addTable:
		r.addTable()
	case awaitRows:
		if !await(func() bool { return r.job.ended() || r.hasRows() }) {
			r.t.Fatalf("the job has stored no rows; its output:\n%s", r.job.output())
		}
	default:
		if _, err := r.application.query(strings.ReplaceAll(st.sql, publication, r.db.database())); err != nil {
			r.t.Fatalf("a statement of the application failed: %s: %v", st.sql, err)
		}
		if !st.uncommitted {
			r.record()
		}
	}
}

func (r *run) start(flags ...string) { r.job.start(1+r.rand.IntN(3), flags...) }

// pause varies the point in the job's work at which the next step happens. Nothing relies on its length.
func (r *run) pause() {
	select {
	case <-time.After(time.Duration(r.rand.IntN(300)) * time.Millisecond):
	case <-r.job.exited: // A job that is down does no work.
	}
}

func (r *run) record() {
	for _, o := range r.observers {
		if err := o.record(r.application); err != nil {
			r.t.Fatalf("reading the source: %v", err)
		}
	}
}

// interrupt ends the job's process. A job that has stopped by itself gets no remedy here: it must not skip the cause
// when it is started again.
func (r *run) interrupt(signal os.Signal) {
	if r.job.ended() {
		r.checkStop()
	} else if r.job.process != nil && signal == os.Kill {
		r.count.add(kills, 1)
	}
	r.job.signal(signal)
}

// checkStop checks that the job has stopped with an error, and had a reason to. It returns the message.
func (r *run) checkStop() string {
	code, output := r.job.signal(os.Kill), r.job.output()
	r.events = append(r.events, fmt.Sprintf("at step %d, the job had stopped with exit code %d: %s", r.step, code, output))
	switch {
	case code == 0:
		r.t.Fatal("the job has ended without an error")
	case !r.loaded && strings.Contains(output, "_accounts_gho`, whose rows were not captured"):
		// The cut-over came directly after the position of the snapshot, before the source could read the shadow table's definition.
	case r.difference != nil && !strings.Contains(output, "--fresh") && r.loaded && !r.snapshotted:
		r.t.Fatal("one table has stopped the replication")
	case !r.disrupted:
		r.t.Fatal("the job has stopped after harmless operations")
	}
	return output[strings.LastIndex(output, "\nweir: ")+1:] // Notices and warnings precede the error.
}

func (r *run) targetsEqual() bool {
	return !slices.ContainsFunc(r.observers, func(o *observer) bool { return !o.equal() })
}

// compare waits until the targets are equal to the source. It applies the remedy of each stop.
func (r *run) compare() {
	r.count.add(comparisons, 1)
	if r.extended {
		r.application.do("UPDATE " + addedTable + " SET v = v + 1 WHERE id % 3 = 0")
	}
	equal := func() bool {
		return (r.pending == nil || r.pending() == "") && r.targetsEqual() && (r.difference == nil || r.difference() == "")
	}
	for n, previous := 0, ""; ; n++ {
		if !await(func() bool { return equal() || r.job.ended() }) {
			if r.pending != nil {
				r.t.Error(r.pending())
			}
			if r.difference != nil {
				r.t.Error(r.difference())
			} else {
				for _, o := range r.observers {
					r.t.Error(o.difference(r.application))
				}
			}
			r.t.Fatalf("the job is running, but has not reached the state of the source in %v; its output:\n%s", patience, r.job.output())
		}
		if !r.job.ended() {
			break
		}
		message := r.checkStop()
		if message == previous || n == maxStops {
			r.t.Fatal("the remedy does not work")
		}
		previous = r.applyRemedy(message)
	}
	for _, o := range r.observers {
		if r.repairing {
			o.forget()
		} else if err := checkHistory(o.committed, o.observations()); err != nil {
			r.t.Fatalf("%s: %v; the job's output:\n%s", o.name, err, r.job.output())
		}
	}
	r.repairing, r.loaded = false, true
	if r.snapshotted {
		r.disrupted, r.snapshotted = false, false
	}
}

// applyRemedy does what the message of a stop says, and starts the job again. It returns the message if the job must
// not repeat it.
func (r *run) applyRemedy(message string) string {
	r.count.add(stops, 1)
	r.stopped = true
	remedy, err := parseRemedy(message)
	if err != nil {
		r.t.Fatalf("the message of the stop is not clear: %v", err)
	}
	for _, sql := range remedy.statements {
		if _, err := r.application.query(sql); err != nil {
			r.t.Fatalf("the remedy fails: %s: %v", sql, err)
		}
	}
	r.record()
	if !remedy.fresh {
		r.start()
		return message
	}
	if r.incremental {
		r.repairing = true
		for _, o := range r.observers {
			r.application.do("DELETE FROM " + o.name)
			await(func() bool { return o.latest() == emptyDigest })
		}
	}
	r.start("--fresh")
	r.snapshotted = true
	if r.incremental || r.rand.IntN(3) > 0 {
		return message
	}
	r.pause()
	r.interrupt(os.Kill)
	r.start()
	return "" // The process may have been killed before it discarded the checkpoints.
}

// disconnect terminates the job's replication connection, as a network failure would.
func (r *run) disconnect() {
	if r.db.flavour == postgres {
		r.application.do("SELECT pg_terminate_backend(pid) FROM pg_stat_activity " +
			"WHERE datname = current_database() AND backend_type = 'walsender'")
		return
	}
	const dumps = "SELECT id FROM information_schema.processlist WHERE db = database() AND command LIKE 'Binlog Dump%'"
	for _, row := range r.application.do(dumps) {
		_, _ = r.application.query("KILL " + row[0]) // The connection of a killed job may have just ended.
	}
}

func (r *run) settle() {
	next := r.application.value("SELECT pg_snapshot_xmax(pg_current_snapshot())")
	if !await(func() bool {
		return r.application.value("SELECT pg_snapshot_xmin(pg_current_snapshot()) >= '"+next+"'") == "t"
	}) {
		r.t.Fatalf("a transaction before %s is still open", next)
	}
}

func (r *run) loseLog() {
	if r.db.flavour == postgres {
		r.application.dropSlots(r.db.database())
		return
	}
	r.disconnect() // The server does not purge a file that is being read.
	r.application.do("FLUSH BINARY LOGS")
	files := r.application.do("SHOW BINARY LOGS")
	r.application.do(fmt.Sprintf("PURGE BINARY LOGS TO '%s'", files[len(files)-1][0]))
}
