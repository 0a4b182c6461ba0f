package config

import (
	"encoding/base64"
	"fmt"
	"strings"

	"github.com/weirflow/weir/cluster/certs"
)

// Limits of a key file.
const (
	gossipKeySize = 32
	maxGossipKeys = 2
)

// GossipKeys reads the file of gossip.key_file, which has one base64 key per line. Empty lines and lines that begin
// with # are skipped. The first key encrypts outgoing messages.
func GossipKeys(file string) ([][]byte, error) {
	return readKeys("gossip.key_file", file, maxGossipKeys)
}

// DatabaseKey reads the file of database.secret_key_file, which has the same form and one key.
func DatabaseKey(file string) ([]byte, error) {
	all, err := readKeys("database.secret_key_file", file, 1)
	if err != nil {
		return nil, err
	}
	return all[0], nil
}

func readKeys(key, file string, most int) ([][]byte, error) {
	if err := certs.CheckPrivate(file); err != nil {
		return nil, fmt.Errorf("config: %s: %w", key, err)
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
			return nil, fmt.Errorf("config: %s: line %d of %s is not %d bytes in base64: weir gossip keys create generates a key", key, number, file, gossipKeySize)
		}
		all = append(all, k)
	}
	switch {
	case len(all) == 0:
		return nil, fmt.Errorf("config: %s: %s holds no key", key, file)
	case len(all) > most:
		return nil, fmt.Errorf("config: %s: %s holds more than %d keys", key, file, most)
	}
	return all, nil
}
