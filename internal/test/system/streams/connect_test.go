//go:build integration

package streams

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kgo"
)

// connectWorker is a worker of Kafka Connect in distributed mode.
type connectWorker struct {
	*agent
	url string
}

func (a *agent) startConnect() *connectWorker {
	properties := filepath.Join(a.t.TempDir(), "worker.properties")
	a.must(os.WriteFile(properties, []byte("bootstrap.servers="+a.bootstrap()+`
		group.id=connect
		exactly.once.source.support=enabled
		config.storage.topic=connect-configs
		offset.storage.topic=connect-offsets
		status.storage.topic=connect-status
		key.converter=org.apache.kafka.connect.json.JsonConverter
		value.converter=org.apache.kafka.connect.json.JsonConverter
		value.converter.schemas.enable=false
		listeners=http://127.0.0.1:0
		plugin.discovery=service_load
		scheduled.rebalance.max.delay.ms=0`), 0o600))
	log, _ := a.background(a.jvm([]string{"debezium"}, "-Dorg.slf4j.simpleLogger.log.org.apache.kafka.connect.runtime.rest.RestServer=info",
		"org.apache.kafka.connect.cli.ConnectDistributed", properties))
	w, advertised := &connectWorker{agent: a}, regexp.MustCompile(`advertising URL (http://127.0.0.1:\d+/)`)
	a.eventually(func() error {
		text, err := os.ReadFile(log)
		match := advertised.FindSubmatch(text)
		if match == nil {
			return fmt.Errorf("the worker has not logged its address (%v)", err)
		}
		w.url = string(match[1])
		return nil
	})
	return w
}

// call repeats a request until the response has some text. The worker rejects requests while it starts or rebalances.
func (w *connectWorker) call(method, path string, body any, want string) {
	w.t.Helper()
	var data []byte
	if body != nil {
		data, _ = json.Marshal(body) // It has only strings.
	}
	w.eventually(func() error {
		req, err := http.NewRequestWithContext(w.ctx, method, w.url+path, bytes.NewReader(data))
		w.must(err)
		req.Header.Set("Content-Type", "application/json")
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		text, err := io.ReadAll(resp.Body)
		if resp.StatusCode == http.StatusBadRequest || bytes.Contains(text, []byte(`"FAILED"`)) {
			w.t.Fatalf("%s %s: %s", method, path, text)
		} else if resp.StatusCode >= http.StatusMultipleChoices || !bytes.Contains(text, []byte(want)) {
			return fmt.Errorf("%s %s: %s: %s", method, path, resp.Status, text)
		}
		return err
	})
}

// newTable creates a table, and drops it at the end together with the publication and the replication slot of its name.
func (a *agent) newTable(columns string) (db *pgx.Conn, name string) {
	url := os.Getenv("WEIR_POSTGRES")
	if url == "" {
		a.t.Fatal("WEIR_POSTGRES is not set; run make integration")
	}
	db, err := pgx.Connect(a.ctx, url)
	a.must(err)
	name = "connect_" + strings.ToLower(rand.Text())
	_, err = db.Exec(a.ctx, fmt.Sprintf("CREATE TABLE %s (%s)", name, columns))
	a.must(err)
	a.t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(a.ctx), time.Minute)
		defer cancel()
		_ = db.Close(ctx) // A cancelled statement has closed it already.
		cleaner := &agent{t: a.t, ctx: ctx}
		cleaner.eventually(func() error { // The slot is active until PostgreSQL notices that the worker has ended.
			db, err := pgx.Connect(ctx, url)
			if err != nil {
				return err
			}
			defer db.Close(ctx)
			_, err = db.Exec(ctx, fmt.Sprintf(`SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = '%s';
				DROP PUBLICATION IF EXISTS %[1]s; DROP TABLE %[1]s`, name))
			return err
		})
	})
	return db, name
}

// TestConnect captures a table with Debezium. Row 0 is in the snapshot, and each later row is inserted, updated and deleted.
// The task is restarted between two failovers, so that it must read the source offsets that its transactions have written.
func TestConnect(t *testing.T) {
	t.Parallel()
	a := startReplicated(t)
	db, table := a.newTable("id int PRIMARY KEY, n int")
	_, err := db.Exec(a.ctx, "INSERT INTO "+table+" VALUES (0, 0)")
	a.must(err)
	worker, c := a.startConnect(), db.Config()
	worker.call(http.MethodPut, "connectors/cdc/config", map[string]string{
		"connector.class": "io.debezium.connector.postgresql.PostgresConnector", "exactly.once.support": "required",
		"transaction.boundary": "interval", "transaction.boundary.interval.ms": "200", "poll.interval.ms": "50",
		"database.hostname": c.Host, "database.port": fmt.Sprint(c.Port), "database.user": c.User, "database.password": c.Password, "database.dbname": c.Database,
		"plugin.name": "pgoutput", "slot.name": table, "publication.name": table, "publication.autocreate.mode": "filtered",
		"table.include.list": "public." + table, "tombstones.on.delete": "false", "topic.prefix": "db",
		"topic.creation.default.partitions": "3", "topic.creation.default.replication.factor": "3",
	}, `"cdc"`)
	const status, running = "connectors/cdc/tasks/0/status", `"RUNNING"`
	worker.call(http.MethodGet, status, nil, running)
	changes := a.readCommitted("db.public." + table)
	changes.await(1)

	statements := []string{"INSERT INTO %s VALUES (%d, 0)", "UPDATE %s SET n = 1 WHERE id = %d", "DELETE FROM %s WHERE id = %d"}
	stop := a.feed(func(n int) error {
		_, err := db.Exec(a.ctx, fmt.Sprintf(statements[n%3], table, 1+n/3))
		return err
	})
	changes.failOver()
	worker.call(http.MethodPost, "connectors/cdc/tasks/0/restart", nil, "")
	changes.failOver()

	total := stop()
	want := map[int]string{0: "r"}
	for n := range total {
		want[1+n/3] += "cud"[n%3 : n%3+1]
	}
	changes.checkTwice(1+total, func(records []*kgo.Record) error {
		got := map[int]string{}
		for _, r := range records {
			var key struct{ Payload struct{ ID int } }
			var value struct{ Op string }
			if err := errors.Join(json.Unmarshal(r.Key, &key), json.Unmarshal(r.Value, &value)); err != nil {
				return err
			}
			got[key.Payload.ID] += value.Op
		}
		for id := range len(want) {
			if got[id] != want[id] {
				return fmt.Errorf("row %d has the operations %q, want %q", id, got[id], want[id])
			}
		}
		return nil
	})
	worker.call(http.MethodGet, status, nil, running)
	worker.call(http.MethodGet, "connectors/cdc/offsets", nil, `"lsn"`)
}
