package config

import (
	"encoding/base64"
	"fmt"
	"strings"

	"github.com/weirflow/weir/cluster/certs"
)

// Bounds of a file with keys.
const (
	gossipKeySize = 32
	maxGossipKeys = 2
)

// GossipKeys reads the file of gossip.key_file: a key on each line, in base64; empty lines
// and those that begin with # are left out. The first one is for sending.
func GossipKeys(file string) ([][]byte, error) {
	if err := certs.CheckPrivate(file); err != nil {
		return nil, fmt.Errorf("config: gossip.key_file: %w", err)
	}
	data, err := readFile(file)
	if err != nil {
		return nil, err
	}
	var all [][]byte
	number := 0
	for line := range strings.SplitSeq(string(data), "\n") {
		number++
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		k, err := base64.StdEncoding.DecodeString(line)
		if err != nil || len(k) != gossipKeySize {
			return nil, fmt.Errorf("config: gossip.key_file: line %d of %s is not %d bytes in base64: weir gossip keys create generates a key", number, file, gossipKeySize)
		}
		all = append(all, k)
	}
	switch {
	case len(all) == 0:
		return nil, fmt.Errorf("config: gossip.key_file: %s holds no key", file)
	case len(all) > maxGossipKeys:
		return nil, fmt.Errorf("config: gossip.key_file: %s holds more than %d keys", file, maxGossipKeys)
	}
	return all, nil
}
