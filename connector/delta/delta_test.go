package delta

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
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
	var failed error
	j, err := readAll(t, src)
	if err != nil {
		failed = err
	}
	slices.SortFunc(j, func(a, b ride) int { return int(a.N - b.N) })
	return j, failed
}

func readAll[T any](t testing.TB, src operator.Source[T]) (all []T, err error) {
	e, err := src.Enumerator()
	no(t, err)
	defer e.Close()
	r, err := src.Reader(&operator.ReaderContext{Context: t.Context(), Name: "in", Parallelism: 1, Wake: func() {}, Now: func() flow.Time { return 0 },
		Log: quiet, Bad: func(b operator.BadRecord) error { return errors.New(b.Reason) }})
	no(t, err)
	defer r.Close()
	for {
		d, err := e.Discover(t.Context())
		if err != nil {
			return all, err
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

func TestTable(t *testing.T) {
	for name, at := range places(t) {
		t.Run(name, func(t *testing.T) {
			plain, parted := at(), at()
			for _, location := range []string{plain, parted} {
				var opts []SinkOption
				if location == parted {
					opts = append(opts, PartitionBy("city"))
				}
				j := &sinktest.Job[ride]{Name: "job", Subtasks: 2}
				no(t, j.Start(t.Context(), Sink[ride](location, opts...)))
				write(t, j, 0, 120, 5)
				no(t, j.Start(t.Context(), Sink[ride](location, opts...)))
				write(t, j, 120, 125, 5)
				j.Stop()
				got, err := read(t, Source[ride](location))
				no(t, err)
				if !slices.Equal(numbers(got), upTo(125)) {
					t.Fatalf("rows %v", numbers(got))
				}
				for i, r := range got {
					if want := rideOf(i); r.City != want.City || !r.At.Equal(want.At) || (r.Tip == nil) != (want.Tip == nil) || r.Tip != nil && *r.Tip != *want.Tip {
						t.Errorf("row %d is %+v", i, r)
					}
				}
				for v, rows := range map[int64]int{0: 5, 9: 50, 10: 55, 13: 70, 24: 125} {
					if got, err := read(t, Source[ride](location, Version(v))); err != nil || !slices.Equal(numbers(got), upTo(rows)) {
						t.Errorf("version %d has %v: %v", v, numbers(got), err)
					}
				}
				for _, c := range []table.Condition{table.Equal("city", "Oslo"), table.Between("n", 10, 20), table.Less("at", day.Add(10*time.Hour)), table.NotEqual("city", "a/b:c%41 d"), table.Null("tip")} {
					got, err := read(t, Source[ride](location, Where(c)))
					no(t, err)
					var want []int64
					for i := range 125 {
						r := rideOf(i)
						switch c.Column {
						case "city":
							if (r.City == c.Values[0]) == (c.Relation == table.IsEqual) {
								want = append(want, r.N)
							}
						case "n":
							if 10 <= i && i <= 20 {
								want = append(want, r.N)
							}
						case "at":
							if i < 10 {
								want = append(want, r.N)
							}
						default:
							if r.Tip == nil {
								want = append(want, r.N)
							}
						}
					}
					if !slices.Equal(numbers(got), want) {
						t.Errorf("where %s: %v, and not %v", c, numbers(got), want)
					}
				}
			}
			f := newFinder(&reading{location: plain, version: newest, where: []table.Condition{table.Between("n", 10, 14)}})
			finds, err := f.Find(t.Context())
			no(t, err)
			no(t, f.Close())
			if len(finds.Files) != 1 {
				t.Errorf("%d files are read for one of 25 epochs", len(finds.Files))
			}
			type some struct {
				N    int64  `parquet:"n"`
				City string `parquet:"city"`
			}
			sourcetest.Survive(t, Source[some](parted), 4, sourcetest.Options{})
		})
	}
}

// TestKills ends a job anywhere, and wants each row once.
func TestKills(t *testing.T) {
	for name, at := range places(t) {
		for seed := range uint64(4) {
			r := rand.New(rand.NewPCG(20, seed))
			location := at()
			j := &sinktest.Job[ride]{Name: "job", Subtasks: 2}
			done := 0
			for done < 40 {
				ctx, cancel := context.WithCancel(t.Context())
				no(t, j.Start(ctx, Sink[ride](location)))
				for range r.IntN(4) {
					for i := range 4 {
						no(t, j.Write(rideOf(done+i)))
					}
					if r.IntN(3) == 0 {
						cancel()
					}
					in, err := j.End(ctx)
					if in {
						done += 4
					}
					if err != nil {
						break
					}
				}
				cancel()
			}
			no(t, j.Start(t.Context(), Sink[ride](location)))
			j.Stop()
			got, err := read(t, Source[ride](location))
			if err != nil || !slices.Equal(numbers(got), upTo(done)) {
				t.Errorf("%s, seed %d: %v: %v", name, seed, numbers(got), err)
			}
		}
	}
}

// TestSurvive ends jobs within the steps of a commit, and restores older states of them.
func TestSurvive(t *testing.T) {
	for name, at := range places(t) {
		t.Run(name, func(t *testing.T) {
			location, there, newest := at(), map[int64]int{}, int64(-1)
			sinktest.Survive(t, Sink[ride](location, PartitionBy("city")), 1, rideOf, func(r ride) int {
				if r.N > newest { // of a job that has ended since the table was read
					all, err := read(t, Source[ride](location, Where(table.Greater("n", newest))))
					if err != nil && !errors.Is(err, ErrNoTable) {
						t.Fatal(err)
					}
					for _, r := range all {
						there[r.N]++
						newest = max(newest, r.N)
					}
				}
				return there[r.N]
			})
		})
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
		write(t, j, 0, 3, 1)
		j.Stop()
		end := requests.Load()
		if got, err := read(t, Source[ride](location)); err != nil || !slices.Equal(numbers(got), upTo(3)) {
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
		for i := range 30 {
			write(t, jobs[i%2], i, i+1, 1)
		}
		for _, j := range jobs {
			j.Stop()
		}
		if got, err := read(t, Source[ride](location)); err != nil || !slices.Equal(numbers(got), upTo(30)) {
			t.Errorf("%s: %v: %v", name, numbers(got), err)
		}
	}
}

// TestCopies runs two copies of one job, which have the same mark: what one can't write is told.
func TestCopies(t *testing.T) {
	location := t.TempDir()
	jobs := []*sinktest.Job[ride]{{Name: "job"}, {Name: "job"}}
	for _, j := range jobs {
		no(t, j.Start(t.Context(), Sink[ride](location, PartitionBy("city"))))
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
	no(t, j.Start(t.Context(), Sink[ride](s.Location("lake/table"))))
	no(t, j.Write(rideOf(1)))
	if _, err := j.End(t.Context()); !errors.Is(err, store.ErrUnconditional) || flow.FailureOf(err).Retryable {
		t.Errorf("it is taken: %v", err)
	}
}

// TestPartitionNames has names and values that a folder can't have as they are.
func TestPartitionNames(t *testing.T) {
	type dated struct {
		Day string `parquet:"_day"`
	}
	location, want := t.TempDir(), "1/2=3%41"
	j := &sinktest.Job[dated]{Name: "job"}
	no(t, j.Start(t.Context(), Sink[dated](location, PartitionBy("_day"))))
	no(t, j.Write(dated{want}))
	_, err := j.End(t.Context())
	no(t, err)
	j.Stop()
	l, err := open(t.Context(), location)
	no(t, err)
	s, err := l.load(t.Context(), newest, time.Time{})
	no(t, err)
	for _, f := range s.files {
		if v := f.PartitionValues["_day"]; v == nil || *v != want {
			t.Errorf("%s has the values %v", f.Path, f.PartitionValues)
		}
	}
}

func TestFollow(t *testing.T) {
	location := t.TempDir()
	j := &sinktest.Job[ride]{Name: "job"}
	no(t, j.Start(t.Context(), Sink[ride](location)))
	write(t, j, 0, 3, 1)
	f := newFinder(&reading{location: location, version: newest, follow: time.Second})
	files := func(want int) {
		t.Helper()
		finds, err := f.Find(t.Context())
		if err != nil || len(finds.Files) != want || finds.After != time.Second {
			t.Errorf("%+v: %v", finds, err)
		}
	}
	files(3)
	files(0)
	write(t, j, 3, 5, 1)
	j.Stop()
	saved, err := f.Snapshot()
	no(t, err)
	no(t, f.Close())
	f = newFinder(f.r)
	no(t, f.Restore(saved))
	files(2)
	line := `{"remove":{"path":"x","dataChange":%v}}`
	no(t, os.WriteFile(filepath.Join(location, logFolder, commitName(5)), fmt.Appendf(nil, line, false), 0o666))
	files(0)
	no(t, os.WriteFile(filepath.Join(location, logFolder, commitName(6)), fmt.Appendf(nil, line, true), 0o666))
	if _, err := f.Find(t.Context()); !errors.Is(err, ErrConflict) {
		t.Errorf("rows were removed: %v", err)
	}
	no(t, f.Close())
}

// TestRefused are tables that ask for more than is known here, and those that don't fit.
func TestRefused(t *testing.T) {
	location := t.TempDir()
	if _, err := read(t, Source[ride](location)); !errors.Is(err, ErrNoTable) {
		t.Errorf("an empty folder: %v", err)
	}
	schema := `{"type":"struct","fields":[{"name":"n","type":"long","nullable":true,"metadata":{}},{"name":"city","type":"string","nullable":true,"metadata":{}},` +
		`{"name":"at","type":"timestamp","nullable":true,"metadata":{}},{"name":"tip","type":"double","nullable":true,"metadata":{}}]}`
	const writer6 = `{"minReaderVersion":2,"minWriterVersion":6}`
	annotate := func(key string) string { return strings.Replace(schema, `{}`, `{"`+key+`":"1"}`, 1) }
	extend := func(field string) string {
		return strings.TrimSuffix(schema, "]}") + `,{"name":"x","type":` + field + `}]}`
	}
	for _, c := range []struct{ protocol, schema, partitions, read, write string }{
		{`{"minReaderVersion":1,"minWriterVersion":2}`, schema, `[]`, "", ""},
		{`{"minReaderVersion":3,"minWriterVersion":7,"readerFeatures":["timestampNtz"],"writerFeatures":["timestampNtz","appendOnly"]}`, schema, `[]`, "", ""},
		{`{"minReaderVersion":3,"minWriterVersion":7,"readerFeatures":["deletionVectors"],"writerFeatures":["deletionVectors"]}`, schema, `[]`, "", ""},
		{`{"minReaderVersion":3,"minWriterVersion":7,"readerFeatures":["catalogManaged"]}`, schema, `[]`, "catalogManaged", "catalogManaged"},
		{`{"minReaderVersion":1,"minWriterVersion":7,"writerFeatures":["rowTracking"]}`, schema, `[]`, "", "rowTracking"},
		{`{"minReaderVersion":4,"minWriterVersion":8}`, schema, `[]`, "reader version 4", "reader version 4"},
		{`{"minReaderVersion":1,"minWriterVersion":8}`, schema, `[]`, "", "writer version 8"},
		{writer6, schema, `[]`, "", ""},
		{writer6, annotate("delta.invariants"), `[]`, "", `invariant on the column "n"`},
		{writer6, annotate("delta.generationExpression"), `[]`, "", `generated column "n"`},
		{writer6, annotate("delta.identity.start"), `[]`, "", `identity column "n"`},
		{writer6, annotate("CURRENT_DEFAULT"), `[]`, "", ""},
		{writer6, extend(`"string","nullable":true,"metadata":{"CURRENT_DEFAULT":"'a'"}`), `[]`, "", `default value for the column "x"`},
		{writer6, extend(`"string","nullable":false,"metadata":{}`), `[]`, "", `NOT NULL column "x"`},
		{writer6, extend(`{"type":"struct","fields":[{"metadata":{"delta.invariants" : "y"}}]},"nullable":true`), `[]`, "", `column "x"`},
		{`{"minReaderVersion":1,"minWriterVersion":2}`, strings.Replace(schema, `"long"`, `"integer"`, 1), `[]`, "", "of type"},
		{`{"minReaderVersion":1,"minWriterVersion":2}`, strings.Replace(schema, `"city"`, `"town"`, 1), `[]`, `no column "city"`, `no column "city"`},
		{`{"minReaderVersion":1,"minWriterVersion":2}`, schema, `["city"]`, "", "is partitioned by"},
	} {
		location := t.TempDir()
		no(t, os.Mkdir(filepath.Join(location, logFolder), 0o777))
		text, err := json.Marshal(c.schema)
		no(t, err)
		no(t, os.WriteFile(filepath.Join(location, logFolder, commitName(0)), fmt.Appendf(nil, `{"protocol":%s}
{"metaData":{"id":"x","format":{"provider":"parquet","options":{}},"schemaString":%s,"partitionColumns":%s,"configuration":{}}}
`, c.protocol, text, c.partitions), 0o666))
		says := func(what, want string, err error) {
			t.Helper()
			if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
				t.Errorf("%s %s: %v; it should say %q", what, c.protocol, err, want)
			}
		}
		_, err = read(t, Source[ride](location))
		says("reading", c.read, err)
		j := &sinktest.Job[ride]{Name: "job"}
		says("writing", c.write, j.Start(t.Context(), Sink[ride](location)))
		j.Stop()
	}
	for _, err := range []error{
		Source[ride](location, Version(1), At(day)).(interface{ Validate() error }).Validate(),
		Source[ride](location, Follow(0)).(interface{ Validate() error }).Validate(),
		Sink[ride](location, PartitionBy("none")).(interface{ Validate() error }).Validate(),
		Sink[struct{ N uint32 }](location).(interface{ Validate() error }).Validate(),
		Sink[ride]("hdfs://host/lake/table").(interface{ Validate() error }).Validate(),
	} {
		if err == nil {
			t.Error("it is taken")
		}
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

var quiet = slog.New(slog.DiscardHandler)
