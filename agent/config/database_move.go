package config

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/weirflow/weir/connector/confine"
)

// CheckDatabaseDestination returns an error if the databases must not be moved to a directory or bucket.
func (c *Config) CheckDatabaseDestination(location string) (err error) {
	moved := *c
	moved.Database.Storage = location
	wrong := func(key, format string, args ...any) {
		err = errors.Join(err, fmt.Errorf("%s: %s", key, fmt.Sprintf(format, args...)))
	}
	moved.checkDatabase(wrong)
	dir, local := moved.Database.Directory()
	own, _ := c.Database.Directory()
	if !local || dir == filepath.Clean(own) {
		return err
	}
	if data, _ := filepath.Abs(c.DataDir); contains(data, dir) {
		if c.Server.BootstrapExpect != 1 {
			wrong("data_dir", "the other servers cannot reach %s: name a bucket, or a directory that all servers share", dir)
		}
		return err
	}
	// An agent protects only the directory that its own configuration names.
	for _, allowed := range c.SQL.Locations {
		path := strings.TrimPrefix(allowed, "file://")
		if contains(path, dir) || contains(dir, path) || allowed == confine.Anywhere && c.TokenFile != "" {
			wrong("sql.locations", "%q would let SQL read and overwrite %s: list only other directories", allowed, dir)
		}
	}
	return err
}
