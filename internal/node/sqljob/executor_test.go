package sqljob

import (
	"testing"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/sql/session/host"
)

// TestStateOnDisk checks that a job on a cluster uses the LSM backend, with or without checkpoints.
func TestStateOnDisk(t *testing.T) {
	for _, job := range []api.JobSpec{{}, {State: "s3://bucket/weir"}, {Memory: 1 << 30}} {
		if s := stateOf(&job); s.Backend != host.LSM || s.Location != job.State || job.Memory > 0 && (s.Memory == 0 || s.Memory >= job.Memory) {
			t.Errorf("%+v", s)
		}
	}
}
