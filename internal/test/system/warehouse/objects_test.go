package warehouse

import (
	"cmp"
	"fmt"
	"path/filepath"
	"regexp"
	"syscall"
	"testing"

	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/internal/test/localcluster"
	"github.com/weirflow/weir/internal/test/program"
	"github.com/weirflow/weir/web/token"
)

// matches runs a command with a role. Its output, followed by any error, must match a pattern.
func (c *cluster) matches(role token.Role, pattern string, args ...string) error {
	cmd := c.CLI(c.ctx, args...)
	cmd.Env = append(cmd.Env, "WEIR_TOKEN_FILE="+c.TokenFile(role))
	out, err := cmd.CombinedOutput()
	if text := fmt.Sprintf("%s(%v)", out, err); !regexp.MustCompile("(?s)" + pattern).MatchString(text) {
		return fmt.Errorf("weir %q printed %s, want %s", args, text, pattern)
	}
	return nil
}

// awaitJobCheckpoints waits until a job has completed two more checkpoints.
func (c *cluster) awaitJobCheckpoints(through *localcluster.Node, job string) {
	c.t.Helper()
	var first uint64
	c.eventually(func() error {
		list, err := through.Client(token.Read).Checkpoints(c.ctx, job, client.Page{})
		if err != nil || len(list.Items) == 0 {
			return fmt.Errorf("job %s has no checkpoints: %v", job, err)
		}
		latest := list.Items[len(list.Items)-1].Epoch
		first = cmp.Or(first, latest)
		if latest < first+2 {
			return fmt.Errorf("job %s stays at checkpoint %d", job, latest)
		}
		return nil
	})
}

// Neither the databases nor the jobs name a location. The worker has no part in stream storage.
func TestClusterStorageIsTheDefault(t *testing.T) {
	sums := program.Path(t, "cmd/weir/testdata/jobs/sums")
	program.Path(t, "cmd/weir") // The build must not use up the time of the test.
	c := start(t, localcluster.Options{Servers: 3, Workers: 1, Slots: 4, Secure: true, Streams: map[string]any{"storage": "replicated"},
		Configure: func(node int, config map[string]any) {
			delete(config["database"].(map[string]any), "storage")
			if node == 3 {
				delete(config, "streams")
			}
		}})
	succeeds := func(pattern string, args ...string) {
		t.Helper()
		c.must(c.matches(token.Submit, pattern+`.*\(<nil>\)$`, args...))
	}
	const script = `CREATE TABLE a (n int) WITH (connector = 'datagen', 'rows-per-second' = '20');
		CREATE TABLE b (k int, total bigint) WITH (connector = 'blackhole');
		INSERT INTO b SELECT n * 0, count(*) FROM a GROUP BY 1`
	submit := func(pattern, job string, flags ...string) {
		t.Helper()
		succeeds(pattern, append([]string{"sql", "--submit", "--job", job, "--checkpoint-interval", "200ms", "-e", script}, flags...)...)
	}
	w := c.write(c.Workers()[0])
	submit("checkpoints in the cluster", "counts")
	c.awaitJobCheckpoints(c.leader(), "counts")

	frozen := c.leader()
	other := c.Servers()[(frozen.Index()+1)%3]
	c.must(frozen.Signal(syscall.SIGSTOP))
	w.awaitMore()
	c.awaitJobCheckpoints(other, "counts")
	c.must(frozen.Kill())
	w.awaitMore()
	w.check()

	const saved = "weir://savepoints/counts/first"
	succeeds("weir://savepoints/counts/2", "job", "save", "counts")
	succeeds(saved, "job", "save", "counts", saved)
	succeeds(saved, "savepoint", "list", "weir://")
	c.must(c.matches(token.Submit, "name a location below", "job", "save", "counts", "weir://databases/x"))
	c.must(c.matches(token.Data, "may not write", "savepoint", "delete", saved))
	c.must(c.matches(token.Read, "requires data", "savepoint", "verify", saved))
	c.must(c.matches(token.Submit, "may read only below", "checkpoint", "list", "--state", "weir://databases"))
	c.eventually(func() error { return c.matches(token.Data, `"value"`, "state", "scan", "counts", "GroupAggregate") })
	submit("resumes from checkpoint", "counts", "--dry-run")
	submit("resumes from checkpoint", "copy", "--from", saved)
	c.awaitJobCheckpoints(other, "copy")

	succeeds("", "job", "cancel", "counts")
	c.eventually(func() error { return c.matches(token.Read, `counts +1 +cancelled`, "jobs") })
	succeeds(`"value"`, "state", "scan", "--state", "weir://", "counts")
	succeeds("with its checkpoints", "job", "delete", "counts")
	c.must(c.matches(token.Data, `has no job "counts"`, "checkpoint", "list", "--state", "weir://", "counts"))
	succeeds("", "savepoint", "verify", saved)

	// A bounded job runs with each submission, unless that names the location.
	batch := []string{"sql", "--submit", "--job", "batch", "--parallelism", "1", "-e",
		"CREATE TABLE b (n int) WITH (connector = 'blackhole'); INSERT INTO b VALUES (1)"}
	for i, note := range []string{"checkpoints in the cluster", "runs again from the start"} {
		succeeds(note, batch...)
		c.eventually(func() error { return c.matches(token.Read, fmt.Sprintf(`batch +%d +finished`, i+1), "jobs") })
	}
	c.must(c.matches(token.Submit, "already finished|finished in an earlier run", append(batch, "--state", "weir://")...))

	// An existing job, and a program with its own location, do not get the default.
	submit("has no checkpoint location", "plain", "--state", "none")
	submit("has no checkpoint location", "plain", "--dry-run")
	submit("checkpoints in the cluster", "nightly", "--schedule", "0 0 29 2 *")
	c.must(c.matches(token.Submit, "chooses the path", "sql", "--submit", "--state", "weir://databases", "-e", script))
	output := filepath.Join(c.Dir(), "sums")
	succeeds("checkpoints in the cluster", "submit", sums, "--job", "sums", "--", "--output", output, "--checkpoint-interval", "200ms")
	c.awaitJobCheckpoints(other, "sums")
	succeeds("has no checkpoint location", "submit", sums, "--job", "own", "--dry-run", "--", "--output", output, "--state", t.TempDir())
}
