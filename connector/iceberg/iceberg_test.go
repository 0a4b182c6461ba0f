package iceberg

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirflow/weir/checkpoint/store"
	_ "github.com/weirflow/weir/checkpoint/store/s3"
	"github.com/weirflow/weir/checkpoint/store/storetest"
	"github.com/weirflow/weir/connector/collect/sinktest"
	"github.com/weirflow/weir/connector/collect/sourcetest"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

type ride struct {
	N    int64     `parquet:"n"`
	City string    `parquet:"city"`
	At   time.Time `parquet:"at"`
	Tip  *float64  `parquet:"tip"`
}

var day = time.Date(2026, 5, 6, 0, 0, 0, 0, time.UTC)

func rideOf(n int) ride {
	r := ride{N: int64(n), City: []string{"Oslo", "São Paulo", "a/b:c%41 d"}[n%3], At: day.Add(time.Duration(n) * time.Hour)}
	if n%2 == 0 {
		tip := float64(n) / 4
		r.Tip = &tip
	}
	return r
}

func no(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

var tables atomic.Int32

// places are where tables can be.
func places(t *testing.T) map[string]func() string {
	s := storetest.NewS3()
	t.Cleanup(s.Close)
	t.Setenv("AWS_ACCESS_KEY_ID", "key")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	return map[string]func() string{"disk": t.TempDir, "s3": func() string { return s.Location(fmt.Sprint("lake/table-", tables.Add(1))) }}
}

// read reads all rows, in the order of their numbers.
func read(t testing.TB, src operator.Source[ride]) ([]ride, error) {
	t.Helper()
	all, err := readAll(t, src)
	slices.SortFunc(all, func(a, b ride) int { return int(a.N - b.N) })
	return all, err
}

func readAll[T any](t testing.TB, src operator.Source[T]) (all []T, err error) {
	t.Helper()
	e, err := src.Enumerator()
	if err != nil {
		return nil, err
	}
	defer e.Close()
	var r operator.Reader[T]
	for {
		d, err := e.Discover(t.Context())
		if err != nil {
			return all, err
		}
		if r == nil {
			r, err = src.Reader(&operator.ReaderContext{Context: t.Context(), Name: "in", Parallelism: 1, Wake: func() {}, Now: func() flow.Time { return 0 },
				Log: quiet, Bad: func(b operator.BadRecord) error { return errors.New(b.Reason) }})
			no(t, err)
			defer r.Close()
		}
		for _, s := range d.Splits {
			no(t, r.Add(s))
		}
		for {
			var into operator.Records[T]
			st, err := r.Read(&into, 100)
			if err != nil {
				return all, err
			}
			all = append(all, into.Values...)
			if st.Wait {
				break
			}
		}
		if d.Done {
			return all, nil
		}
	}
}

func numbers(rides []ride) (n []int64) {
	for _, r := range rides {
		n = append(n, r.N)
	}
	return n
}

func upTo(n int) (all []int64) {
	for i := range int64(n) {
		all = append(all, i)
	}
	return all
}

// write appends rows, some in each epoch.
func write(t testing.TB, j *sinktest.Job[ride], from, to, each int) {
	t.Helper()
	for n := from; n < to; n += each {
		for i := n; i < min(n+each, to); i++ {
			no(t, j.Write(rideOf(i)))
		}
		if _, err := j.End(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
}

func load(t testing.TB, location string) *lakeTable {
	t.Helper()
	c, err := named(location, nil)
	no(t, err)
	lt, err := c.load(t.Context())
	no(t, err)
	t.Cleanup(func() { no(t, c.Close()) })
	return lt
}

func same(a, b ride) bool {
	return a.N == b.N && a.City == b.City && a.At.Equal(b.At) && (a.Tip == nil) == (b.Tip == nil) && (a.Tip == nil || *a.Tip == *b.Tip)
}

func TestTable(t *testing.T) {
	for name, at := range places(t) {
		for _, by := range [][]Partition{nil, {Identity("city")}, {Day("at"), Bucket("n", 2), Truncate("city", 2)}, {Month("at"), Hour("at")}} {
			t.Run(fmt.Sprint(name, len(by)), func(t *testing.T) {
				location := at()
				j := &sinktest.Job[ride]{Name: "job", Subtasks: 2}
				no(t, j.Start(t.Context(), Sink[ride](location, PartitionBy(by...))))
				write(t, j, 0, 60, 5)
				no(t, j.Start(t.Context(), Sink[ride](location)))
				write(t, j, 60, 65, 5)
				j.Stop()
				got, err := read(t, Source[ride](location))
				no(t, err)
				if !slices.Equal(numbers(got), upTo(65)) {
					t.Fatalf("rows %v", numbers(got))
				}
				for i, r := range got {
					if !same(r, rideOf(i)) {
						t.Errorf("row %d is %+v", i, r)
					}
				}
				for i, s := range load(t, location).Snapshots {
					if got, err := read(t, Source[ride](location, Snapshot(s.ID))); err != nil || !slices.Equal(numbers(got), upTo(5*(i+1))) {
						t.Errorf("snapshot %d has %v: %v", i, numbers(got), err)
					}
				}
				conditions(t, location)
				type some struct {
					N    int64  `parquet:"n"`
					City string `parquet:"city"`
				}
				sourcetest.Survive(t, Source[some](location), 2, sourcetest.Options{})
			})
		}
	}
}

// conditions reads parts of a table of 65 rows.
func conditions(t *testing.T, location string) {
	t.Helper()
	for _, c := range []struct {
		table.Condition
		wants func(r ride) bool
	}{
		{table.Equal("city", "Oslo"), func(r ride) bool { return r.City == "Oslo" }},
		{table.NotEqual("city", "a/b:c%41 d"), func(r ride) bool { return r.City != "a/b:c%41 d" }},
		{table.OneOf("n", 3, 17, 99), func(r ride) bool { return r.N == 3 || r.N == 17 }},
		{table.Between("n", 10, 20), func(r ride) bool { return 10 <= r.N && r.N <= 20 }},
		{table.Less("at", day.Add(10*time.Hour)), func(r ride) bool { return r.N < 10 }},
		{table.Greater("at", day.Add(24*time.Hour)), func(r ride) bool { return r.N > 24 }},
		{table.Null("tip"), func(r ride) bool { return r.Tip == nil }},
		{table.AtMost("tip", 3.5), func(r ride) bool { return r.Tip != nil && *r.Tip <= 3.5 }},
		{table.Equal("city", ""), func(ride) bool { return false }},
	} {
		got, err := read(t, Source[ride](location, Where(c.Condition)))
		no(t, err)
		var want []int64
		for i := range 65 {
			if r := rideOf(i); c.wants(r) {
				want = append(want, r.N)
			}
		}
		if !slices.Equal(numbers(got), want) {
			t.Errorf("where %s: %v, and not %v", c, numbers(got), want)
		}
	}
}

// TestSurvive ends a job anywhere, and wants each row once.
func TestSurvive(t *testing.T) {
	for name, at := range places(t) {
		location := at()
		t.Run(name, func(t *testing.T) {
			c, err := named(location, nil)
			no(t, err)
			defer c.Close()
			sinktest.Survive(t, Sink[ride](location, MergeFiles(4)), 5, rideOf, counted(t, Source[ride](location), func() int64 {
				lt, err := c.load(t.Context())
				no(t, err)
				return int64(lt.version)
			}))
		})
	}
}

// counted says how often a ride is in a table, which is read when it has changed.
func counted(t *testing.T, src operator.Source[ride], changed func() int64) func(ride) int {
	counts, at := map[int64]int{}, int64(-1)
	return func(r ride) int {
		if now := changed(); now != at {
			at = now
			clear(counts)
			rows, err := readAll(t, src)
			no(t, err)
			for _, r := range rows {
				counts[r.N]++
			}
		}
		return counts[r.N]
	}
}

// TestAnswersLost cuts off each request in turn, after it was done.
func TestAnswersLost(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "key")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	for lost := int32(1); ; lost++ {
		s := storetest.NewS3()
		var requests atomic.Int32
		s.Refuse(func(*http.Request) int {
			if requests.Add(1) == lost {
				return -1
			}
			return 0
		})
		location := s.Location("lake/table")
		j := &sinktest.Job[ride]{Name: "job"}
		no(t, j.Start(t.Context(), Sink[ride](location)))
		write(t, j, 0, 2, 1)
		j.Stop()
		end := requests.Load()
		if got, err := read(t, Source[ride](location)); err != nil || !slices.Equal(numbers(got), upTo(2)) {
			t.Errorf("request %d: %v: %v", lost, numbers(got), err)
		}
		s.Close()
		if lost > end {
			return
		}
	}
}

// TestWriters has two jobs append at a time.
func TestWriters(t *testing.T) {
	for name, at := range places(t) {
		location := at()
		jobs := []*sinktest.Job[ride]{{Name: "a"}, {Name: "b"}}
		for _, j := range jobs {
			no(t, j.Start(t.Context(), Sink[ride](location)))
		}
		for i := range 20 {
			write(t, jobs[i%2], i, i+1, 1)
		}
		for _, j := range jobs {
			j.Stop()
		}
		if got, err := read(t, Source[ride](location)); err != nil || !slices.Equal(numbers(got), upTo(20)) {
			t.Errorf("%s: %v: %v", name, numbers(got), err)
		}
	}
}

// TestCopies runs two copies of one job, which have the same mark: what one can't write is told.
func TestCopies(t *testing.T) {
	location := t.TempDir()
	jobs := []*sinktest.Job[ride]{{Name: "job"}, {Name: "job"}}
	for _, j := range jobs {
		no(t, j.Start(t.Context(), Sink[ride](location, PartitionBy(Identity("city")))))
		defer j.Stop()
	}
	write(t, jobs[0], 0, 1, 1)
	no(t, jobs[1].Write(rideOf(1)))
	if _, err := jobs[1].End(t.Context()); err == nil || !strings.Contains(err.Error(), "two copies") {
		t.Errorf("the second one: %v", err)
	}
}

// TestUnconditional writes to a bucket whose server ignores the condition by which writers see each other.
func TestUnconditional(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "key")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	s := storetest.NewS3()
	defer s.Close()
	s.Blind()
	j := &sinktest.Job[ride]{Name: "job"}
	defer j.Stop()
	if err := j.Start(t.Context(), Sink[ride](s.Location("lake/table"))); !errors.Is(err, store.ErrUnconditional) || flow.FailureOf(err).Retryable {
		t.Errorf("it is taken: %v", err)
	}
}

// TestBackup goes back to an older state of the job.
func TestBackup(t *testing.T) {
	location := t.TempDir()
	err := sinktest.Backup(t, Sink[ride](location), rideOf, func(r ride) bool {
		got, err := read(t, Source[ride](location))
		no(t, err)
		return slices.Contains(numbers(got), r.N)
	})
	if err == nil || !strings.Contains(err.Error(), "it would write the same rows again") {
		t.Errorf("going back: %v", err)
	}
}

// TestAnew tells people that a job which begins anew finds its own rows.
func TestAnew(t *testing.T) {
	location := t.TempDir()
	old, fresh := &sinktest.Job[ride]{Name: "job"}, &sinktest.Job[ride]{Name: "job"}
	no(t, old.Start(t.Context(), Sink[ride](location)))
	write(t, old, 0, 1, 1)
	old.Stop()
	no(t, fresh.Start(t.Context(), Sink[ride](location)))
	fresh.Stop()
	if len(old.Said) > 0 || len(fresh.Said) != 1 || !strings.Contains(fresh.Said[0], "restarted from scratch") {
		t.Errorf("the first run is told %q, the second %q", old.Said, fresh.Said)
	}
}

// rename gives a column another name, as ALTER TABLE does it.
func rename(t *testing.T, location string, column int, name string) {
	t.Helper()
	c, err := named(location, nil)
	no(t, err)
	defer c.Close()
	lt, err := c.load(t.Context())
	no(t, err)
	s := *lt.schema()
	s.Fields = slices.Clone(s.Fields)
	s.ID++
	s.Fields[column].Name = name
	_, err = c.commit(t.Context(), lt, &change{schema: &s})
	no(t, err)
}

// TestColumns adds columns, and renames one.
func TestColumns(t *testing.T) {
	type short struct {
		N int64 `parquet:"n"`
	}
	location := t.TempDir()
	a := &sinktest.Job[short]{Name: "job"}
	no(t, a.Start(t.Context(), Sink[short](location)))
	no(t, a.Write(short{0}))
	_, err := a.End(t.Context())
	no(t, err)
	a.Stop()
	j := &sinktest.Job[ride]{Name: "job", Attempt: a.Attempt, Epoch: a.Epoch, Prepared: a.Prepared}
	wantStop(t, j.Start(t.Context(), Sink[ride](location)), `no column "city"`, "iceberg.AddColumns()")
	no(t, j.Start(t.Context(), Sink[ride](location, AddColumns())))
	write(t, j, 1, 3, 1)
	j.Stop()
	type optional struct {
		N    int64   `parquet:"n"`
		City *string `parquet:"town"`
		None *string `parquet:"none"`
	}
	rename(t, location, 1, "town")
	got, err := readAll(t, Source[optional](location))
	no(t, err)
	for _, r := range got {
		if (r.City == nil) != (r.N == 0) || r.City != nil && *r.City != rideOf(int(r.N)).City || r.None != nil {
			t.Errorf("%+v", r)
		}
	}
	if _, err := read(t, Source[ride](location)); err == nil || !strings.Contains(err.Error(), `no column "city"`) {
		t.Errorf("a column that was renamed: %v", err)
	}
}

// TestMoved reads a table that was copied elsewhere, and does not write to the copy.
func TestMoved(t *testing.T) {
	location := t.TempDir()
	j := &sinktest.Job[ride]{Name: "job"}
	no(t, j.Start(t.Context(), Sink[ride](location)))
	write(t, j, 0, 3, 1)
	j.Stop()
	moved := filepath.Join(t.TempDir(), "moved")
	no(t, os.Rename(location, moved))
	if got, err := read(t, Source[ride](moved)); err != nil || !slices.Equal(numbers(got), upTo(3)) {
		t.Errorf("%v: %v", numbers(got), err)
	}
	if got, err := read(t, Source[ride](filepath.Join(moved, "metadata", numbered(3)))); err != nil || !slices.Equal(numbers(got), upTo(2)) {
		t.Errorf("by its metadata: %v: %v", numbers(got), err)
	}
	if err := j.Start(t.Context(), Sink[ride](moved)); err != nil {
		t.Fatal(err)
	}
	defer j.Stop()
	no(t, j.Write(rideOf(3)))
	if _, err := j.End(t.Context()); err == nil || !strings.Contains(err.Error(), "was moved or copied") {
		t.Errorf("writing to it: %v", err)
	}
}

// TestOptions are those that are refused before a job runs.
func TestOptions(t *testing.T) {
	location := t.TempDir()
	for i, v := range []any{
		Source[ride](location, Snapshot(1), At(day)), Source[ride](location, Follow(0)), Source[ride](""), Source[int](location), Source[ride](location, Where(table.Equal("n", "text"))),
		Source[ride]("orders", REST("http://localhost")), Source[ride]("sales.orders", REST("localhost:80")),
		Source[ride]("sales.orders", SQL(Database{Driver: "none", Name: "lake"})), Sink[ride]("sales.orders", SQL(Database{})),
		Sink[ride](location, PartitionBy(Identity("none"))), Sink[ride](location, PartitionBy(Day("city"))), Sink[ride](location, PartitionBy(Bucket("n", 0))),
		Sink[ride](location, PartitionBy(Day("at"), Day("at"))), Sink[ride](location, PartitionBy(Identity("tip"))), Sink[struct{ N uint32 }](location), Sink[ride](location, ExpireAfter(0)), Sink[ride](location, MergeFiles(1)),
		Sink[struct {
			At  time.Time `parquet:"at"`
			Day int32     `parquet:"at_day"`
		}](location, PartitionBy(Day("at"))),
		ChangeSink[ride](location), ChangeSink[ride](location, Key("tip")), ChangeSink[ride](location, Key("n"), PartitionBy(Identity("city"))),
	} {
		err := v.(interface{ Validate() error }).Validate()
		if err == nil {
			t.Errorf("%d is taken", i)
		}
	}
	if _, err := read(t, Source[ride](location)); !errors.Is(err, ErrNoTable) {
		t.Errorf("an empty folder: %v", err)
	}
	if _, err := os.Stat(filepath.Join(location, "metadata")); err == nil {
		t.Error("reading has made a table")
	}
}

var quiet = slog.New(slog.DiscardHandler)

// TestGolden reads a table that pyiceberg has written ("tables.py golden"), and that lies elsewhere by now.
func TestGolden(t *testing.T) {
	got, err := read(t, Source[ride]("testdata/golden"))
	if err != nil || !slices.EqualFunc(got, rides(6), same) {
		t.Errorf("%+v: %v", got, err)
	}
}

func rides(n int) (all []ride) {
	for i := range n {
		all = append(all, rideOf(i))
	}
	return all
}
