//go:build integration && linux

package tpch

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirflow/weir/internal/test/ports"
	"github.com/weirflow/weir/internal/test/program"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// eventually calls f until it succeeds.
func eventually(t *testing.T, f func() error) {
	t.Helper()
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.Now().Add(5 * time.Minute); ; <-tick.C {
		if err := f(); err == nil {
			return
		} else if time.Now().After(deadline) {
			t.Fatal(err)
		}
	}
}

// startDuckDB returns a function that runs a statement in DuckDB.
func startDuckDB(t *testing.T) func(statement string) [][]string {
	cmd := python(t, "testdata/oracle.py")
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	must(t, err)
	out, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // The end of the test kills it.
	requests, answers := json.NewEncoder(in), json.NewDecoder(out)
	return func(statement string) (rows [][]string) {
		t.Helper()
		must(t, requests.Encode(statement))
		if err := answers.Decode(&rows); err != nil {
			t.Fatalf("DuckDB: %s: %v", statement, err)
		}
		return rows
	}
}

// devAgent is weir agent --dev with a SQL server.
type devAgent struct {
	t                    *testing.T
	binary, dir, address string
	cmd                  *exec.Cmd
}

func startAgent(t *testing.T) *devAgent {
	a := &devAgent{t: t, binary: program.Path(t, "cmd/weir"), dir: t.TempDir()}
	a.start()
	t.Cleanup(func() {
		_ = a.cmd.Process.Signal(os.Interrupt) // It may have been killed.
		_ = a.cmd.Wait()
		if log, _ := os.ReadFile(filepath.Join(a.dir, "agent.log")); t.Failed() {
			t.Logf("the end of the agent's log:\n%s", log[max(len(log)-6000, 0):])
		}
	})
	return a
}

func (a *devAgent) start() {
	a.address = ports.Address(a.t)
	log, err := os.OpenFile(filepath.Join(a.dir, "agent.log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	must(a.t, err)
	defer log.Close()
	a.cmd = exec.Command(a.binary, "agent", "--dev", "--data-dir", filepath.Join(a.dir, "data"), "--listen-postgres", a.address,
		"--listen-http", "127.0.0.1:0", "--listen-gossip", "127.0.0.1:0", "--listen-rpc", "127.0.0.1:0", "--listen-beam", "")
	a.cmd.Stderr, a.cmd.SysProcAttr = log, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} // A timeout runs no cleanup.
	must(a.t, a.cmd.Start())
}

// restart starts the agent again after it was killed.
func (a *devAgent) restart() {
	_ = a.cmd.Wait() // It reports the signal.
	a.start()
}

// serverPID returns the id of the agent's only child, which is the SQL server.
func (a *devAgent) serverPID() int {
	files, err := filepath.Glob("/proc/[0-9]*/status")
	must(a.t, err)
	for _, file := range files {
		status, _ := os.ReadFile(file) // The process may have ended.
		if strings.Contains(string(status), fmt.Sprintf("\nPPid:\t%d\n", a.cmd.Process.Pid)) {
			pid, err := strconv.Atoi(filepath.Base(filepath.Dir(file)))
			must(a.t, err)
			return pid
		}
	}
	a.t.Fatal("the agent has no child")
	return 0
}

func kill(t *testing.T, pid int) {
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
		t.Error(err)
	}
}

func (a *devAgent) connect() (c *pgconn.PgConn) {
	a.t.Helper()
	eventually(a.t, func() (err error) {
		c, err = pgconn.Connect(a.t.Context(), fmt.Sprintf("postgres://weir@%s/weir?sslmode=disable", a.address))
		return err
	})
	a.t.Cleanup(func() { c.Conn().Close() })
	return c
}

// run returns the rows of a statement.
func run(ctx context.Context, c *pgconn.PgConn, statement string) (rows [][]string, _ error) {
	results, err := c.Exec(ctx, statement).ReadAll()
	if err != nil {
		return nil, fmt.Errorf("%.200s: %w", statement, err)
	}
	for _, row := range results[0].Rows {
		cells := make([]string, len(row))
		for i, value := range row {
			cells[i] = string(value)
			if value == nil {
				cells[i] = "NULL"
			}
		}
		rows = append(rows, cells)
	}
	return rows, nil
}
