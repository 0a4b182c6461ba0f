package main

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
)

// servers says how to reach Weir. make cluster writes it to clients.json.
type servers struct {
	HTTP, Kafka, Postgres []string
	// These are files. They are empty for an agent without TLS and tokens.
	CA, Cert, Key, TokenFile string

	dir   string
	token string
	tls   *tls.Config
	agent *exec.Cmd // nil for a cluster
}

// startAgent starts one agent in a temporary directory, on free ports.
func startAgent(weir string) (*servers, error) {
	addresses, err := freeAddresses(3)
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "weir-warehouse-")
	if err != nil {
		return nil, err
	}
	s := &servers{HTTP: []string{"http://" + addresses[0]}, Kafka: addresses[1:2], Postgres: addresses[2:], dir: dir}
	s.agent = exec.Command(weir, "agent", "--dev", "--data-dir", filepath.Join(dir, "data"),
		"--listen-http", addresses[0], "--listen-kafka", addresses[1], "--listen-postgres", addresses[2],
		"--listen-gossip", "127.0.0.1:0", "--listen-rpc", "127.0.0.1:0", "--listen-beam", "")
	s.agent.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // It must outlast Ctrl-C, for the final check.
	log, err := os.Create(s.logFile())
	if err == nil {
		defer log.Close()
		s.agent.Stderr = log
		err = s.agent.Start()
	}
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	return s, nil
}

func freeAddresses(n int) (all []string, err error) {
	for range n {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer l.Close()
		all = append(all, l.Addr().String())
	}
	return all, nil
}

func (s *servers) logFile() string { return filepath.Join(s.dir, "agent.log") }

// close stops the agent and deletes its data. It leaves a cluster as it is.
func (s *servers) close() error {
	if s.agent == nil {
		return nil
	}
	_ = s.agent.Process.Signal(os.Interrupt) // Wait reports an agent that has exited already.
	err := s.agent.Wait()
	if err != nil {
		log, _ := os.ReadFile(s.logFile())
		err = fmt.Errorf("the agent has failed: %w\n%s", err, log[max(len(log)-2000, 0):])
	}
	return errors.Join(err, os.RemoveAll(s.dir))
}

func findCluster(dir string) (*servers, error) {
	s := &servers{dir: dir, tls: &tls.Config{RootCAs: x509.NewCertPool()}}
	text, err := os.ReadFile(filepath.Join(dir, "clients.json"))
	if err != nil {
		return nil, fmt.Errorf("%w; --cluster must be the directory that make cluster prints", err)
	}
	if err := json.Unmarshal(text, s); err != nil {
		return nil, err
	}
	ca, caErr := os.ReadFile(s.CA)
	pair, pairErr := tls.LoadX509KeyPair(s.Cert, s.Key)
	token, tokenErr := os.ReadFile(s.TokenFile)
	s.tls.RootCAs.AppendCertsFromPEM(ca)
	s.tls.Certificates, s.token = []tls.Certificate{pair}, strings.TrimSpace(string(token))
	return s, errors.Join(caErr, pairErr, tokenErr)
}

// databaseURL lists all agents, so that a client connects to whichever is up.
func (s *servers) databaseURL() string {
	options := "sslmode=disable"
	if s.CA != "" {
		options = "sslmode=verify-full&sslrootcert=" + (&url.URL{Path: s.CA}).EscapedPath()
	}
	return "postgres://weir@" + strings.Join(s.Postgres, ",") + "/weir?" + options
}

func (s *servers) suggestions() string {
	psql, page := "psql '"+s.databaseURL()+"'", "weir ui, and open Views"
	if s.agent == nil {
		psql = "PGPASSWORD=$(cat " + s.TokenFile + ") " + psql
	} else {
		page = "open " + s.HTTP[0] + "/ui/views"
	}
	return fmt.Sprintf(`  %s
    SELECT * FROM product_sales ORDER BY revenue DESC;
    UPDATE products SET category = 'breakfast' WHERE name = 'croissant';
    SELECT count(*) FROM order_history;
  %s
`, psql, page)
}
