package warehouse

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/internal/test/localcluster"
	"github.com/weirflow/weir/web/token"
)

// withStreams are the options of one server that stores streams, and whose SQL may use files.
func withStreams() localcluster.Options {
	return localcluster.Options{Streams: map[string]any{"storage": "local"},
		Configure: func(_ int, c map[string]any) { c["sql"] = map[string]any{"locations": []string{"*"}} }}
}

// awaitOutput repeats a command until it prints some text.
func (c *cluster) awaitOutput(want string, args ...string) {
	c.t.Helper()
	c.eventually(func() error {
		text, err := c.Run(c.ctx, args...)
		if err != nil {
			text += err.Error()
		}
		if !strings.Contains(text, want) {
			return fmt.Errorf("weir %q does not print %q: %s", args, want, text)
		}
		return nil
	})
}

func TestRebuildReadsIcebergHistory(t *testing.T) {
	t.Run("with a schema", func(t *testing.T) { rebuildFromHistory(t, "avro-confluent", "") })
	t.Run("without a schema", func(t *testing.T) { rebuildFromHistory(t, "json", "(n numeric, note text NOT NULL)") })
}

func rebuildFromHistory(t *testing.T, format, columns string) {
	lake := filepath.Join(t.TempDir(), "orders")
	c := start(t, withStreams())
	admin, conn := c.Client(token.Admin), c.connect(c.leader(), token.Submit)
	await := func(query string) {
		t.Helper()
		c.eventually(func() error {
			var holds bool
			if err := conn.QueryRow(c.ctx, query).Scan(&holds); err != nil || holds {
				return err
			}
			return errors.New("false: " + query)
		})
	}
	_, err := admin.CreateStream(c.ctx, "orders", streams.Spec{Partitions: 1, Config: map[string]string{"iceberg.location": lake, "iceberg.commit.interval.ms": "1000"}})
	c.must(err)
	c.exec(conn, "CREATE TABLE producer (n int, note text, at timestamptz) WITH (connector = 'stream', stream = 'orders', format = '"+format+"')")
	c.exec(conn, "INSERT INTO producer SELECT i, 'é' || i, now() FROM generate_series(1, 100) s (i)")
	c.exec(conn, "CREATE SOURCE declared "+columns+" WITH (connector = 'stream', stream = 'orders', format = '"+format+"', retention = '1 ms')")
	if columns != "" {
		c.exec(conn, "CREATE TABLE orders "+columns+" WITH (connector = 'stream')")
	}
	c.exec(conn, "CREATE MATERIALIZED VIEW total AS SELECT sum(n) FROM orders JOIN declared USING (n)")
	await("SELECT sum = 5050 FROM total")
	c.exec(conn, "ALTER TABLE orders SET (retention = '1 ms'); REFRESH MATERIALIZED VIEW total FULL")
	await("SELECT sum(rows) = 0 FROM weir_catalog.objects WHERE name IN ('orders', 'declared')")
	c.awaitOutput("5050", "sql", "-o", "json", "-e", "CREATE TABLE lake WITH (connector = 'iceberg', path = '"+lake+"'); SELECT sum(_offset + 1) FROM lake")
	c.eventually(func() error {
		_, err := admin.TruncateStream(c.ctx, "orders", streams.Positions{Items: []streams.Position{{Offset: 100}}})
		return err
	})
	c.exec(conn, "INSERT INTO producer (n, note) VALUES (1000, '')")
	c.exec(conn, "REFRESH MATERIALIZED VIEW total FULL")
	await("SELECT sum = 6050 AND (SELECT count(*) FROM orders) = 101 FROM total")
}

func TestJobDoesNotStartWithoutItsCheckpoints(t *testing.T) {
	state := filepath.Join(t.TempDir(), "state")
	c := start(t, localcluster.Options{})
	submit := []string{"sql", "--submit", "--job", "copy", "--state", state, "-e", `CREATE TABLE a (n int) WITH (connector = 'datagen', 'rows-per-second' = '10');
		CREATE TABLE b (n int) WITH (connector = 'blackhole'); INSERT INTO b SELECT n FROM a`}
	run := func(args ...string) {
		t.Helper()
		_, err := c.Run(c.ctx, args...)
		c.must(err)
	}
	awaitCheckpoint := func() {
		t.Helper()
		c.eventually(func() error {
			job, err := c.Client(token.Submit).Job(c.ctx, "copy", client.Wait{})
			if err == nil && (job.Status != api.JobRunning || job.Epoch == 0) {
				return fmt.Errorf("the job is %s at checkpoint %d: %s", job.Status, job.Epoch, job.Reason)
			}
			return err
		})
	}
	run(submit...)
	awaitCheckpoint()
	c.must(c.leader().Stop(c.ctx))
	c.must(os.Rename(state, state+".elsewhere"))
	c.must(c.Nodes()[0].Start(c.ctx))
	c.awaitOutput("this host finds none of its checkpoints", "job", "status", "copy")
	c.awaitOutput("an agent finds none of its checkpoints", submit...)
	run(append(submit, "--fresh")...)
	awaitCheckpoint()
}
