package jobservice

import (
	"errors"
	"log/slog"
	"time"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"

	"github.com/weirflow/weir/beam/artifact"
)

// Config says what a service works with, and how much it keeps.
type Config struct {
	// Runner runs the jobs. Needed.
	Runner Runner
	// Artifacts stages what they depend on. Needed.
	Artifacts *artifact.Service
	// Store keeps their records. Nil keeps them only as long as the process lives.
	Store Store
	// Endpoint is where clients find the artifact staging service, host:port. The default
	// is what a client has called this service by, as it can reach that.
	Endpoint string
	// Check may refuse what can't run here, though the pipeline is well: environments that
	// can't be started. Nil refuses nothing.
	Check func(*pipepb.Pipeline, Options) error
	// Restored is called when the store was read and the artifacts of its jobs are known:
	// others that lie about are nobody's. Nil does nothing.
	Restored func()
	// Prepared is how many preparations wait to be run, and PreparedBytes how large their
	// pipelines are together; the oldest are forgotten first, and each after PreparedTime.
	// 100, 256 MiB, one hour.
	Prepared      int
	PreparedBytes int
	PreparedTime  time.Duration
	// Ended, EndedBytes and EndedTime are the same for jobs that have ended. 200, 256 MiB,
	// seven days.
	Ended      int
	EndedBytes int
	EndedTime  time.Duration
	// History is how many bytes of messages are kept of a job. 1 MiB.
	History int
	// Timeout is how long the runner and the store have for one request. One minute.
	Timeout time.Duration
	// Retry is the first wait before the runner or the store is asked again; it doubles up
	// to 30 times that. One second.
	Retry time.Duration
	// Log gets what concerns no client. Nil drops it.
	Log *slog.Logger
}

// EnsureDefaults fills what is zero.
func (c *Config) EnsureDefaults() {
	set(&c.Prepared, 100)
	set(&c.PreparedBytes, 256<<20)
	set(&c.PreparedTime, time.Hour)
	set(&c.Ended, 200)
	set(&c.EndedBytes, 256<<20)
	set(&c.EndedTime, 7*24*time.Hour)
	set(&c.History, 1<<20)
	set(&c.Timeout, time.Minute)
	set(&c.Retry, time.Second)
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	if c.Store == nil {
		c.Store = noStore{}
	}
}

func set[T comparable](v *T, value T) {
	var zero T
	if *v == zero {
		*v = value
	}
}

// Validate refuses what can't work.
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
