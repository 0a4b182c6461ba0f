package main

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/weirflow/weir/agent"
	"github.com/weirflow/weir/agent/config"
)

// TestAgentScripts runs testdata/agent: commands that speak to an agent which is a cluster by
// itself, and starts real programs.
func TestAgentScripts(t *testing.T) {
	runScripts(t, "testdata/agent", scriptCmds{"agent": startAgent, "metric": awaitMetric, "append": appendFile, "expand": expandWork}, nil)
}

// expandWork replaces $WORK in files with the script's directory: expand FILE...
func expandWork(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) == 0 {
		ts.Fatalf("usage: expand FILE...")
	}
	for _, name := range args {
		ts.Check(os.WriteFile(ts.MkAbs(name), []byte(strings.ReplaceAll(ts.ReadFile(name), "$WORK", ts.Getenv("WORK"))), 0o600))
	}
}

// running ends the agents of scripts.
var running sync.Map // *testscript.TestScript: func()

// startAgent runs an agent as weir agent --dev does, at ports that are free, until the script
// or "agent end" ends it, and puts its address into WEIR_ADDRESS.
func startAgent(ts *testscript.TestScript, neg bool, args []string) {
	if end, ok := running.LoadAndDelete(ts); ok && len(args) == 1 && args[0] == "end" {
		end.(func())()
		return
	}
	streams := len(args) == 1 && args[0] == "streams"
	if neg || len(args) > 0 && !streams {
		ts.Fatalf("usage: agent [streams], or agent end where there is one")
	}
	// The directory is relative, as it is by itself; programs run in others.
	here, err := os.Getwd()
	ts.Check(err)
	data, err := filepath.Rel(here, ts.MkAbs("data"))
	ts.Check(err)
	c := config.Default()
	c.Name, c.DataDir, c.Slots = "host1", data, 2
	c.Listen.HTTP, c.Listen.RPC, c.Listen.Gossip = "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0"
	c.Server.Enabled, c.Server.BootstrapExpect = true, 1
	if streams {
		c.Listen.Kafka, c.Streams.MinFree = "127.0.0.1:0", 0
	}
	if _, err := os.Stat(ts.MkAbs("secrets")); err == nil {
		c.SecretsDir = ts.MkAbs("secrets")
	}
	exe, err := os.Executable()
	ts.Check(err)
	a, err := agent.Open(agent.Options{Config: c, Version: "0.1.0", Program: exe})
	ts.Check(err)
	ctx, cancel := context.WithCancel(context.Background())
	over := make(chan error, 1)
	go func() { over <- a.Run(ctx) }()
	end := sync.OnceFunc(func() {
		cancel()
		if err := <-over; err != nil {
			ts.Logf("agent: %v", err)
		}
	})
	running.Store(ts, end)
	ts.Defer(func() {
		running.Delete(ts)
		end()
	})
	ts.Setenv("WEIR_ADDRESS", a.Node().HTTP)
}
