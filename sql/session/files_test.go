package session

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/sql/parse"
)

// TestFileTypes has values of which a number or a time would lose something.
func TestFileTypes(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"codes.csv": "zip,key,price,at\n00501,12345678901234567890,12345678901234567.89,2026-01-05T10:00:00Z\n10001,5,\"\",\n",
		"codes.jsonl": `{"zip":"00501","key":12345678901234567890,"price":12345678901234567.89,"at":"2026-01-05T10:00:00Z"}
{"zip":"10001","key":5,"price":null}
`,
	} {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		for query, want := range map[string][]string{
			"SELECT zip, key FROM '%s'": {"00501|12345678901234567890", "10001|5"},
			"CREATE TABLE t (zip text, price numeric(20,2), at text) WITH (connector = 'file', path = '%s'); SELECT zip, price, at FROM t": {
				"00501|12345678901234567.89|2026-01-05T10:00:00Z", "10001|NULL|NULL"},
		} {
			got, err := ask(t, fmt.Sprintf(query, path), Session{Options: Options{Parallelism: 1}})
			if err != nil || !slices.Equal(got, want) {
				t.Errorf("%s: %s: %q, %v, want %q", name, query, got, err, want)
			}
		}
	}
}

// TestLaterValues has a value behind the records by which types are found that is none of the type, but can be read as one.
func TestLaterValues(t *testing.T) {
	for first, last := range map[string]string{"5": "00501", "2026-01-05 10:00:00": "2026-01-05 10:00:00+02", "true": "1"} {
		path := filepath.Join(t.TempDir(), "late.csv")
		if err := os.WriteFile(path, []byte("v\n"+strings.Repeat(first+"\n", 25_000)+last+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := ask(t, "SELECT count(v) FROM '"+path+"'", Session{})
		if err == nil || !strings.Contains(err.Error(), fmt.Sprintf("%q", last)) {
			t.Errorf("%s behind %s: %q, %v", last, first, got, err)
		}
	}
}

func TestManyGroups(t *testing.T) {
	const rows = 66_000
	var values strings.Builder
	for i := 1; i < rows; i++ {
		fmt.Fprintf(&values, ",(%d)", i)
	}
	got, err := ask(t, "SELECT count(*) FROM (SELECT n, count(DISTINCT 1) AS c FROM (VALUES (0)"+values.String()+") v (n) GROUP BY n) t WHERE c = 1", Session{})
	if want := fmt.Sprint(rows); err != nil || !slices.Equal(got, []string{want}) {
		t.Errorf("%q, %v, want %s", got, err, want)
	}
}

// TestJSONInOneLine has JSON with a line's end between its values.
func TestJSONInOneLine(t *testing.T) {
	all, err := parse.Parse("SELECT '{\"a\":\n1}'::jsonb AS j")
	if err != nil {
		t.Fatal(err)
	}
	var b bytes.Buffer
	if err := new(Session).Run(t.Context(), all[0], Print(&b, "json")); err != nil {
		t.Fatal(err)
	}
	if got, want := b.String(), "{\"j\":{\"a\":1}}\n"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}
