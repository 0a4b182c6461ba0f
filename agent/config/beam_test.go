package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestBeamPort: the unauthenticated Beam port must be local, or confirmed with beam.open. A server with existing data
// still starts, and warns.
func TestBeamPort(t *testing.T) {
	const strangers = "listen.beam: anyone who can reach 0.0.0.0:8099 can run any command"
	for _, c := range []struct {
		name           string
		address        string
		open, ran      bool
		worker, tokens bool
		wrong, warns   string
	}{
		{name: "this host", address: "127.0.0.1:8099"},
		{name: "this host, beside tokens", address: "localhost:8099", tokens: true, warns: "users of this host need no token at localhost:8099"},
		{name: "nowhere", tokens: true},
		{name: "everywhere", address: "0.0.0.0:8099", wrong: strangers, warns: strangers},
		{name: "everywhere, beside tokens", address: "0.0.0.0:8099", tokens: true, wrong: strangers, warns: strangers},
		{name: "a name", address: "host1:8099", wrong: "anyone who can reach host1:8099", warns: "anyone who can reach host1:8099"},
		{name: "meant", address: "0.0.0.0:8099", tokens: true, open: true},
		{name: "has run before", address: "0.0.0.0:8099", tokens: true, ran: true, warns: strangers},
		{name: "a worker does not listen", address: "0.0.0.0:8099", worker: true},
		{name: "no port", address: "0.0.0.0", wrong: `listen.beam: "0.0.0.0" is not host:port`, warns: "anyone who can reach"},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := Default()
			l.DataDir, l.Listen.Beam, l.Beam.Open = t.TempDir(), c.address, c.open
			l.Server = (Server{Enabled: true, BootstrapExpect: 1})
			if c.worker {
				l.Server, l.Join = Server{}, []string{"10.0.0.1:7471"}
			}
			if c.tokens {
				l.TLS, l.TokenFile = TLS{"ca", "c", "k"}, "t"
			}
			if c.ran {
				if err := os.Mkdir(filepath.Join(l.DataDir, "raft"), 0o700); err != nil {
					t.Fatal(err)
				}
			}
			err := l.Check()
			if c.wrong == "" && err != nil || c.wrong != "" && (err == nil || !strings.Contains(err.Error(), c.wrong)) {
				t.Errorf("got %v, want %q", err, c.wrong)
			}
			if got := strings.Join(l.Warnings(), "\n"); c.warns == "" && got != "" || !strings.Contains(got, c.warns) {
				t.Errorf("warns of %q, not %q", got, c.warns)
			}
		})
	}
}
