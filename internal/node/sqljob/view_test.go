package sqljob

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/datagen"
	"github.com/weirflow/weir/sql/session"
)

func seen(t *testing.T, v *viewer) (view api.SQLView) {
	t.Helper()
	text := v.answer()
	if event, _ := json.Marshal(api.ExecutorEvent{Request: 1 << 63, Answer: text}); len(event) >= api.MaxExecutorEvent {
		t.Fatalf("a view of %d bytes is no event", len(event))
	}
	if err := json.Unmarshal([]byte(text), &view); err != nil {
		t.Fatal(err)
	}
	return view
}

func viewOf(t *testing.T, r api.SQLRequest) api.SQLView {
	t.Helper()
	v := &viewer{}
	runView(t.Context(), session.Options{}, &r, v)
	return seen(t, v)
}

// TestView checks that the web UI gets a script's tables and the rows of its last statement, and that nothing is written.
func TestView(t *testing.T) {
	dir := t.TempDir()
	in, out := filepath.Join(dir, "in.csv"), filepath.Join(dir, "out")
	if err := os.WriteFile(in, []byte("a,b\n1,x\n2,\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	defines := fmt.Sprintf("CREATE TABLE \"É\" (a bigint) WITH (connector = 'file', path = '%s', format = 'json');\n/* é */ ", out)
	query := fmt.Sprintf("SELECT a FROM '%s' WHERE b IS NULL", in)
	a := api.SQLColumn{Name: "a", Type: "bigint"}
	got := viewOf(t, api.SQLRequest{Text: defines + `INSERT INTO "É" ` + query})
	want := api.SQLView{Columns: []api.SQLColumn{a}, Rows: [][]string{{"2"}}, Count: 1, Inserts: true, Done: true, Tables: []api.SQLTable{
		{Name: "É", Columns: []api.SQLColumn{a}, Writable: true}, {Name: "'" + in + "'", Columns: []api.SQLColumn{a, {Name: "b", Type: "text"}}}}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
	got = viewOf(t, api.SQLRequest{Text: defines + query, Job: true, Into: "É"})
	if got.Job == nil || got.Job.Args[1] != defines+`INSERT INTO "É" `+query {
		t.Errorf("the job is %+v: %+v", got.Job, got.Mistake)
	}
	for text, want := range map[string]api.SQLMistake{
		defines + `INSERT INTO "É" SELECT 1; SELECT 2`: {Message: "is not the last statement", Line: 2, Column: 9},
		"SELECT 1 +\n 1 / 0":                           {Message: "division by zero", Line: 2, Column: 4},
		"-- nothing":                                   {Message: "has no statement"},
	} {
		if m := viewOf(t, api.SQLRequest{Text: text}).Mistake; m == nil || !strings.Contains(m.Message, want.Message) || m.Line != want.Line || m.Column != want.Column {
			t.Errorf("%s: %+v, and not %+v", text, m, want)
		}
	}
	if _, err := os.Stat(out); err == nil {
		t.Error("rows were written")
	}
}

// TestViewIsBounded checks that a view truncates a large result and long values, but counts all rows.
func TestViewIsBounded(t *testing.T) {
	got := viewOf(t, api.SQLRequest{Text: "SELECT n, repeat('<', 2000) FROM generate_series(1, 5000) g (n) ORDER BY n"})
	if got.Count != 5000 || len(got.Rows) < 10 || got.Rows[9][0] != "10" || got.Rows[9][1] != strings.Repeat("<", maxCellRunes)+"…" {
		t.Errorf("%d of %d rows: %+v", len(got.Rows), got.Count, got.Mistake)
	}
}

// TestViewFollows checks that a view applies retractions.
func TestViewFollows(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	v, ended := &viewer{}, make(chan struct{})
	defer func() { stop(); <-ended }()
	go func() {
		defer close(ended)
		runView(ctx, session.Options{Drivers: []connector.Driver{datagen.Driver()}}, &api.SQLRequest{Text: `
			CREATE TABLE t (n integer) WITH (connector = 'datagen', 'rows-per-second' = '1000'); SELECT n % 2 = 0, count(*) >= 100 FROM t GROUP BY 1`}, v)
	}()
	tick := time.NewTicker(10 * time.Millisecond) // Poll, as a server does.
	defer tick.Stop()
	for got := seen(t, v); !reflect.DeepEqual(got.Rows, [][]string{{"false", "true"}, {"true", "true"}}) || !got.Live; got = seen(t, v) {
		if got.Done {
			t.Fatalf("%+v: %+v", got, got.Mistake)
		}
		<-tick.C
	}
}

// TestViewingSecrets checks that an executor gets only the secrets that table options name.
func TestViewingSecrets(t *testing.T) {
	job := ViewSpec(&api.SQLRequest{Text: "CREATE TABLE t WITH (connector = 'postgres', url = 'postgres://${WHO}:${WORD}@h/d'); SELECT '${OTHER}'"})
	if want := map[string]string{"WHO": "WHO", "WORD": "WORD"}; !reflect.DeepEqual(job.Secrets, want) {
		t.Error(job.Secrets)
	}
}

// TestViewNulls checks that a view distinguishes NULL from the string 'NULL'.
func TestViewNulls(t *testing.T) {
	got := viewOf(t, api.SQLRequest{Text: "SELECT * FROM (VALUES (1, 'NULL'), (2, NULL)) t (n, s) ORDER BY n"})
	if !reflect.DeepEqual(got.Rows, [][]string{{"1", "'NULL'"}, {"2", "NULL"}}) || !reflect.DeepEqual(got.Nulls, [][]int{{1, 1}}) {
		t.Errorf("rows %q, nulls %v: %+v", got.Rows, got.Nulls, got.Mistake)
	}
}
