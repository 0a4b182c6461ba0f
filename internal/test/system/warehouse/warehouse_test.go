package warehouse

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/weirflow/weir/internal/test/localcluster"
	"github.com/weirflow/weir/internal/test/program"
	"github.com/weirflow/weir/web/token"
)

var totalsLine = regexp.MustCompile(`(?m)^(\w+) +([1-9]\d* orders, +\d+ units)$`)

// checkTotals wants the demo's last lines to agree on a number of orders.
func checkTotals(t *testing.T, output string, err error) {
	t.Helper()
	totals := map[string]string{}
	for _, m := range totalsLine.FindAllStringSubmatch(output, -1) {
		totals[m[1]] = m[2]
	}
	for _, relation := range []string{"product_sales", "category_sales", "order_history"} {
		if err != nil || totals[relation] == "" || totals[relation] != totals["acknowledged"] {
			t.Fatalf("%s differs from the acknowledged orders: %v\n%s", relation, err, output)
		}
	}
}

// generate counts the rows of a table whose size is the value of a secret.
func (c *cluster) generate(conn *pgx.Conn, secret string) (rows int64, err error) {
	_, err = conn.Exec(c.ctx, fmt.Sprintf("CREATE TABLE of_%s (n integer) WITH (connector = 'datagen', 'number-of-rows' = '${%[1]s}')", secret))
	if err == nil {
		err = conn.QueryRow(c.ctx, "SELECT count(*) FROM of_"+secret).Scan(&rows)
	}
	return rows, err
}

func TestDemo(t *testing.T) {
	output, err := exec.CommandContext(t.Context(), program.Path(t, "examples/warehouse"), "--weir", program.Path(t, "cmd/weir"), "--duration", "2s").CombinedOutput()
	checkTotals(t, string(output), err)
}

func TestDemoWhileTheLeaderIsKilled(t *testing.T) {
	c := start(t, localcluster.Options{Servers: 3, Workers: 1, Secure: true, Streams: map[string]any{"storage": "replicated"},
		Configure: func(_ int, c map[string]any) { c["sql"] = map[string]any{"locations": []string{"*"}} }})
	var output bytes.Buffer
	cmd := exec.CommandContext(c.ctx, program.Path(t, "examples/warehouse"), "--cluster", c.Dir(), "--rate", "500")
	cmd.Stdout, cmd.Stderr = &output, &output
	c.must(cmd.Start())
	worker := c.Workers()[0]
	w := c.write(worker)
	c.exec(c.connect(worker, token.Submit), "CREATE SECRET seven AS '7'")
	var orders int64
	awaitOrders := func() {
		t.Helper()
		conn, before := c.connect(worker, token.Data), orders
		c.eventually(func() error {
			if err := conn.QueryRow(c.ctx, "SELECT coalesce(sum(orders), 0)::bigint FROM category_sales").Scan(&orders); err != nil || orders > before+500 {
				return err
			}
			return fmt.Errorf("the view has %d orders, want more than %d", orders, before+500)
		})
	}
	w.awaitMore()
	awaitOrders()
	c.must(c.leader().Kill())
	w.awaitMore()
	awaitOrders()
	w.check()
	if rows, err := c.generate(c.connect(worker, token.Submit), "seven"); rows != 7 {
		t.Errorf("the new leader cannot decrypt the secret: got %d rows, %v", rows, err)
	}
	c.must(cmd.Process.Signal(os.Interrupt))
	err := cmd.Wait()
	checkTotals(t, output.String(), err)
}

func (c *cluster) awaitExit(child int) {
	c.t.Helper()
	c.eventually(func() error {
		if stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", child)); err == nil && !bytes.Contains(stat, []byte(") Z ")) {
			return errors.New("the SQL server outlives its agent")
		}
		return nil
	})
}

func TestFrozenLeader(t *testing.T) {
	c := start(t, localcluster.Options{Servers: 3})
	leader := c.leader()
	w := c.write(c.Servers()[(leader.Index()+1)%3])
	w.awaitMore()
	c.must(leader.Signal(syscall.SIGSTOP))
	c.awaitExit(c.child(leader))
	w.awaitMore()
	c.must(leader.Signal(syscall.SIGCONT))
	w.awaitMore()
	w.check()
}

func TestKillsOfOneServer(t *testing.T) {
	c := start(t, localcluster.Options{Configure: func(_ int, c map[string]any) { delete(c, "database") }})
	n := c.leader()
	w := c.write(n)
	w.awaitMore()
	c.must(syscall.Kill(c.child(n), syscall.SIGKILL))
	w.awaitMore()
	orphan := c.child(n)
	c.must(n.Kill())
	c.awaitExit(orphan)
	c.must(n.Start(c.ctx))
	w.awaitMore()
	c.must(n.Stop(c.ctx))
	c.must(n.Start(c.ctx))
	w.awaitMore()
	w.check()
}

// TestAccess connects to the agent that runs the SQL server, and to one that forwards its clients.
func TestAccess(t *testing.T) {
	c := start(t, localcluster.Options{Workers: 1, Secure: true,
		Configure: func(_ int, c map[string]any) { c["sql"] = map[string]any{"locations": []string{"*"}} }})
	owner := c.connect(c.leader(), token.Submit)
	c.exec(owner, "CREATE TABLE t (n integer); INSERT INTO t VALUES (1)")
	for _, n := range c.Nodes() {
		url := n.DatabaseURL(token.Data)
		_, err := pgx.Connect(c.ctx, n.DatabaseURL(token.Read))
		c.refused(err, "28P01", "has the role read")
		_, err = pgx.Connect(c.ctx, strings.Replace(url, "weir_", "wrong_", 1))
		c.refused(err, "28P01", "must be a token")
		_, err = pgx.Connect(c.ctx, strings.Replace(url, "verify-full", "disable", 1))
		c.refused(err, "28000", "requires TLS")

		reader := c.connect(n, token.Data)
		c.exec(reader, "SELECT * FROM t")
		_, err = reader.Exec(c.ctx, "DELETE FROM t")
		c.refused(err, "", "")
		ctx, cancel := context.WithTimeout(c.ctx, 30*time.Second)
		defer cancel()
		changes := reader.PgConn().Exec(ctx, "SUBSCRIBE t")
		if !changes.NextResult() || !changes.ResultReader().NextRow() {
			t.Fatalf("%s: SUBSCRIBE has no snapshot: %v", n.Name, changes.Close())
		}
		c.must(reader.PgConn().CancelRequest(ctx))
		c.refused(changes.Close(), "57014", "")
	}

	for _, file := range []string{c.Files(c.leader().Name).Key, "database.key", "database/.storage-id", "server1/data/node-id"} {
		if !filepath.IsAbs(file) {
			file = filepath.Join(c.Dir(), file)
		}
		_, err := owner.Exec(c.ctx, "SELECT * FROM read_csv('"+file+"')")
		c.refused(err, "", "SQL cannot access")
	}

	// A table's options see the secrets of the agent, unless they are reserved for tokens, and never its environment.
	for file, text := range map[string]string{"OPEN": "7", "CLOSED": "7", "CLOSED.tokens": "billing"} {
		c.must(os.WriteFile(filepath.Join(c.Secrets(), file), []byte(text), 0o600))
	}
	for name, allowed := range map[string]bool{"OPEN": true, "CLOSED": false, "PATH": false} {
		rows, err := c.generate(owner, name)
		if !allowed {
			c.refused(err, "", name)
		} else if rows != 7 {
			t.Errorf("%s: got %d rows, %v", name, rows, err)
		}
	}

	c.exec(c.connect(c.Workers()[0], token.Submit), "CREATE SECRET password AS 'hunter2'")
	log, err := c.Client(token.Admin).Audit(c.ctx, 100)
	c.must(err)
	var entries strings.Builder
	for _, e := range log.Items {
		fmt.Fprintf(&entries, "%s %s %s %s\n", e.What, e.Who, e.Result, e.Detail)
	}
	for _, want := range []string{"postgresStatement submit ok CREATE TABLE t (n integer)", "postgresStatement submit ok CREATE SECRET password AS …", "postgresConnect read forbidden"} {
		if !strings.Contains(entries.String(), want) || strings.Contains(entries.String(), "hunter2") {
			t.Errorf("the audit log lacks %q, or has the secret:\n%s", want, &entries)
		}
	}
}

// TestUnsharedStorage wants an error, not an empty database, if the servers have directories of their own.
func TestUnsharedStorage(t *testing.T) {
	c := start(t, localcluster.Options{Servers: 3, Configure: func(_ int, c map[string]any) {
		c["database"].(map[string]any)["storage"] = filepath.Join(filepath.Dir(c["data_dir"].(string)), "unshared")
	}})
	c.eventually(func() error {
		if _, err := c.leader().Client(token.Read).Catalog(c.ctx); err == nil || !strings.Contains(err.Error(), "would not find the same databases") {
			return fmt.Errorf("got %v", err)
		}
		return nil
	})
}
