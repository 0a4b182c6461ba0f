package main

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/spf13/cobra"

	"github.com/weirflow/weir/internal/node/sqljob/local"
	"github.com/weirflow/weir/sql/session"
)

func TestDevScripts(t *testing.T) { runScripts(t, "testdata/dev", scriptCmds{"dev": startDev}, nil) }

// startDev starts or restarts weir dev on free ports, and sets WEIR_ADDRESS as its greeting says.
func startDev(ts *testscript.TestScript, _ bool, _ []string) {
	if end, ok := running.LoadAndDelete(ts); ok {
		end.(func())()
	}
	cmd := exec.Command("weir", "dev", "--listen-http", anyPort, "--listen-kafka", anyPort, "--listen-postgres", anyPort, "--streams-min-free", "1MiB")
	cmd.Dir = ts.MkAbs(".")
	cmd.Env = append(cmd.Environ(), "WEIR_ADDRESS=", "WEIR_CONFIG="+ts.Getenv("WEIR_CONFIG"))
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	ts.Check(err)
	ts.Check(cmd.Start())
	end := sync.OnceFunc(func() {
		_ = cmd.Process.Signal(os.Interrupt) // It may have exited.
		_ = cmd.Wait()
	})
	running.Store(ts, end)
	ts.Defer(end)
	defer time.AfterFunc(2*time.Minute, end).Stop()
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if address, ok := strings.CutPrefix(lines.Text(), "  export WEIR_ADDRESS="); ok {
			ts.Setenv("WEIR_ADDRESS", address)
			return
		}
	}
	ts.Fatalf("weir dev has ended without a greeting")
}

func TestDevTakesAnotherPort(t *testing.T) {
	taken, err := net.Listen("tcp", anyPort)
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	var said bytes.Buffer
	other, err := listenAbove(&said, taken.Addr().String(), "Kafka clients")
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	want := fmt.Sprintf("weir: port %d is in use, so the port for Kafka clients is %d\n", taken.Addr().(*net.TCPAddr).Port, other.Addr().(*net.TCPAddr).Port)
	if said.String() != want {
		t.Errorf("the message is %q, want %q", &said, want)
	}
}

func TestOneFormatFlag(t *testing.T) {
	var visit func(*cobra.Command)
	visit = func(c *cobra.Command) {
		if c.Flags().Lookup("format") != c.Flags().ShorthandLookup("o") {
			t.Errorf("%s: -o and --format are not the same flag", c.CommandPath())
		}
		for _, sub := range c.Commands() {
			visit(sub)
		}
	}
	visit(newRootCmd())
}

func TestPromptMovesToDatabase(t *testing.T) {
	var out bytes.Buffer
	command := &sqlCommand{remote: &sqlSubmission{cluster: &cluster{context: "none"}}}
	p := &sqlPrompt{session: &session.Session{Options: session.Options{Runner: local.Runner{}}}, format: "json", out: &out,
		openDatabase: func(ctx context.Context) (*databaseSession, error) { return command.openDatabase(ctx, t.Output()) }}
	defer func() {
		if err := p.closeDatabase(); err != nil {
			t.Error(err)
		}
	}()
	run := func(script string) string {
		t.Helper()
		out.Reset()
		if err := p.runScript(t.Context(), script); err != nil {
			t.Fatal(err)
		}
		return out.String()
	}
	run(`SET TIME ZONE 'Asia/Tokyo'; CREATE TABLE t AS SELECT random() AS r, 'it''s' AS s, ARRAY[1, NULL] AS a, NULL::int AS n,
		timestamptz '2026-01-01 20:00Z' AS happened;
		CREATE VIEW z AS SELECT r, s, a, n, happened::date AS d FROM t; CREATE VIEW a AS SELECT * FROM z`)
	before := run("SELECT * FROM a")
	if err := p.runScript(t.Context(), "CREATE MATERIALIZED VIEW m AS SELECT misspelt FROM a"); err == nil || p.database != nil {
		t.Fatalf("a wrong statement has the error %v, and the database is %v", err, p.database)
	}
	run("CREATE MATERIALIZED VIEW m AS SELECT * FROM a")
	if after := run("SELECT * FROM m"); after != before {
		t.Errorf("the database has %s, but the session had %s", after, before)
	}
}
