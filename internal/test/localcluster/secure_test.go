package localcluster

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/weirflow/weir/agent/config"
)

// TestSecureClusterTakesNoPipelines: Beam's clients have neither certificates nor tokens, and would be let in all the same.
func TestSecureClusterTakesNoPipelines(t *testing.T) {
	for _, secure := range []bool{false, true} {
		dir := t.TempDir()
		c := &Cluster{o: Options{Secure: secure, Servers: 1, Host: func(int) string { return "127.0.0.1" }}, dir: dir, servers: 1}
		n := &Node{Name: "server1", Server: true, c: c, dir: filepath.Join(dir, "server1")}
		c.nodes = []*Node{n}
		if err := os.Mkdir(n.dir, 0o700); err != nil {
			t.Fatal(err)
		}
		if err := n.place(); err != nil {
			t.Fatal(err)
		}
		if err := n.writeConfig(); err != nil {
			t.Fatal(err)
		}
		l, err := config.Load(config.Inputs{File: n.ConfigPath()})
		if err != nil {
			t.Fatal(err)
		}
		if err := l.Check(); err != nil || secure != (l.Listen.Beam == "") || l.Listen.Beam != n.Beam {
			t.Errorf("secure %t: pipelines are taken at %q, %v", secure, l.Listen.Beam, err)
		}
	}
}
