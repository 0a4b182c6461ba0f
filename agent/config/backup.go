package config

import (
	"path/filepath"
	"strings"
	"time"

	"github.com/weirflow/weir/checkpoint/store/object"
)

// Backup configures the incremental backups that the leader takes.
type Backup struct {
	Location    string   `yaml:"location" about:"absolute directory or bucket URL to which the leader writes incremental backups of the whole cluster, the same on all servers; empty schedules none"`
	Interval    Duration `yaml:"interval" about:"time between two scheduled backups"`
	Retention   Duration `yaml:"retention" about:"age at which a backup in backup.location is deleted; the latest one is always kept"`
	ExcludeJobs []string `yaml:"exclude_jobs" about:"jobs and schedules that the scheduled backups omit, such as those whose checkpoints the servers cannot read"`
}

// Directory returns backup.location if that is a directory.
func (b *Backup) Directory() (path string, local bool) {
	path = strings.TrimPrefix(b.Location, "file://")
	return path, path != "" && !strings.Contains(path, "://")
}

func (c *Config) checkBackup(wrong func(key, format string, args ...any)) {
	b := &c.Backup
	dir, local := b.Directory()
	switch {
	case b.Location == "":
		return
	case local && !filepath.IsAbs(dir), !local && !object.IsURL(b.Location), strings.HasPrefix(b.Location, "weir:"):
		wrong("backup.location", "%q must be an absolute path or the URL of a bucket", b.Location)
	case !local:
		c.checkPrivateBucket("backup.location", b.Location, wrong)
	}
	if time.Duration(b.Interval) < time.Second {
		wrong("backup.interval", "%s must be at least 1s", b.Interval)
	}
	if b.Retention < b.Interval {
		wrong("backup.retention", "%s must be at least backup.interval, which is %s", b.Retention, b.Interval)
	}
}
