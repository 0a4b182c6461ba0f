package hudi

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	_ "github.com/weirflow/weir/checkpoint/store/s3"
	"github.com/weirflow/weir/checkpoint/store/storetest"
	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/collect/scantest"
	"github.com/weirflow/weir/connector/collect/sourcetest"
	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// poller restores a source from its saved state for each poll.
type poller struct {
	t      *testing.T
	source operator.Source[ride]
	state  []byte
	rows   []ride
}

func follow(w *writer, opts ...SourceOption) *poller {
	return &poller{t: w.t, source: Source[ride](w.location, append(opts, Follow(time.Hour))...)}
}

func (p *poller) poll() error {
	e, err := p.source.Enumerator()
	if err != nil {
		return err
	}
	defer e.Close()
	if p.state != nil {
		must(p.t, e.Restore(p.state))
	}
	r, err := p.source.Reader(&operator.ReaderContext{Context: p.t.Context(), Name: "in", Parallelism: 1, Wake: func() {},
		Now: func() flow.Time { return 0 }, Bad: func(b operator.BadRecord) error { return errors.New(b.Reason) }})
	must(p.t, err)
	defer r.Close()
	d, err := e.Discover(p.t.Context())
	if err != nil {
		return err
	}
	for _, s := range d.Splits {
		must(p.t, r.Add(s))
	}
	for status := (operator.Status{}); !status.Wait; {
		var into operator.Records[ride]
		if status, err = r.Read(&into, 100); err != nil {
			return err
		}
		p.rows = sorted(append(p.rows, into.Values...))
	}
	p.state, err = e.Snapshot()
	return err
}

func read(w *writer, opts ...SourceOption) ([]ride, error) {
	p := &poller{t: w.t, source: Source[ride](w.location, opts...)}
	err := p.poll()
	return p.rows, err
}

func wantRows(t *testing.T, what string, got []ride, err error, want []ride) {
	t.Helper()
	if err != nil || !slices.Equal(got, want) {
		t.Fatalf("%s: got %v, %v; want %v", what, got, err, want)
	}
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if f, ok := errors.AsType[*flow.Failure](err); err == nil || !strings.Contains(err.Error(), text) || ok && f.Retryable {
		t.Errorf("got the error %v, want a permanent one with %q", err, text)
	}
}

var oslo, rome = fileGroup{"Oslo", "a-0"}, fileGroup{"Rome", "b-0"}

// TestModel runs random commits and table services. The latest snapshot must always be right. Time travel and a follower must be
// right, or fail for a reason that the script has given them.
func TestModel(t *testing.T) {
	s3 := storetest.NewS3()
	t.Cleanup(s3.Close)
	t.Setenv("AWS_ACCESS_KEY_ID", "key")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	outcomes := map[string]int{}
	for seed := range uint64(24) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			location := t.TempDir()
			if seed%12 > 9 {
				location = s3.Location(fmt.Sprint("lake/table-", seed))
			}
			m := &model{writer: newWriter(t, location, []int{6, 9}[seed%2]), rand: rand.New(rand.NewPCG(36, seed)),
				history: map[instant][]ride{}, outcomes: outcomes}
			m.follower = follow(m.writer)
			must(t, m.follower.poll())
			for range 20 {
				m.step()
				m.check()
			}
		})
	}
	for _, outcome := range []string{"travelled", "expired", "followed", "stopped"} {
		if outcomes[outcome] < 10 {
			t.Errorf("too few cases have the outcome %s: %v", outcome, outcomes)
		}
	}
}

type model struct {
	*writer
	rand     *rand.Rand
	next     int64
	history  map[instant][]ride
	follower *poller
	// mustStop and mayStop describe the operations since the follower's last poll.
	mustStop, mayStop bool
	hasExpired        bool
	outcomes          map[string]int
}

func (m *model) fill(c *write, g fileGroup) *write {
	m.next += 3
	return m.insert(c, g, m.next, m.next+1, m.next+2)
}

func (m *model) newGroup() fileGroup {
	return fileGroup{[]string{"Oslo", "São Paulo", "a/b"}[m.rand.IntN(3)], fmt.Sprintf("%08x-0", m.rand.Uint32())}
}

func (m *model) step() {
	groups, operation, old := m.sortedGroups(), 0, fileGroup{}
	if len(groups) > 0 {
		operation, old = m.rand.IntN(12), groups[m.rand.IntN(len(groups))]
	}
	switch rows := m.groups[old].rows; {
	case operation == 1 || operation == 2:
		m.complete(m.fill(m.begin("INSERT"), old))
	case operation == 3 && len(rows) > 0:
		c := m.begin("DELETE")
		m.put(c, old, rows[1:], writeStat{Deletes: 1})
		m.complete(c)
		m.mustStop = true
	case operation == 4:
		m.complete(m.fill(m.replace(m.begin("INSERT_OVERWRITE"), old), m.newGroup()))
		m.mustStop = true
	case operation == 5:
		c := m.replace(m.begin("CLUSTER"), old)
		m.put(c, fileGroup{old.partition, m.newGroup().id}, rows, writeStat{})
		m.complete(c)
	case operation == 6:
		failing := m.fill(m.fill(m.begin("INSERT"), old), m.newGroup())
		m.complete(m.fill(m.begin("INSERT"), m.newGroup()))
		m.check()
		m.rollback(failing)
	case operation == 7: // The earlier of two writers completes last.
		slow := m.fill(m.begin("INSERT"), m.newGroup())
		m.complete(m.fill(m.begin("INSERT"), m.newGroup()))
		m.check()
		m.complete(slow)
	case operation == 8:
		m.clean()
		m.mayStop, m.hasExpired = true, true
	case operation == 9:
		m.archive(1 + m.rand.IntN(3))
		m.mayStop, m.hasExpired = true, true
	default:
		m.complete(m.fill(m.begin("INSERT"), m.newGroup()))
	}
	m.history[m.active[len(m.active)-1].instant] = m.rows()
}

func (m *model) check() {
	got, err := read(m.writer)
	wantRows(m.t, "the latest snapshot", got, err, m.rows())

	instants := slices.Sorted(maps.Keys(m.history))
	i := instants[max(len(instants)-1-m.rand.IntN(4), 0)]
	if got, err = read(m.writer, AsOf(i)); m.hasExpired && errors.Is(err, errCleaned) {
		m.outcomes["expired"]++
	} else {
		wantRows(m.t, "as of "+i, got, err, m.history[i])
		m.outcomes["travelled"]++
	}

	got, err = read(m.writer, Where(table.Greater(commitTimeField, i), table.NotEqual("city", "Oslo")))
	wantRows(m.t, "after "+i, got, err, sorted(slices.DeleteFunc(m.rows(), func(r ride) bool { return r.Commit <= i || r.City == "Oslo" })))

	if m.rand.IntN(2) == 0 {
		return
	}
	if err := m.follower.poll(); errors.Is(err, ErrChanged) && (m.mayStop || m.mustStop) {
		m.outcomes["stopped"]++
		m.follower = follow(m.writer)
		must(m.t, m.follower.poll())
	} else {
		wantRows(m.t, "following", m.follower.rows, err, m.rows())
		if m.mustStop {
			m.t.Fatal("the follower has passed a commit that removes rows")
		} else {
			m.outcomes["followed"]++
		}
	}
	m.mayStop, m.mustStop = false, false
}

func TestFollowerStops(t *testing.T) {
	for want, change := range map[string]func(w *writer){
		"removed by a rollback or a restore": func(w *writer) { w.rollback(w.active[1]) },
		"has been archived":                  func(w *writer) { w.append(rome, 3); w.append(rome, 4); w.archive(1) },
		"the cleaner has deleted":            func(w *writer) { w.append(rome, 3); w.append(rome, 4); w.clean() },
		"has no metadata":                    func(w *writer) { w.set(w.timeline(w.now()+".commit"), nil) },
		"there is no Hudi table":             func(w *writer) { w.remove(".hoodie/hoodie.properties") },
		"may have been archived": func(w *writer) { // A savepoint keeps the last commit that was read.
			w.set(w.timeline(w.active[1].instant+".savepoint"), nil)
			w.append(rome, 3)
			w.append(rome, 4)
			w.active = slices.Delete(w.active, 1, 2)
			w.archive(1)
		},
		"hoodie.populate.meta.fields is false": func(w *writer) {
			newWriter(w.t, w.location, w.version, "hoodie.populate.meta.fields=false")
			c := w.insert(w.begin("INSERT"), oslo, 3)
			delete(c.metadata.Extra, "schema")
			w.complete(c)
		},
		`has no column "city"`: func(w *writer) {
			c := w.insert(w.begin("INSERT"), rome, 3)
			c.metadata.Extra["schema"] = strings.Replace(rideSchema, "city", "town", 1)
			w.complete(c)
		},
	} {
		t.Run(want, func(t *testing.T) {
			w := newWriter(t, t.TempDir(), 6)
			w.append(oslo, 1)
			w.append(oslo, 2)
			p := follow(w)
			must(t, p.poll())
			change(w)
			wantError(t, p.poll(), want)
		})
	}
}

// TestSlowCommitArchived has a commit complete after a later one was read, and be archived before the next poll.
func TestSlowCommitArchived(t *testing.T) {
	w := newWriter(t, t.TempDir(), 9)
	slow := w.insert(w.begin("INSERT"), oslo, 1)
	w.append(rome, 2)
	p := follow(w)
	must(t, p.poll())
	w.complete(slow)
	w.archive(1)
	wantError(t, p.poll(), "may have been archived")
}

func TestFollowFromInstantAndThroughUpgrade(t *testing.T) {
	w := newWriter(t, t.TempDir(), 6)
	first := w.append(oslo, 1)
	p := follow(w, AsOf(first))
	w.append(oslo, 2)
	must(t, p.poll())
	wantRows(t, "the first poll", p.rows, nil, w.rows()[:1])
	upgraded := newWriter(t, w.location, 8)
	upgraded.clock, upgraded.groups = w.clock, maps.Clone(w.groups)
	for _, c := range w.active {
		w.remove(c.timelineFiles...)
		upgraded.complete(c)
	}
	upgraded.append(oslo, 3)
	must(t, p.poll())
	wantRows(t, "after the upgrade", p.rows, nil, upgraded.rows())
}

func TestRejected(t *testing.T) {
	for property, want := range map[string]string{
		"hoodie.table.version=10":                             "the table version 10",
		"hoodie.table.base.file.format=ORC":                   "not Parquet",
		"hoodie.bootstrap.base.path=/old":                     "bootstrapped",
		"hoodie.datasource.write.drop.partition.columns=true": "without their partition columns",
		"hoodie.timeline.path=../../other":                    "a timeline outside",
		"hoodie.table.type=MERGE_ON_READ":                     "hudi.ReadOptimized()",
		"{":                                                   "not NAME=VALUE",
	} {
		_, err := read(newWriter(t, t.TempDir(), 9, property))
		wantError(t, err, want)
	}
	for want, damage := range map[string]func(*writer, *write){
		"schema evolution on read": func(_ *writer, c *write) { c.metadata.Extra["latest_schema"] = "{}" },
		"not a Parquet base file":  func(_ *writer, c *write) { c.metadata.Writes["Oslo"][0].Path = "../a-0_0-1-2_1.parquet" },
		"no longer exists":         func(w *writer, c *write) { w.remove(c.groups[oslo].path) },
		"copy its hidden files":    func(w *writer, _ *write) { w.remove("Oslo/" + partitionMarker) },
		"restore the file":         func(w *writer, _ *write) { w.set(w.timeline(w.now()+".commit"), []byte("Obj\x01")) },
	} {
		w := newWriter(t, t.TempDir(), 6)
		c := w.insert(w.begin("INSERT"), oslo, 1)
		damage(w, c)
		w.complete(c)
		_, err := read(w)
		wantError(t, err, want)
	}
	_, err := read(newWriter(t, t.TempDir(), 6), AsOf("2026-05-06"))
	wantError(t, err, "yyyyMMddHHmmssSSS")
}

// TestLeftovers adds the files of a retried task, of a pending compaction, and log files.
func TestLeftovers(t *testing.T) {
	w := newWriter(t, t.TempDir(), 6, "hoodie.table.type=MERGE_ON_READ")
	c := w.insert(w.begin("INSERT"), oslo, 1, 2)
	w.put(&write{instant: c.instant, groups: map[fileGroup]groupVersion{}, metadata: commitMetadata{Writes: map[string][]writeStat{}}},
		rome, []ride{{N: 1}}, writeStat{})
	c.action, c.metadata.Writes["Rome"] = "deltacommit", []writeStat{{Path: "Rome/.c-0_1.log.1_0-1-2"}}
	w.complete(c)
	w.insert(w.begin("COMPACT"), oslo, 3)
	got, err := read(w, ReadOptimized())
	wantRows(t, "the base files", got, err, w.rows())
	wantError(t, follow(w, ReadOptimized()).poll(), "streaming reads of a merge-on-read table")
}

func TestPruning(t *testing.T) {
	schema := table.Schema{Columns: []table.Column{{Name: "city", Type: table.Text.Of()}, {Name: "n", Type: table.Int32.Of()},
		{Name: commitTimeField, Type: table.Text.Of()}}}
	const hive, encoded = "hoodie.datasource.write.hive_style_partitioning", "hoodie.datasource.write.partitionpath.urlencode"
	for _, c := range []struct {
		fields, flag, partition string
		where                   table.Condition
		want                    bool
	}{
		{"city", "", "Oslo", table.Equal("city", "Rome"), false},
		{"city", "", "Oslo", table.Equal("CITY", "Oslo"), true},
		{"city", "", "a/b", table.Equal("city", "a/b"), true},
		{"city", "", "default", table.Equal("city", ""), true},
		{"city", "", "city=Oslo", table.Equal("city", "Oslo"), true},
		{"city", "", "a%2Fb", table.Equal("city", "a/b"), true},
		{"city", encoded, "a%2Fb", table.Equal("city", "a%2Fb"), false},
		{"city,n", hive, "city=Oslo/n=10", table.Less("n", 9), false},
		{"city,n", hive, "city=Oslo/n=10", table.Greater("n", 9), true},
		{"city,n", "", "1/2/10", table.Equal("n", 10), true},
		{"city", "hoodie.table.keygenerator.class", "2026", table.Equal("city", "2026-05-06"), true},
		{"", "", "", table.Greater(commitTimeField, "5"), false},
		{"", "", "", table.Equal(commitTimeField, "4"), true},
	} {
		p := newPruner(config{"hoodie.table.keygenerator.type": "COMPLEX", "hoodie.table.partition.fields": c.fields, c.flag: "true"},
			schema, []table.Condition{c.where})
		if got := p.mayMatch(baseFile{fileGroup: fileGroup{partition: c.partition}, instant: "5"}); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}

func TestSurvivesKills(t *testing.T) {
	w := newWriter(t, t.TempDir(), 9)
	for n := range int64(30) {
		w.append([]fileGroup{oslo, rome}[n%2], n)
	}
	sourcetest.Survive(t, Source[ride](w.location), 4, sourcetest.Options{Max: 3})
}

func TestDriver(t *testing.T) {
	w := newWriter(t, t.TempDir(), 9)
	w.append(oslo, 1, 2)
	w.append(rome, 3)
	defined, err := Driver().Open(t.Context(), connector.Define("t", table.Schema{}, map[string]string{"path": w.location}))
	must(t, err)
	if s := defined.Schema(); !slices.Equal(s.Names(), append(slices.Clone(metaFields), "n", "city")) {
		t.Errorf("the columns are %q", s.Names())
	}
	scantest.Check(t, defined.(connector.TableProvider), scantest.Options{Rounds: 4})
	w.set(w.groups[oslo].path, []byte("The scan must not open this file."))
	inRome, err := table.PredicateOf(table.Equal("city", "Rome"), table.Text.Of())
	must(t, err)
	j := sourcetest.Start(t, defined.(connector.TableProvider).Source(table.ScanRequest{Columns: []string{"n"}, Predicates: []table.Predicate{inRome}}),
		sourcetest.Options{}, nil)
	j.ReadAll()
	if len(j.Records) != 1 || !slices.Equal(j.Values()[0].Columns[0].Integers, []int64{3}) {
		t.Errorf("got %v", j.Values())
	}
}

// TestStoredForms pins the encoding of the finder's state.
func TestStoredForms(t *testing.T) {
	const stored = "\x82\xa4read\x92\xa11\xa13\xa7pending\x91\xa12"
	var f file.Finder = &finder{}
	must(t, f.Restore([]byte(stored)))
	if again, err := f.Snapshot(); err != nil || string(again) != stored || fmt.Sprint(*f.(*finder).at) != "{[1 3] [2]}" {
		t.Errorf("got %q, %v", again, err)
	}
}

func FuzzCommit(f *testing.F) {
	f.Add([]byte(`{"partitionToWriteStats":{"a":[{"path":"a/b_0_1.parquet","prevCommit":"0"}]},"partitionToReplaceFileIds":{"a":["c"]}}`))
	f.Add([]byte("Obj\x01"))
	f.Fuzz(func(t *testing.T, data []byte) {
		if c, err := parseCommit("1", data); err == nil {
			for _, b := range c.files {
				if strings.HasPrefix(b.path, "/") || slices.Contains(strings.Split(b.path, "/"), "..") {
					t.Errorf("the path %q leaves the table", b.path)
				}
			}
		}
	})
}
