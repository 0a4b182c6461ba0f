package session

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/connector/blackhole"
	"github.com/weirflow/weir/connector/datagen"
	"github.com/weirflow/weir/flow"
)

// runScript runs a script as weir sql does, and returns the rows of all its statements.
func runScript(ctx context.Context, t *testing.T, text string, s *Session) ([]string, error) {
	t.Helper()
	all, err := Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	s.Drivers = append(s.Drivers, datagen.Driver(), blackhole.Driver())
	r := &rows{}
	err = s.RunScript(ctx, all, func() Output { return r })
	return r.got, err
}

const unboundedTables = `CREATE TABLE ticks (n int) WITH (connector = 'datagen', 'rows-per-second' = '1000');
	CREATE TABLE sink (n int) WITH (connector = 'blackhole');`

func TestUnboundedStatementMustBeLast(t *testing.T) {
	for script, want := range map[string]string{
		"INSERT INTO sink SELECT n FROM ticks; INSERT INTO sink SELECT -n FROM ticks":     "enclose them in EXECUTE STATEMENT SET",
		"EXECUTE STATEMENT SET BEGIN INSERT INTO sink SELECT n FROM ticks; END; SELECT 1": "would never start",
		"SELECT n FROM ticks; INSERT INTO sink VALUES (1)":                                "add a LIMIT clause",
		"SELECT n FROM ticks ORDER BY n LIMIT 1; SELECT 1":                                "would never start",
		"SET 'execution.runtime-mode' = 'batch'; SELECT n FROM ticks":                     "set it to 'streaming'",
	} {
		if _, err := runScript(t.Context(), t, unboundedTables+script, &Session{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", script, err, want)
		}
	}
	got, err := runScript(t.Context(), t, unboundedTables+"SELECT 1 FROM ticks LIMIT 2; SELECT 3", &Session{})
	if err != nil || strings.Join(got, " ") != "1 1 3" {
		t.Errorf("a query with LIMIT ends, but the script gave %q, %v", got, err)
	}
}

// Renaming the target table changes the job's default name. The job must not silently write everything again.
func TestRenamedTargetIsRejected(t *testing.T) {
	dir := t.TempDir()
	start := func(target, job string) error {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		s := &Session{Options: Options{State: dir + "/state", Job: job, Parallelism: 1, CheckpointInterval: time.Millisecond}}
		s.testing.node.Listener.Committed = func(flow.Barrier) { cancel() }
		_, err := runScript(ctx, t, fmt.Sprintf(`%s CREATE TABLE %s (n int) WITH (connector = 'file', path = '%s/out', format = 'json');
			INSERT INTO %[2]s SELECT n FROM ticks`, unboundedTables, target, dir), s)
		return err
	}
	if err := start("first", ""); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	if err := start("second", ""); err == nil || !strings.Contains(err.Error(), "use --job insert-into-first to resume that job") {
		t.Errorf("after the rename: %v", err)
	}
	for _, job := range []string{"insert-into-first", "separate"} {
		if err := start("second", job); !errors.Is(err, context.Canceled) {
			t.Errorf("with --job %s: %v", job, err)
		}
	}
}

func TestJobScriptErrors(t *testing.T) {
	for script, want := range map[string]string{
		"SELECT 1":                  "writes them to a table",
		"CREATE VIEW v AS SELECT 1": "has no INSERT",
		"INSERT INTO a VALUES (1); INSERT INTO b VALUES (1)":  "EXECUTE STATEMENT SET",
		"INSERT INTO a VALUES (1); SET 'pipeline.name' = 'a'": "has no effect after the INSERT",
	} {
		s := &Session{}
		if _, err := s.DescribeJob(script); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", script, err, want)
		}
	}
}

func TestCompareJobs(t *testing.T) {
	script := func(from, to string) string {
		return fmt.Sprintf(`CREATE TABLE a (n int) WITH (connector = 'kafka', topic = 'a');
			CREATE TABLE b (n int) WITH (connector = 'kafka', topic = 'b');
			CREATE TABLE sink (n int) WITH (%s); INSERT INTO sink SELECT n FROM %s`, to, from)
	}
	const files, printed = "connector = 'file', path = '/out'", "connector = 'print'"
	for _, c := range []struct {
		a, b string
		want Overlap
	}{
		{script("a", files), script("a WHERE n > 0", "format = 'json', path = '/out/', connector = 'filesystem'"),
			Overlap{Sink: true, Source: true}},
		{script("a", files), script("a JOIN b USING (n)", files), Overlap{Sink: true, Source: true}},
		{script("a", files), script("a", "connector = 'file', path = '/other'"), Overlap{Source: true}},
		{script("a", printed), script("b", printed), Overlap{Sink: true}},
		{script("'/in/1.csv'", files), script("'/in/2.csv'", files), Overlap{Sink: true}},
	} {
		if got, err := CompareJobs(c.a, c.b); err != nil || got != c.want {
			t.Errorf("%s\n%s\ngot %+v, %v; want %+v", c.a, c.b, got, err, c.want)
		}
	}
}
