package file

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/avro"
	"github.com/twmb/avro/ocf"

	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/operator"
)

// TestWantedFields: a field of the struct that no record of a file has is told, once for each field, and not just
// left empty. Those that may be missing are told if no file has them.
func TestWantedFields(t *testing.T) {
	type ride struct {
		User    string  `json:"user" csv:"user" avro:"user"`
		Seconds int     `json:"duraton" csv:"duration" avro:"duraton"`
		Note    *string `json:"note" csv:"note" avro:"note"`
		City    *string `json:"city" csv:"city" avro:"city"`
	}
	dir := t.TempDir()
	write := func(name, data string) string {
		t.Helper()
		if err := os.WriteFile(filepath.Join(dir, name), []byte(data), 0o666); err != nil {
			t.Fatal(err)
		}
		return filepath.Join(dir, name)
	}
	var container bytes.Buffer
	schema, err := avro.Parse(`{"type":"record","name":"r","fields":[{"name":"user","type":"string"},{"name":"city","type":"string"}]}`)
	if err != nil {
		t.Fatal(err)
	}
	w, err := ocf.NewWriter(&container, schema)
	if err != nil {
		t.Fatal(err)
	}
	if err := w.Encode(map[string]any{"user": "a", "city": "x"}); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	one, two := write("1.json", `{"user":"a","duration":5}`+"\n"+`{"user":"b","duration":5}`), write("2.json", `{"user":"b","duration":7,"city":"x"}`)
	many := write("many.json", strings.Repeat(`{"user":"a","city":"x","note":""}`+"\n", 2*sampled))
	header := write("1.csv", "user,duration,city\na,5,x\n")
	other := write("other.csv", "user,duration,city,nte,\na,5,x,,\n")
	packed := write("1.avro", container.String())
	for _, c := range []struct {
		of      operator.Source[ride]
		remarks []obs.Remark
		logged  int
	}{
		{JSONLines[ride](filepath.Join(dir, "[12].json")), []obs.Remark{
			{Kind: "field duraton", Text: `the field "duraton" occurs in no record of ` + one + `, and is left empty`, More: 1},
			{Kind: "field note", Text: `the field "note" occurs in no record of ` + one + `, and is left empty`, More: 1},
		}, 1},
		{JSONLines[ride](two, KnownFieldsOnly()), nil, 0},
		{JSONLines[ride](many), []obs.Remark{{Kind: "field duraton", Text: `the field "duraton" occurs in none of 10000 records of ` + many + `, and is left empty`}}, 1},
		{CSV[ride](header), []obs.Remark{{Kind: "field note", Text: `the field "note" occurs in no record of ` + header + `, and is left empty`}}, 0},
		{CSV[ride](other), []obs.Remark{{Kind: "field note", Text: `the field "note" occurs in no record of ` + other + `, and is left empty; no field matches the columns ["nte"]`}}, 0},
		{Avro[ride](packed), []obs.Remark{
			{Kind: "field duraton", Text: `the field "duraton" occurs in no record of ` + packed + `, and is left empty`},
			{Kind: "field note", Text: `the field "note" occurs in no record of ` + packed + `, and is left empty`},
		}, 1},
	} {
		var log bytes.Buffer
		metrics := new(obs.Registry).Operator(&obs.Task{}, "in", "in", "source", 0)
		r := run[ride]{t: t, src: c.of, max: 1000, metrics: metrics, log: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))}
		if err := r.all(); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(c.remarks, metrics.Remarks.All()); diff != "" {
			t.Error(diff)
		}
		if n := strings.Count(log.String(), "is its name correct?"); n != c.logged {
			t.Errorf("%d fields were logged, want %d:\n%s", n, c.logged, log.String())
		}
	}
}
