package agent

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/weirflow/weir/api"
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
func writeLine(file, line string) error {
	f, err := os.OpenFile(file+".new", os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = io.WriteString(f, line+"\n")
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := os.Rename(file+".new", file); err != nil {
		return err
	}
	dir, err := os.Open(filepath.Dir(file))
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
