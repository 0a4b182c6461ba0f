package session

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/slice"
	"github.com/weirflow/weir/operator"
)

// decodeBoth runs a query over the same lines as a file and as messages.
func decodeBoth(t *testing.T, columns, query string, lines []string) (files, stream []string, filesErr, streamErr error) {
	t.Helper()
	create := "CREATE TABLE e (" + columns + ") WITH ("
	o := Options{Parallelism: 1, Drivers: []connector.Driver{topicOf(lines)}}
	path := writeLines(t, "e.jsonl", lines)
	files, filesErr = ask(t, create+"connector = 'file', format = 'json', path = '"+path+"'); "+query, Session{Options: o})
	stream, streamErr = ask(t, create+"connector = 'topic'); "+query, Session{Options: o})
	return files, stream, filesErr, streamErr
}

func TestFilesAndStreamsDecodeJSON(t *testing.T) {
	for _, c := range []struct{ columns, lines, want string }{
		{"v timestamp", `{"v":"2026-01-01T01:00:00+01:00"}`, "2026-01-01 00:00:00"},
		{"v date", `{"v":"1969-12-31T23:00:00Z"}`, "1969-12-31"},
		{"userid text, v AS userid", `{"userId":"a"}`, "a"},
		{"v text", `{"v":"exact","V":"folded"}`, "exact"},
		{`v text, "V" text`, `{"V":"other"}`, "none"},
		{"k text, v text", `{"k":"a"}`, "none"},
		{"v text", "", ""},
		{"v int", "\n \n" + `{"v":1.0}` + "\r\n" + `{"v":"2"}` + "\n" + `{"v":-3e2}`, "1 2 -300"},
		{"v bigint", `{"v":9007199254740993.0}`, "9007199254740993"},
		{"v ARRAY<STRING>", `{"v":["x",null,"a b"]}`, `{x,NULL,"a b"}`},
		{"v jsonb", `{"v":"2026-01-01"}`, `"2026-01-01"`},
		{"v smallint", `{"v":40000}`, "error: out of range"},
		{"v int NOT NULL", `{"k":1}`, "error: declared NOT NULL"},
		{"v int", `[1]` + "\n" + `{"v":1}`, "error: JSON"},
	} {
		files, stream, filesErr, streamErr := decodeBoth(t, c.columns, "SELECT coalesce(v::text, 'none') FROM e", strings.Split(c.lines, "\n"))
		if want, ok := strings.CutPrefix(c.want, "error: "); ok {
			if !strings.Contains(fmt.Sprint(filesErr), want) || !strings.Contains(fmt.Sprint(streamErr), want) {
				t.Errorf("(%s) %s: the errors are %v and %v, want %s", c.columns, c.lines, filesErr, streamErr, want)
			}
		} else if filesErr != nil || streamErr != nil || strings.Join(files, " ") != c.want || !slices.Equal(files, stream) {
			t.Errorf("(%s) %s: the file gives %q, %v and the stream %q, %v; want %s", c.columns, c.lines, files, filesErr, stream, streamErr, c.want)
		}
	}
}

// TestFilesAndStreamsAgree declares random columns over random objects. Both readers return the same rows, or both
// fail.
func TestFilesAndStreamsAgree(t *testing.T) {
	numbers := []string{"0", "-1", "7", "2.5", "1e3", `"12"`, "-0.0", "32768"}
	times := []string{`"2026-01-01"`, `"2026-01-01T01:00:00+01:00"`, `"2026-03-01 07:08:09.1234567"`, `"1969-12-31 23:59:59Z"`}
	values := map[string][]string{"smallint": numbers, "int": numbers, "bigint": numbers, "real": numbers, "double precision": numbers,
		"numeric(8,2)": numbers, "boolean": {"true", "false", `"yes"`, "0"}, "date": times, "timestamp": times, "timestamptz": times,
		"time": {`"07:08:09"`}, "bytea": {`"\\x00ff"`, `"a"`}, "interval": {`"1 day"`}, "ARRAY<INT>": {"[]", "[1,null]", `"{2}"`},
		"text": {`""`, `"é\n"`, "5", `{"a": 1}`}, "jsonb": {`{"a":[1]}`, `"x"`, "1"}, "ROW<x int>": {`{"x":1}`, "{}"}}
	var types, anything []string
	for typ, of := range values {
		types, anything = append(types, typ), append(anything, of...)
	}
	slices.Sort(types)
	slices.Sort(anything)
	rows := 0
	rapid.Check(t, func(r *rapid.T) {
		declared := rapid.SliceOfN(rapid.SampledFrom(types), 1, 3).Draw(r, "types")
		var columns, lines []string
		for i, typ := range declared {
			columns = append(columns, fmt.Sprintf("c%d %s", i, typ))
		}
		for range rapid.IntRange(0, 4).Draw(r, "lines") {
			var members []string
			for i, typ := range declared {
				from := values[typ]
				switch rapid.IntRange(0, 15).Draw(r, "kind") {
				case 13:
					continue
				case 14:
					from = []string{"null"}
				case 15:
					from = anything
				}
				key := rapid.SampledFrom([]string{"c", "C"}).Draw(r, "key")
				members = append(members, fmt.Sprintf(`"%s%d":%s`, key, i, rapid.SampledFrom(from).Draw(r, "value")))
			}
			lines = append(lines, "{"+strings.Join(members, ",")+"}")
		}
		files, stream, filesErr, streamErr := decodeBoth(t, strings.Join(columns, ", "), "SELECT * FROM e", lines)
		if (filesErr == nil) != (streamErr == nil) || filesErr == nil && (!slices.Equal(files, stream) || len(files) != len(lines)) {
			r.Fatalf("(%s) %s: the file gives %q, %v and the stream %q, %v", columns, lines, files, filesErr, stream, streamErr)
		}
		if filesErr == nil {
			rows += len(files)
		}
	})
	if rows == 0 {
		t.Error("no rows were compared")
	}
}

func TestBadRecords(t *testing.T) {
	values := []string{`{"k":"a","v":1}`, `{"k":"bad","v":"n/a"}`, `{"k":`, "{\"k\":\"\xff\"}", "[]", "\ufeff" + `{"v":2}`}
	var notes []string
	query := func(options string, values ...string) ([]string, error) {
		notes = nil
		var messages []connector.Message
		for i, v := range values {
			messages = append(messages, connector.Message{Value: []byte(v), Topic: "t", Partition: 3, Offset: int64(40 + i)})
		}
		d := connector.Driver{Name: "topic", Read: func(*connector.Definition) (operator.Source[connector.Message], error) {
			return slice.Of(messages...), nil
		}}
		return ask(t, "CREATE TABLE e (k text, v int) WITH (connector = 'topic'"+options+"); SELECT coalesce(k, '-') || v FROM e",
			Session{Options: Options{Parallelism: 1, Drivers: []connector.Driver{d}, Say: func(note string) { notes = append(notes, note) }}})
	}
	for _, options := range []string{", 'bad-records' = 'skip'", ", 'bad-records' = 'skip', 'bad-records.max-count' = '4'"} {
		if rows, err := query(options, values...); err != nil || !slices.Equal(rows, []string{"a1", "-2"}) {
			t.Errorf("with %s, the result is %q, %v", options, rows, err)
		}
		if !slices.Contains(notes, "4 bad records of table e skipped in this run") {
			t.Errorf("with %s, the notes are %q", options, notes)
		}
	}
	onePercent := slices.Repeat(append(slices.Repeat(values[:1], 99), "[]"), 1100)
	if _, err := query(", 'bad-records' = 'skip', 'bad-records.max-share' = '0.03'", onePercent...); err != nil {
		t.Errorf("1 %% of bad records exceeds a limit of 3 %%: %v", err)
	}
	for _, c := range []struct {
		options string
		values  []string
		want    string
	}{
		{"", values, `partition 3 of "t", offset 41: column "v"`},
		{", 'bad-records' = 'fail'", values, "add 'bad-records' = 'skip'"},
		{", 'bad-records' = 'skip', 'bad-records.max-share' = '0.005'", onePercent[:5000], "the limit is 0.5 %"},
		{"", values[3:], "not valid UTF-8"},
		{"", values[4:], "not a JSON object"},
		{", 'bad-records' = 'skip', 'bad-records.max-count' = '3'", values, "the limit of 3 bad records"},
		{", 'bad-records' = 'skip', 'bad-records.max-count' = '0'", nil, "must be an integer of at least 1"},
		{", 'bad-records.max-count' = '3'", nil, "requires 'bad-records' = 'skip'"},
		{", 'bad-records' = 'ignore'", nil, "must be 'fail', 'skip' or 'dead-letter'"},
	} {
		if _, err := query(c.options, c.values...); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("with %q, the error is %v, want %s", c.options, err, c.want)
		}
	}
}

func TestBadRecordsOfFiles(t *testing.T) {
	create := "CREATE TABLE e (v int) WITH (connector = 'file', format = 'json', path = '" + writeLines(t, "e.jsonl", []string{`{"v":"n/a"}`}) + "'"
	if rows, err := ask(t, create+", 'bad-records' = 'skip'); SELECT count(v) FROM e", Session{}); err != nil || !slices.Equal(rows, []string{"0"}) {
		t.Errorf("the result is %q, %v", rows, err)
	}
	if _, err := ask(t, create+"); SELECT * FROM e", Session{}); !strings.Contains(fmt.Sprint(err), "add ignore_errors = true") {
		t.Errorf("the error is %v", err)
	}
}
