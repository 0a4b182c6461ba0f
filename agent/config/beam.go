package config

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/weirflow/weir/web"
)

// Apache Beam clients have neither certificates nor tokens (DefaultDial in the Go SDK's grpcx/dial.go), and a pipeline
// may name any command as its worker. So anyone who can reach listen.beam can run any command in the cluster.
//
// An address that other hosts can reach must therefore be confirmed with beam.open, or the server does not start. A
// server with existing Raft data starts with a warning instead: older releases did not require beam.open, and an
// upgrade must not take a cluster down.

// beamExposure describes the risk of an unconfirmed public listen.beam, or returns "".
func (c *Config) beamExposure() string {
	if !c.Server.Enabled || c.Listen.Beam == "" || c.Beam.Open || web.Exposure(web.Listen{Address: c.Listen.Beam}) == nil {
		return ""
	}
	return fmt.Sprintf("anyone who can reach %s can run any command in the cluster, because Beam clients have no certificates or tokens: "+
		"listen on 127.0.0.1 and connect with ssh -L 8099:127.0.0.1:8099 HOST, or set beam.open: true to accept the risk", c.Listen.Beam)
}

// hasRaftData reports whether a server has run with this data directory before.
func (c *Config) hasRaftData() bool {
	_, err := os.Stat(filepath.Join(c.DataDir, "raft"))
	return err == nil
}

func (c *Config) checkBeam(wrong func(key, format string, args ...any)) {
	if text := c.beamExposure(); text != "" && !c.hasRaftData() {
		wrong("listen.beam", "%s", text)
	}
}

// Warnings returns one line for each risky setting that the user should know about.
func (c *Config) Warnings() (all []string) {
	if text := c.beamExposure(); text != "" {
		all = append(all, "listen.beam: "+text)
	}
	if c.Server.Enabled && c.Listen.Beam != "" && !c.Beam.Open && c.TokenFile != "" && len(all) == 0 {
		all = append(all, fmt.Sprintf("listen.beam: users of this host need no token at %s, and may run any command in the cluster: "+
			"leave it empty, or set beam.open: true to accept the risk", c.Listen.Beam))
	}
	return all
}
