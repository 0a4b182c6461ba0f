// Package server runs the servers of scripts/ for a benchmark. The working directory must be the root of a checkout.
package server

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
)

// Server is a running server that listens on free ports.
type Server struct {
	Address string // as its script prints it

	script, dir string
	env         []string
}

// KafkaVersion is the version that scripts/kafka/broker runs.
const KafkaVersion = "4.4.0"

// Kafka starts a broker without data, and also returns its process id. The heap is in MB. A property is NAME=VALUE.
func Kafka(ctx context.Context, heap int, properties ...string) (s *Server, pid int, err error) {
	s = &Server{script: "scripts/kafka/broker", dir: ".cache/peers/kafka",
		env: []string{"KAFKA_BENCHMARK=1", fmt.Sprint("KAFKA_HEAP=", heap), "KAFKA_PROPERTIES=" + strings.Join(properties, "\n")}}
	if err := s.start(ctx); err != nil {
		return s, 0, err
	}
	pid, err = readPID(s.dir + "/broker.pid")
	return s, pid, err
}

// Postgres starts a server without data. Servers that run at the same time need different names.
func Postgres(ctx context.Context, name string) (*Server, error) {
	s := &Server{script: "scripts/postgres/server", dir: ".cache/peers/postgres-" + name, env: []string{"POSTGRES_BENCHMARK=1"}}
	return s, s.start(ctx)
}

// Postmaster returns the process id of a server that [Postgres] has started.
func (s *Server) Postmaster() (int, error) {
	home, err := os.ReadFile(s.dir + "/data")
	if err != nil {
		return 0, err
	}
	return readPID(strings.TrimSpace(string(home)) + "/data/postmaster.pid")
}

// Close ends the server and deletes its data. Call it even if the start has failed.
func (s *Server) Close() error {
	_, err := s.run(context.Background(), "clear")
	return err
}

func (s *Server) start(ctx context.Context) (err error) {
	// A script that is interrupted would leave a server that Close cannot find.
	ctx = context.WithoutCancel(ctx)
	if _, err = s.run(ctx, "clear"); err == nil {
		s.Address, err = s.run(ctx, "start")
	}
	return err
}

func (s *Server) run(ctx context.Context, action string) (string, error) {
	cmd := exec.CommandContext(ctx, s.script, action, s.dir)
	var stderr strings.Builder
	cmd.Env = append(os.Environ(), s.env...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", cmd, err, &stderr)
	}
	return strings.TrimSpace(string(out)), nil
}

func readPID(file string) (pid int, err error) {
	text, err := os.ReadFile(file)
	if err == nil {
		_, err = fmt.Sscan(string(text), &pid)
	}
	return pid, err
}
