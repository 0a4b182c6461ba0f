//go:build unix

// Package pgcluster runs PostgreSQL servers that belong to one test, such as a primary and its standby.
package pgcluster

import (
	"errors"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirflow/weir/internal/test/ports"
)

// Cluster is a directory with the data of some servers.
type Cluster struct {
	bin, home string
	// owner is set if the test runs as root, which PostgreSQL rejects.
	owner *syscall.Credential
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// New returns a cluster that uses the binaries of the server at a URL, which must run on this machine.
func New(t *testing.T, url string) *Cluster {
	t.Helper()
	conn, err := pgconn.Connect(t.Context(), url)
	must(t, err)
	results, err := conn.Exec(t.Context(), "SELECT setting FROM pg_config WHERE name = 'BINDIR'").ReadAll()
	must(t, errors.Join(err, conn.Close(t.Context())))
	c := &Cluster{bin: string(results[0].Rows[0][0])}
	if _, err := os.Stat(filepath.Join(c.bin, "initdb")); err != nil {
		t.Fatalf("the test needs the server's binaries on this machine, as under make integration: %v", err)
	}
	c.home, err = os.MkdirTemp("", "weir-standby") //nolint:usetesting // Another user cannot enter t.TempDir.
	must(t, err)
	t.Cleanup(func() { must(t, os.RemoveAll(c.home)) })
	if os.Getuid() == 0 {
		nobody, err := user.Lookup("nobody")
		must(t, err)
		uid, invalidUID := strconv.Atoi(nobody.Uid)
		gid, invalidGID := strconv.Atoi(nobody.Gid)
		must(t, errors.Join(invalidUID, invalidGID, os.Chown(c.home, uid, gid)))
		c.owner = &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
	}
	c.run(t, filepath.Join(c.bin, "initdb"), "-D", "template", "-U", "weir", "-A", "trust", "-E", "UTF8", "--no-locale", "--no-sync",
		"--wal-segsize=1", "-c", "wal_level=logical", "-c", "fsync=off", "-c", "shared_buffers=8MB", "-c", "autovacuum=off",
		"-c", "wal_keep_size=32MB", "-c", "listen_addresses=127.0.0.1", "-c", "unix_socket_directories=", "-c", "wal_retrieve_retry_interval=200ms")
	return c
}

func (c *Cluster) command(program string, args ...string) *exec.Cmd {
	cmd := exec.Command(program, args...)
	cmd.Dir = c.home
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: c.owner}
	return cmd
}

func (c *Cluster) run(t *testing.T, program string, args ...string) {
	t.Helper()
	if out, err := c.command(program, args...).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", program, err, out)
	}
}

// Server is a running server. Its superuser is weir, without a password.
type Server struct {
	Address string
	// Kill ends the server without a shutdown checkpoint.
	Kill func()
}

// Primary starts a server with new data, which runs until t ends. Each setting has the form name=value.
func (c *Cluster) Primary(t *testing.T, name string, settings ...string) *Server {
	t.Helper()
	c.run(t, "cp", "-Rp", "template", name)
	return c.start(t, name, settings)
}

// Standby is like Primary for a standby, which can follow any primary of the cluster that still has its first WAL.
func (c *Cluster) Standby(t *testing.T, name string, settings ...string) *Server {
	t.Helper()
	c.run(t, "cp", "-Rp", "template", name)
	c.run(t, "touch", name+"/standby.signal")
	return c.start(t, name, settings)
}

func (c *Cluster) start(t *testing.T, data string, settings []string) *Server {
	t.Helper()
	s := &Server{Address: ports.Address(t)}
	args := []string{"-D", data, "-p", s.Address[len("127.0.0.1:"):]}
	for _, setting := range settings {
		args = append(args, "-c", setting)
	}
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	must(t, err)
	cmd := c.command(filepath.Join(c.bin, "postgres"), args...)
	ended := make(chan struct{})
	cmd.Stderr = log
	must(t, errors.Join(cmd.Start(), log.Close()))
	go func() { _ = cmd.Wait(); close(ended) }()
	s.Kill = func() { _ = cmd.Process.Signal(syscall.SIGQUIT); <-ended }
	t.Cleanup(func() {
		s.Kill()
		if t.Failed() {
			text, _ := os.ReadFile(log.Name()) // The test has failed already.
			t.Logf("the end of the log of %s:\n%s", data, text[max(len(text)-8000, 0):])
		}
	})
	for deadline := time.After(2 * time.Minute); ; {
		conn, err := pgconn.Connect(t.Context(), "postgres://weir@"+s.Address+"/postgres")
		if err == nil {
			must(t, conn.Close(t.Context()))
			return s
		}
		select {
		case <-ended:
			t.Fatalf("%s has ended", data)
		case <-deadline:
			t.Fatalf("%s has not started: %v", data, err)
		case <-time.After(25 * time.Millisecond):
		}
	}
}
