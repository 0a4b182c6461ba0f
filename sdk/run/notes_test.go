package run

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/connector/blackhole"
	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/connector/hybrid"
	"github.com/weirflow/weir/connector/slice"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sdk"
)

// TestOddDataIsTold: misspelt fields, times that were never set and records that are late for the most part are no
// failure, and are told in the log and behind the summary.
func TestOddDataIsTold(t *testing.T) {
	type ride struct {
		User string    `json:"user"`
		At   time.Time `json:"startd"`
	}
	input := filepath.Join(t.TempDir(), "rides.json")
	if err := os.WriteFile(input, []byte(`{"user":"a","started":"2026-01-02T03:04:05Z"}`), 0o666); err != nil {
		t.Fatal(err)
	}
	misspelt := func(p *sdk.Pipeline) error {
		rides := sdk.ReadTimed(p, file.JSONLines[ride](input), sdk.OutOfOrder(0, func(r ride) sdk.Time { return sdk.TimeOf(r.At) }), sdk.Name("rides"))
		sdk.Write(rides, blackhole.New[ride]())
		return nil
	}
	late := func(p *sdk.Pipeline) error {
		seconds := make([]int, 39)
		rest := func(context.Context) (operator.Source[int], error) { return slice.Of(seconds...), nil }
		in := sdk.ReadTimed(p, hybrid.New(slice.Of(1_000_000), rest),
			sdk.Ascending(func(s int) sdk.Time { return sdk.TimeOf(time.Unix(int64(s), 0)) }), sdk.Name("seconds"))
		n, _ := sdk.AggregateWindow(sdk.Window(sdk.KeyBy(in, func(int) int { return 0 }), sdk.Tumbling(time.Second)), sdk.Count[int](), sdk.Name("counts"))
		sdk.Write(n, blackhole.New[sdk.WindowResult[int, int64]]())
		return nil
	}
	for _, c := range []struct {
		build func(*sdk.Pipeline) error
		want  []string
	}{
		{misspelt, []string{`in rides: the field "startd" occurs in no record of ` + input, `in rides: records have the time 0001-01-01T00:00:00Z`}},
		{late, []string{`"counts": more than a tenth of the records are late`}},
	} {
		fs := flag.NewFlagSet("p", flag.ContinueOnError)
		m := &program{job: "p", fs: fs, args: []string{"--batch-size", "1", "--parallelism", "1"}, lookup: func(string) (string, bool) { return "", false }, restore: func() {}, build: c.build}
		var said bytes.Buffer
		m.screen = newScreen(&said)
		if err := m.read(); err != nil {
			t.Fatal(err)
		}
		p, err := m.pipeline()
		if err != nil {
			t.Fatal(err)
		}
		plan, err := Plan(p, m.flags.Options)
		if err != nil {
			t.Fatal(err)
		}
		if code := m.execute(p, plan); code != ExitFinished {
			t.Fatalf("exit code %d:\n%s", code, said.String())
		}
		log, summary, _ := strings.Cut(said.String(), `weir: job "p" finished`)
		for _, w := range c.want {
			_, text, _ := strings.Cut(w, ": ")
			if !strings.Contains(summary, "\nweir: "+w) || !strings.Contains(strings.ReplaceAll(log, `\"`, `"`), text) {
				t.Errorf("%s\nis not both in the log and behind the summary:\n%s", w, said.String())
			}
		}
	}
}

func TestReportHasNotes(t *testing.T) {
	v := exampleView()
	source := &obs.Operator{ID: string(v.Ports[0].Operator), Name: v.Ports[0].Name, Kind: "source"}
	v.Notes = []note{noteOf(source, obs.Remark{Text: "odd"}), noteOf(&obs.Operator{ID: "w-1", Name: "counts", Kind: "window"}, obs.Remark{Text: "late", More: 2})}
	var b bytes.Buffer
	if err := writeReport(&b, v, nil); err != nil {
		t.Fatal(err)
	}
	var r report
	if err := json.Unmarshal(b.Bytes(), &r); err != nil || len(r.Notes) != 1 || r.Notes[0] != (noteReport{"w-1", "counts", "late (and 2 more like this)"}) ||
		len(r.Sources[0].Notes) != 1 || r.Sources[0].Notes[0] != "odd" {
		t.Errorf("%v: %s", err, b.String())
	}
}
