package nexmark_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/weirflow/weir/bench/nexmark"
	"github.com/weirflow/weir/connector/collect"
	"github.com/weirflow/weir/connector/datagen"
	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/connector/kafka"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
)

// store writes the first n events and returns the folder.
func store(t testing.TB, f nexmark.Format, n int64) string {
	t.Helper()
	dir := t.TempDir()
	p := sdk.New("write")
	if err := nexmark.Write(nexmark.Source(p, config, datagen.Count(n), datagen.Splits(1)), dir, f); err != nil {
		t.Fatal(err)
	}
	if err := run.Run(t.Context(), p, run.Options{Parallelism: 1, Epoch: time.Hour}); err != nil { // A checkpoint would start a new file.
		t.Fatal(err)
	}
	return dir
}

const stored = 5000

// wantStored compares the events that add reads with those that were written.
func wantStored(t *testing.T, add func(*sdk.Pipeline) *sdk.Stream[nexmark.Event]) {
	t.Helper()
	out := collect.New[nexmark.Event]()
	p := sdk.New("read")
	sdk.Write(add(p), out)
	if err := run.Run(t.Context(), p, run.Options{Parallelism: 1}); err != nil {
		t.Fatal(err)
	}
	var got strings.Builder
	for _, e := range out.Records() {
		if e.Time != e.Value.Time() {
			t.Fatalf("an event of %v has the time %v", e.Value.Time(), e.Time)
		}
		got.Write(e.Value.AppendJSON(nil))
	}
	if got.String() != firstLines() {
		t.Errorf("%d events were read, and they are not the %d that were written", len(out.Records()), stored)
	}
}

// firstLines are the first events as JSON.
func firstLines() string {
	var b []byte
	for _, e := range events(config, stored) {
		b = append(b, e.AppendJSON(nil)...)
	}
	return string(b)
}

func TestWriteAndRead(t *testing.T) {
	for _, f := range nexmark.Formats() {
		t.Run(string(f), func(t *testing.T) {
			dir := store(t, f, stored)
			files, err := filepath.Glob(dir + "/*." + string(f))
			if err != nil || len(files) != 1 {
				t.Fatalf("%v, %v: want one file", files, err)
			}
			if f == nexmark.JSONLines {
				if got, err := os.ReadFile(files[0]); err != nil || string(got) != firstLines() {
					t.Errorf("%d bytes were written, want %d, error %v", len(got), len(firstLines()), err)
				}
			}
			for _, path := range []string{dir, files[0]} {
				var count func() int64
				wantStored(t, func(p *sdk.Pipeline) *sdk.Stream[nexmark.Event] {
					count = nexmark.Count(p, path)
					return nexmark.Read(p, path)
				})
				if count() != stored {
					t.Errorf("%d events are counted, want %d", count(), stored)
				}
			}
		})
	}
	if err := nexmark.Write(nexmark.Source(sdk.New("write"), config), t.TempDir(), "xml"); err == nil || !strings.Contains(err.Error(), "parquet") {
		t.Errorf("events are written as xml with error %v, want one that names the formats", err)
	}
}

func TestThroughKafka(t *testing.T) {
	c, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "events"))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	p := sdk.New("write")
	sink := kafka.Sink(c.ListenAddrs(), "events", kafka.ToJSON[nexmark.Event](nil), kafka.AtLeastOnce())
	sdk.Write(nexmark.Source(p, config, datagen.Count(stored), datagen.Splits(1)), sink)
	if err := run.Run(t.Context(), p, run.Options{Parallelism: 1}); err != nil {
		t.Fatal(err)
	}
	wantStored(t, func(p *sdk.Pipeline) *sdk.Stream[nexmark.Event] {
		src := kafka.Source(c.ListenAddrs(), []string{"events"}, kafka.JSON[nexmark.Event](), kafka.EndLatest())
		return sdk.ReadTimed(p, src, sdk.Ascending[nexmark.Event](nil))
	})
}

// refuses expects an error that says want when the files at path are read.
func refuses(t *testing.T, path, want string) {
	t.Helper()
	p := sdk.New("read")
	sdk.Write(nexmark.Read(p, path), collect.New[nexmark.Event]())
	if err := run.Run(t.Context(), p, run.Options{}); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("%s is read with error %v, want one that says %q", path, err, want)
	}
}

func TestReadRefuses(t *testing.T) {
	for line, want := range map[string]string{
		`{"event_type":2,"person":null,"auction":null,"bid":null}`: "an event of type 2",
		`{"event_type":2,"bid":{"dateTime":"yesterday"}}`:          "yesterday",
	} {
		path := filepath.Join(t.TempDir(), "events.jsonl")
		if err := os.WriteFile(path, []byte(line), 0o666); err != nil {
			t.Fatal(err)
		}
		refuses(t, path, want)
	}
	type other struct {
		Kind int32 `avro:"event_type"`
	}
	dir := t.TempDir()
	p := sdk.New("write")
	sdk.Write(sdk.Map(nexmark.Source(p, config, datagen.Count(1)), func(nexmark.Event) other { return other{3} }), file.AvroSink[other](dir))
	if err := run.Run(t.Context(), p, run.Options{}); err != nil {
		t.Fatal(err)
	}
	refuses(t, dir, "an event of type 3")
}

// TestColumns compares the queries that read columns with those over events.
func TestColumns(t *testing.T) {
	dir := store(t, nexmark.Parquet, 60_000)
	columnsGive(t, dir, nexmark.Q3, nexmark.StoredQ3)
	columnsGive(t, dir, nexmark.Q8, nexmark.StoredQ8)
	columnsGive(t, dir, nexmark.Q20, nexmark.StoredQ20)
}

func columnsGive[Out any](t *testing.T, dir string, events func(*sdk.Stream[nexmark.Event]) *sdk.Stream[Out], columns func(*sdk.Pipeline, string) *sdk.Stream[Out]) {
	t.Helper()
	want, got := collect.New[Out](), collect.New[Out]()
	p := sdk.New("both")
	sdk.Write(events(nexmark.Read(p, dir)), want)
	sdk.Write(columns(p, dir), got)
	if err := run.Run(t.Context(), p, run.Options{Parallelism: 2}); err != nil {
		t.Fatal(err)
	}
	sorted := func(c *collect.Sink[Out]) []string {
		var all []string
		for _, r := range c.Records() {
			all = append(all, fmt.Sprintf("%+v", r.Value))
		}
		slices.Sort(all)
		return all
	}
	if w, g := sorted(want), sorted(got); len(w) == 0 || !slices.Equal(w, g) {
		t.Errorf("%T: %d results of columns are not the %d of events", *new(Out), len(g), len(w))
	}
}
