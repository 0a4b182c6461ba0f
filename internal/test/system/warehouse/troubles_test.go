//go:build integration

package warehouse

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/web/token"
)

var databaseSample = regexp.MustCompile(`(?m)^(weir_database_.*) (\S+)$`)

func (c *cluster) databaseMetrics() map[string]float64 {
	request, err := http.NewRequestWithContext(c.ctx, http.MethodGet, c.leader().HTTP+"/metrics", nil)
	c.must(err)
	response, err := http.DefaultClient.Do(request)
	c.must(err)
	text, err := io.ReadAll(response.Body)
	c.must(errors.Join(err, response.Body.Close()))
	samples := map[string]float64{}
	for _, m := range databaseSample.FindAllStringSubmatch(string(text), -1) {
		samples[m[1]], err = strconv.ParseFloat(m[2], 64)
		c.must(err)
	}
	return samples
}

// awaitAlerts wants exactly some alerts, as labels, to fire if the present state lasts for half an hour. It takes two samples of the
// agent's metrics, between which it calls worsen, and has Prometheus evaluate the rules over their linear continuation.
func (c *cluster) awaitAlerts(worsen func(), alerts ...string) {
	c.t.Helper()
	type object = map[string]any
	root, err := filepath.Abs("../../../..")
	c.must(err)
	var want []object
	for _, labels := range alerts {
		want = append(want, object{"labels": labels, "value": 1})
	}
	c.eventually(func() error {
		before, began := c.databaseMetrics(), time.Now()
		worsen()
		<-time.After(time.Second)
		var series []object
		for name, value := range c.databaseMetrics() {
			series = append(series, object{"series": name, "values": fmt.Sprintf("%f%+fx30", value, (value-before[name])/time.Since(began).Minutes())})
		}
		const firing = `count by (alertname, name) (ALERTS{alertstate="firing", database!=""})`
		text, err := json.Marshal(object{"rule_files": []string{filepath.Join(root, "docs/deploy/alerts.yml")}, "tests": []object{{
			"interval": "1m", "input_series": series, "promql_expr_test": []object{{"expr": firing, "eval_time": "30m", "exp_samples": want}}}}})
		file := filepath.Join(c.Dir(), "alerts_test.yml")
		c.must(errors.Join(err, os.WriteFile(file, text, 0o600)))
		if out, err := exec.CommandContext(c.ctx, filepath.Join(root, "scripts/prometheus/promtool"), "test", "rules", file).CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
}

// TestTroublesAreVisible plants one trouble after another. Each must fire its alert and no other, and weir views must name its cause.
func TestTroublesAreVisible(t *testing.T) {
	c := start(t, withStreams())
	admin, conn := c.Client(token.Admin), c.connect(c.leader(), token.Submit)
	_, err := admin.CreateStream(c.ctx, "clicks", streams.Spec{Partitions: 2})
	c.must(err)
	produce := func(n int, value string) {
		_, err := admin.Produce(c.ctx, "clicks", streams.Produce{Records: slices.Repeat([]streams.Record{{Partition: new(int32), Value: &value}}, n)})
		c.must(err)
	}
	nothing := func() {}
	c.exec(conn, `CREATE TABLE t (id int PRIMARY KEY, g int);
		CREATE SOURCE clicks (at timestamp, page text, WATERMARK FOR at AS at) WITH (connector = 'stream', 'bad-records' = 'skip')`)
	c.awaitAlerts(nothing)

	produce(1, `{"at": "2020-01-01 10:00:00"}`)
	c.awaitOutput("Partition clicks/1", "views")
	c.awaitAlerts(nothing, `{alertname="WeirWatermarkHeld", name="clicks"}`)
	c.exec(conn, "ALTER SOURCE clicks SET ('scan.watermark.idle-timeout' = '100 ms')")

	c.awaitAlerts(func() { produce(1, `{"at": "yesterday noon"}`) }, `{alertname="WeirViewBadRecords", name="clicks"}`)
	c.awaitOutput("yesterday noon", "views")

	target, err := pgx.Connect(c.ctx, os.Getenv("WEIR_POSTGRES"))
	c.must(err)
	defer func() { _ = target.Close(context.Background()) }()
	c.exec(target, "DROP TABLE IF EXISTS troubled; CREATE TABLE troubled (id int PRIMARY KEY, g int)")
	c.exec(conn, "CREATE SINK troubled FROM t WITH (connector = 'postgres', table = 'troubled', url = '"+os.Getenv("WEIR_POSTGRES")+"')")
	c.exec(target, "BEGIN; LOCK TABLE troubled")
	c.exec(conn, "INSERT INTO t VALUES (0, 0)")
	c.awaitAlerts(nothing, `{alertname="WeirSinkLagging", name="troubled"}`)
	c.awaitOutput(fmt.Sprint(target.PgConn().PID()), "views")
	c.exec(target, "ROLLBACK")
	c.exec(conn, "DROP SINK troubled")

	logs, err := filepath.Glob(filepath.Join(c.Dir(), "*", "databases", "1", "log"))
	if len(logs) != 1 {
		t.Fatalf("the logs of the database are %q: %v", logs, err)
	}
	c.must(errors.Join(os.Rename(logs[0], logs[0]+".away"), os.Symlink(logs[0], logs[0])))
	_, err = conn.Exec(c.ctx, "DELETE FROM t")
	c.refused(err, "", "cannot commit")
	c.awaitAlerts(nothing, `{alertname="WeirDatabaseCommitsFailing"}`)
	c.awaitOutput("symbolic links", "views")
	sqlServer := c.child(c.leader()) // It must not create the directory in between.
	c.must(errors.Join(syscall.Kill(sqlServer, syscall.SIGSTOP), os.Remove(logs[0]), os.Rename(logs[0]+".away", logs[0]), syscall.Kill(sqlServer, syscall.SIGCONT)))
	c.awaitAlerts(nothing)

	c.exec(conn, "CREATE MATERIALIZED VIEW heavy AS SELECT count(*) FROM t a JOIN t b ON a.g = b.g AND md5(a.id::text || b.id::text) < '0'")
	blocked := c.connect(c.leader(), token.Submit).PgConn().Exec(c.ctx, "INSERT INTO t SELECT i, 1 FROM generate_series(1, 100000) s (i)")
	const blocking = `{alertname="WeirViewBlocking", name="heavy"}`
	c.awaitAlerts(nothing, blocking)
	c.awaitOutput("heavy: The writes and sources of the database have been waiting", "views")

	c.awaitAlerts(func() {
		for range 20 {
			produce(500, fmt.Sprintf(`{"at": "2020-01-01 10:00:00", "page": "%500d"}`, 1))
		}
	}, blocking, `{alertname="WeirSourceBacklogGrowing", name="clicks"}`)
	c.awaitOutput("clicks: records not read yet", "views")
	c.exec(conn, "DROP MATERIALIZED VIEW heavy")
	c.must(blocked.Close())
}
