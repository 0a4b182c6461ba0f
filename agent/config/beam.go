package config

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/weirflow/weir/web"
)

// The clients of Apache Beam have neither certificates nor tokens (DefaultDial in the Go SDK's grpcx/dial.go), and a pipeline
// may name any command as its worker. So whoever reaches listen.beam runs what he likes in the cluster.
//
// An address that other hosts reach has to be meant: beam.open says so, and without it a server does not start. One that has
// run before goes on, with a warning: until there was beam.open, to name the address was all that it took, and a cluster must
// not be gone after an upgrade.

// strangers says what is wrong with listen.beam, "" if nothing is.
func (c *Config) strangers() string {
	if !c.Server.Enabled || c.Listen.Beam == "" || c.Beam.Open || web.Exposure(web.Listen{Address: c.Listen.Beam}) == nil {
		return ""
	}
	return fmt.Sprintf("anyone who can reach %s can run any command in the cluster, because Beam clients have no certificates or tokens: "+
		"listen on 127.0.0.1 and connect with ssh -L 8099:127.0.0.1:8099 HOST, or set beam.open: true to accept the risk", c.Listen.Beam)
}

// ran reports whether there is something of a server that has run.
func (c *Config) ran() bool {
	_, err := os.Stat(filepath.Join(c.DataDir, "raft"))
	return err == nil
}

func (c *Config) checkBeam(wrong func(key, format string, args ...any)) {
	if text := c.strangers(); text != "" && !c.ran() {
		wrong("listen.beam", "%s", text)
	}
}

// Warnings returns one line for each risky setting that the user should know about.
func (c *Config) Warnings() (all []string) {
	if text := c.strangers(); text != "" {
		all = append(all, "listen.beam: "+text)
	}
	if c.Server.Enabled && c.Listen.Beam != "" && !c.Beam.Open && c.TokenFile != "" && len(all) == 0 {
		all = append(all, fmt.Sprintf("listen.beam: users of this host need no token at %s, and may run any command in the cluster: "+
			"leave it empty, or set beam.open: true to accept the risk", c.Listen.Beam))
	}
	return all
}
