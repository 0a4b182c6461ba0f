package jobservice

import (
	"cmp"
	"errors"
	"log/slog"
	"time"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"

	"github.com/weirflow/weir/beam/artifact"
)

// Config has the dependencies and the retention limits of a Service.
type Config struct {
	// Runner runs the jobs. Required.
	Runner Runner
	// Artifacts stages their dependencies. Required.
	Artifacts *artifact.Service
	// Store persists their records. If it is nil, records last only as long as the process.
	Store Store
	// Check may reject a valid pipeline that cannot run here, for example because an environment cannot be started.
	// Optional.
	Check func(*pipepb.Pipeline, Options) error
	// Prepared and PreparedBytes limit the number and the total size of preparations that have not been run; the oldest
	// are evicted first. Each expires after PreparedTime. Defaults: 100, 256 MiB, one hour.
	Prepared      int
	PreparedBytes int
	PreparedTime  time.Duration
	// Ended, EndedBytes and EndedTime are the same limits for jobs that have ended. Defaults: 200, 256 MiB, seven days.
	Ended      int
	EndedBytes int
	EndedTime  time.Duration
	// History limits the retained messages of a job, in bytes. Default: 1 MiB.
	History int
	// Timeout limits one request to the runner or the store. Default: one minute.
	Timeout time.Duration
	// Retry is the initial backoff for requests to the runner or the store. It doubles up to 30 times that value.
	// Default: one second.
	Retry time.Duration
	// Log receives the messages that are not meant for a client. If it is nil, they are dropped.
	Log *slog.Logger
}

// EnsureDefaults sets the defaults of zero fields.
func (c *Config) EnsureDefaults() {
	c.Prepared = cmp.Or(c.Prepared, 100)
	c.PreparedBytes = cmp.Or(c.PreparedBytes, 256<<20)
	c.PreparedTime = cmp.Or(c.PreparedTime, time.Hour)
	c.Ended = cmp.Or(c.Ended, 200)
	c.EndedBytes = cmp.Or(c.EndedBytes, 256<<20)
	c.EndedTime = cmp.Or(c.EndedTime, 7*24*time.Hour)
	c.History = cmp.Or(c.History, 1<<20)
	c.Timeout = cmp.Or(c.Timeout, time.Minute)
	c.Retry = cmp.Or(c.Retry, time.Second)
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	if c.Store == nil {
		c.Store = noStore{}
	}
}

// Validate rejects an invalid configuration.
func (c *Config) Validate() error {
	if c.Runner == nil || c.Artifacts == nil {
		return errors.New("jobservice: the configuration has no runner, or no artifact service")
	}
	if c.Prepared < 0 || c.PreparedBytes < 0 || c.PreparedTime < 0 || c.Ended < 0 || c.EndedBytes < 0 || c.EndedTime < 0 ||
		c.History < 0 || c.Timeout < 0 || c.Retry < 0 {
		return errors.New("jobservice: a count, size or duration is negative")
	}
	return nil
}
