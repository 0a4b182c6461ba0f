package agent

import (
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/internal/base/atomicfile"
)

// nodeID reads the agent's id, or creates it.
func nodeID(file, name string) (api.NodeID, error) {
	b, err := os.ReadFile(file)
	if err == nil && len(strings.TrimSpace(string(b))) > 0 {
		return api.NodeID(strings.TrimSpace(string(b))), nil
	}
	if err != nil && !os.IsNotExist(err) {
		return "", err
	}
	id := name + "-" + randomText()
	return api.NodeID(id), writeLine(file, id)
}

// nextLife durably increments the agent's incarnation number, by which the leader detects a restart.
func nextLife(file string) (uint64, error) {
	var was uint64
	b, err := os.ReadFile(file)
	if err == nil {
		was, err = strconv.ParseUint(strings.TrimSpace(string(b)), 10, 64)
	}
	if err != nil && !os.IsNotExist(err) {
		return 0, fmt.Errorf("reading the agent's start count from %s: %w; if the file is corrupt, remove everything but streams from the agent's data directory", file, err)
	}
	return was + 1, writeLine(file, strconv.FormatUint(was+1, 10))
}

// writeLine replaces a file's content atomically and durably, so a full disk leaves the old content intact.
func writeLine(file, line string) error { return atomicfile.WriteFile(file, []byte(line+"\n"), 0o600) }
