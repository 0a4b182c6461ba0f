package agent

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/weirflow/weir/cluster/raft"
)

// HasReplicas reports whether the agent of a data directory stores stream replicas.
func HasReplicas(dataDir string) bool {
	_, err := os.Stat(filepath.Join(dataDir, replicasDir))
	return err == nil
}

// Recover turns the data directory of a stopped server into a single-server cluster; see [raft.Recover].
func Recover(dataDir string, dry bool) (raft.Recovery, error) {
	id, err := os.ReadFile(filepath.Join(dataDir, "node-id"))
	if err == nil {
		_, err = os.Stat(filepath.Join(dataDir, "raft"))
	}
	if err != nil {
		return raft.Recovery{}, fmt.Errorf("%s is not the data directory of a server: %w", dataDir, err)
	}
	return raft.Recover(filepath.Join(dataDir, "raft"), strings.TrimSpace(string(id)), dry)
}
