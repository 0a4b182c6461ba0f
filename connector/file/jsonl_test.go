package file

import (
	"bytes"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/operator"
)

// TestJSONTimes: times may be spelled as programs and databases spell them, also where unknown fields are refused.
func TestJSONTimes(t *testing.T) {
	type event struct {
		At time.Time `json:"at"`
		N  int       `json:"straße"`
	}
	text := `{"at":"2026-05-06T07:08:09Z"}
{"at":"2026-05-06 07:08:09"}
{"at":"2026-05-06T07:08:09"}
{"at":"2026-05-06 07:08:09+00:00","stra\u00dfe":1}
{"at":"2026-05-06 09:08:09+02"}
{"at":"yesterday"}
`
	path := write(t, "in", []byte(text))
	for _, opts := range [][]JSONOption{nil, {KnownFieldsOnly()}} {
		r := run[event]{t: t, src: JSONLines[event](path, opts...)}
		ok(t, r.all())
		for _, e := range r.values {
			if !e.At.Equal(time.Date(2026, 5, 6, 7, 8, 9, 0, time.UTC)) {
				t.Errorf("got %v", e.At)
			}
		}
		if len(r.values) != 5 || len(r.bad) != 1 || !strings.Contains(r.bad[0].Reason, "yesterday is not a time such as 2006-01-02T15:04:05Z or 2006-01-02 15:04:05") {
			t.Errorf("%d events, bad %v", len(r.values), r.bad)
		}
	}
}

// TestJSONNotLines: a file that is one array, or written for people, is refused as a whole, whatever the policy.
func TestJSONNotLines(t *testing.T) {
	for text, want := range map[string]string{
		`[{"user":"a","n":1},{"user":"b","n":2}]`:            "is a single JSON array",
		"\xef\xbb\xbf [\n {\"user\":\"a\",\"n\":1},\n {}\n]": "is a single JSON array",
		"[]\n": "is a single JSON array",
		"\n{\n  \"user\": \"a\",\n  \"n\": 1\n}\n":                  "spans several lines",
		"{\"user\": \"a\",\r\n  \"n\": 1}\r\n{\"user\":\r\n \"b\"}": "spans several lines",
		"{\n\"user\": \"" + strings.Repeat("x", 100_000) + "\"\n}":  "spans several lines",
	} {
		r := run[click]{t: t, src: JSONLines[click](write(t, "in", []byte(text)))}
		if err := r.all(); err == nil || !strings.Contains(err.Error(), want) || len(r.bad) > 0 {
			t.Errorf("%.40q: %v, bad %v", text, err, r.bad)
		}
	}
	// No part of such a file is read, whichever comes first.
	for text, want := range map[string]string{
		"[\n" + strings.Repeat("{\"user\":\"a\",\n\"n\":1},\n", 500) + "{}]": "is a single JSON array",
		strings.Repeat("{\n\"user\":\"a\",\n\"n\":1\n}\n", 500):              "spans several lines",
	} {
		r := run[click]{t: t, src: JSONLines[click](write(t, "in", []byte(text)), SplitSize(3000))}
		splits := must[[]operator.Split](t)(r.discover())
		for _, s := range splits {
			if err := r.read([]operator.Split{s}); err == nil || !strings.Contains(err.Error(), want) || len(r.bad) > 0 {
				t.Errorf("%s: %v, bad %v", s.ID, err, r.bad)
			}
		}
		if len(splits) < 3 {
			t.Errorf("%d parts", len(splits))
		}
	}
	// Arrays may be what the lines hold, and a first line may be broken.
	pairs := run[[]int]{t: t, src: JSONLines[[]int](write(t, "in", []byte("[1,2]\n[3]\n")))}
	ok(t, pairs.all())
	if len(pairs.values) != 2 {
		t.Errorf("got %v", pairs.values)
	}
	for _, first := range []string{`{"user":"a","n":`, `{`, `[INFO] begin`, `{"user":"a","n":"x"}`, `{"user":"a",`} {
		r := run[click]{t: t, src: JSONLines[click](write(t, "in", []byte(first+"\n"+`{"user":"b","n":2}`+"\n")))}
		ok(t, r.all())
		if !slices.Equal(r.values, []click{{"b", 2}}) || len(r.bad) != 1 {
			t.Errorf("%s: got %v, bad %v", first, r.values, r.bad)
		}
	}
}

// TestJSONOfPython: what Python writes for numbers that are none is named.
func TestJSONOfPython(t *testing.T) {
	r := run[click]{t: t, src: JSONLines[click](write(t, "in", []byte(`{"user":"a","n":NaN}`+"\n"+`{"n":-Infinity}`+"\n")))}
	ok(t, r.all())
	for _, b := range r.bad {
		if !strings.Contains(b.Reason, "JSON does not allow NaN or Infinity, although Python writes them; write null") {
			t.Error(b.Reason)
		}
	}
	if len(r.bad) != 2 {
		t.Errorf("got %v, bad %v", r.values, r.bad)
	}
}

// TestNoFieldMatches: records that have none of the type's fields are told, also if all of these may be missing.
func TestNoFieldMatches(t *testing.T) {
	type ride struct {
		User *string `json:"user"`
		Note *string `json:"note"`
	}
	path := write(t, "in", []byte(`{"Benutzer":"a","Notiz":"x"}`+"\n"))
	var log bytes.Buffer
	metrics := new(obs.Registry).Operator(&obs.Task{}, "in", "in", "source", 0)
	r := run[ride]{t: t, src: JSONLines[ride](path), metrics: metrics, log: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))}
	ok(t, r.all())
	want := `1 records of ` + path + ` have none of the fields ["user" "note"], and are left empty; they have ["Benutzer" "Notiz"]`
	if all := metrics.Remarks.All(); len(all) != 1 || all[0].Text != want {
		t.Errorf("remarks: %+v, want %s", all, want)
	}
	if !strings.Contains(log.String(), "are the field names correct?") {
		t.Errorf("log: %s", log.String())
	}
}
