package warehouse

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/weirflow/weir/checkpoint/store/storetest"
	"github.com/weirflow/weir/internal/test/localcluster"
	"github.com/weirflow/weir/internal/test/program"
	"github.com/weirflow/weir/web/token"
)

// TestBackups restores backups that were taken under load: from one server with buckets to three with weir://, and back to one. Numbers
// go from a table through a sink, a stream, a job, another stream and a source to a view.
func TestBackups(t *testing.T) {
	t.Parallel()
	s3 := storetest.NewS3()
	t.Cleanup(s3.Close)
	dir := t.TempDir()
	file := filepath.Join(dir, "weir.tar")
	c := startRestored(t, localcluster.Options{Streams: map[string]any{"storage": "bucket", "bucket": s3.Location("bucket/streams")},
		Configure: func(_ int, config map[string]any) {
			config["database"] = map[string]any{"storage": s3.Location("bucket/databases")}
		}})
	c.createPipeline(dir)
	stop := c.insertNumbers()
	c.awaitNumbers()
	c.prints("", "backup", "create", file)
	c.awaitNumbers()
	stop()
	c.prints("the key of the databases' secrets", "backup", "verify", file)
	c.prints("backupCluster", "audit", "log")
	n := c.checkNumbers()
	c.eventually(func() error { return c.query(fmt.Sprintf("SELECT max(n) FROM '%s/out/part*'", dir), n) })
	c.kill()
	c.refusesOriginalStorage(file, s3.Location("bucket/restored"))

	scheduled := s3.Location("bucket/backups")
	c = startRestored(t, localcluster.Options{Servers: 3, Streams: map[string]any{"storage": "replicated"}, Configure: func(node int, config map[string]any) {
		keepLeader(node, config)
		delete(config["database"].(map[string]any), "storage")
		config["backup"] = map[string]any{"location": scheduled, "interval": "1s"}
	}}, file, "--database-storage", "weir://")
	c.checkNumbers()
	c.prints("weir backup resume files", "job", "status", "files")
	c.must(os.RemoveAll(filepath.Join(dir, "out")))
	c.prints("resuming", "backup", "resume", "files")
	c.eventually(func() error {
		_, err := c.Run(c.ctx, "node", "lead")
		return err
	})
	stop = c.insertNumbers()
	c.awaitNumbers()
	moment := time.Now().UnixMicro()
	c.eventually(func() error {
		s, err := c.Client(token.Read).BackupStatus(c.ctx)
		if err == nil && (s.Time < moment || s.NewBytes >= s.Bytes) {
			err = fmt.Errorf("there is no new incremental backup: %+v", s)
		}
		return err
	})
	stop()
	c.kill()

	c = startRestored(t, localcluster.Options{Streams: map[string]any{}, Configure: func(_ int, config map[string]any) {
		delete(config, "database")
		config["backup"] = map[string]any{"location": scheduled}
	}}, scheduled)
	c.checkNumbers()
	c.prints("yearly", "schedule", "list")
	c.prints("backups of another cluster", "backup", "status")
}

// startRestored restores a backup, if it gets one, on the last server of a new cluster.
func startRestored(t *testing.T, o localcluster.Options, restore ...string) *cluster {
	o.Env = mockCredentials
	configure := o.Configure
	o.Configure = func(node int, config map[string]any) {
		configure(node, config)
		if restore != nil && node >= o.Servers-1 {
			restoreInto(t, config["data_dir"].(string), restore...)
		}
	}
	return start(t, o)
}

var mockCredentials = []string{"AWS_ACCESS_KEY_ID=key", "AWS_SECRET_ACCESS_KEY=secret"}

func restoreInto(t *testing.T, dir string, args ...string) {
	cmd := exec.CommandContext(t.Context(), program.Path(t, "cmd/weir"), append([]string{"backup", "restore", "--data-dir", dir}, args...)...)
	cmd.Env = append(cmd.Environ(), mockCredentials...)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

// refusesOriginalStorage starts a restored server with the configuration of the original, and then with only its streams.bucket.
func (c *cluster) refusesOriginalStorage(file, databases string) {
	n := c.Nodes()[0]
	c.must(os.Rename(n.Data(), n.Data()+".lost"))
	restoreInto(c.t, n.Data(), file, "--database-storage", databases)
	for _, want := range []string{"set database.storage", "may belong to the original cluster"} {
		_ = n.Start(c.ctx) // It may or may not notice that the agent ends.
		select {
		case <-n.Ended():
		case <-c.ctx.Done():
		}
		if !strings.Contains(n.Tail(5), want) {
			c.t.Fatalf("the restored server does not say %q", want)
		}
		config, err := os.ReadFile(n.ConfigPath())
		c.must(err)
		c.must(os.WriteFile(n.ConfigPath(), []byte(strings.Replace(string(config), "bucket/databases", "bucket/restored", 1)), 0o600))
	}
}

func (c *cluster) kill() {
	for _, n := range c.Nodes() {
		c.must(n.Kill())
	}
}

// prints runs a command until it prints a text. Without a text, it must succeed at once.
func (c *cluster) prints(text string, args ...string) {
	c.t.Helper()
	c.eventually(func() error {
		out, err := c.Run(c.ctx, args...)
		if text == "" {
			c.must(err)
		} else if !strings.Contains(out, text) {
			return errors.Join(fmt.Errorf("weir %v prints no %q: %s", args, text, out), err)
		}
		return nil
	})
}

func (c *cluster) createPipeline(dir string) {
	c.prints("", "stream", "create", "second")
	c.exec(c.connect(c.leader(), token.Submit), `CREATE SECRET password AS 'secret'; CREATE TABLE numbers (n bigint) APPEND ONLY;
		CREATE SINK first FROM numbers WITH (connector = 'stream', format = 'json', 'commit-interval' = '20 ms');
		CREATE SOURCE second (n bigint) WITH (connector = 'stream', 'commit-interval' = '20 ms');
		CREATE MATERIALIZED VIEW total AS SELECT count(*) AS numbers, count(DISTINCT n) AS different, coalesce(max(n), 0) AS latest FROM second`)
	for job, target := range map[string]string{"copy": "connector = 'stream', stream = 'second'", "files": "connector = 'filesystem', path = '" + dir + "/out'"} {
		c.prints("", "sql", "--submit", "--job", job, "--parallelism", "1", "--state", filepath.Join(dir, "state"), "-e", `SET 'execution.checkpointing.interval' = '200 ms';
			CREATE TABLE first (n bigint) WITH (connector = 'stream', format = 'json');
			CREATE TABLE target (n bigint) WITH (format = 'json', `+target+`); INSERT INTO target SELECT n FROM first`)
	}
	// The schedule can only be imported with its program.
	c.prints("", "submit", "/bin/true", "--job", "yearly", "--unchecked", "--schedule", "@every 8760h")
}

// insertNumbers continues the table until stop is called.
func (c *cluster) insertNumbers() (stop func()) {
	n := c.checkNumbers()
	conn := c.connect(c.leader(), token.Submit)
	var stopped atomic.Bool
	var writing sync.WaitGroup
	writing.Go(func() {
		for ; !stopped.Load(); <-time.After(5 * time.Millisecond) {
			n++
			if _, err := conn.Exec(context.WithoutCancel(c.ctx), fmt.Sprintf("INSERT INTO numbers VALUES (%d)", n)); err != nil {
				c.t.Error(err)
				return
			}
		}
	})
	stop = func() {
		stopped.Store(true)
		writing.Wait()
	}
	c.t.Cleanup(stop)
	return stop
}

func (c *cluster) query(text string, want int64) error {
	conn, err := pgx.Connect(c.ctx, c.leader().DatabaseURL(token.Submit))
	if err != nil {
		return err
	}
	defer conn.Close(c.ctx)
	var got int64
	err = conn.QueryRow(c.ctx, text).Scan(&got)
	if err == nil && got != want {
		err = fmt.Errorf("%s: got %d, want %d", text, got, want)
	}
	return err
}

func (c *cluster) countNumbers() (n int64) {
	c.must(c.connect(c.leader(), token.Submit).QueryRow(c.ctx, "SELECT count(*) FROM numbers").Scan(&n))
	return n
}

// awaitNumbers waits until the view has a number that the table lacks now.
func (c *cluster) awaitNumbers() {
	text := fmt.Sprintf("SELECT count(*) FROM total WHERE latest > %d", c.countNumbers())
	c.eventually(func() error { return c.query(text, 1) })
}

// checkNumbers adds a number, which it returns, and checks that the view has each number once when that has arrived.
func (c *cluster) checkNumbers() int64 {
	c.t.Helper()
	c.eventually(func() error { return c.query("SELECT count(*) FROM total", 1) })
	n := c.countNumbers() + 1
	c.exec(c.connect(c.leader(), token.Submit), fmt.Sprintf("INSERT INTO numbers VALUES (%d)", n))
	c.eventually(func() error { return c.query("SELECT latest FROM total", n) })
	c.must(errors.Join(c.query("SELECT numbers FROM total", n), c.query("SELECT different FROM total", n)))
	return n
}
