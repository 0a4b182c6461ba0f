package postgres

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/weirflow/weir/connector/confine"
)

// TestConfinedURL checks that a connection string cannot name a file that SQL may not read. It connects to nothing.
func TestConfinedURL(t *testing.T) {
	allowed, other := filepath.Join(t.TempDir(), "pass"), filepath.Join(t.TempDir(), "pass")
	for _, name := range []string{allowed, other} {
		if err := os.WriteFile(name, []byte("*:*:*:*:planted\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	confine.Set(&confine.Policy{Allow: []string{filepath.Dir(allowed)}})
	t.Cleanup(func() { confine.Set(nil) })
	const base = "postgres://ada@127.0.0.1/shop?sslmode=disable&"
	if config, err := parseConfig(base + "passfile=" + allowed); err != nil || config.Password != "planted" {
		t.Errorf("a file in an allowed location: %v", err)
	}
	for _, url := range []string{base + "passfile=" + other, base + "%70assfile=" + other, base + "sslkey=" + other,
		base + "servicefile=" + allowed, "host=127.0.0.1 passfile='" + other + "'"} {
		if _, err := parseConfig(url); !errors.Is(err, confine.ErrDenied) {
			t.Errorf("%s: got %v", url, err)
		}
	}
}
