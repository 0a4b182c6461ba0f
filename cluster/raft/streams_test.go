package raft

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirflow/weir/cluster/registry"
)

// A server whose only snapshot is corrupt must not start with an empty stream catalog: as a leader, it would delete replicas.
func TestCorruptSnapshotKeepsStreamCatalog(t *testing.T) {
	c := newServers(t, nil)
	n := c.start("x")
	_, err := n.Apply(t.Context(), &registry.ClaimStreams{ID: "streams"}, "")
	if err := errors.Join(err, n.Snapshot(t.Context())); err != nil {
		t.Fatal(err)
	}
	c.kill("x")
	files, _ := filepath.Glob(filepath.Join(c.dirs["x"], "snapshots", "*", "state.bin"))
	if len(files) != 1 {
		t.Fatal("the snapshots are", files)
	}
	data, err := os.ReadFile(files[0])
	if err := errors.Join(err, os.WriteFile(files[0], bytes.Replace(data, []byte("streams"), []byte("streamz"), 1), 0o600)); err != nil {
		t.Fatal(err)
	}
	if n, err = openDir(c.dirs["x"]); err == nil {
		t.Error("the server has started with the catalog", n.Registry().View().StreamCatalog(), n.Close())
	} else if !strings.Contains(err.Error(), "snapshot") {
		t.Error(err)
	}
}
