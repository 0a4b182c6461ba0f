package run

import (
	"fmt"
	"os"
	"time"

	"github.com/weirflow/weir/api"
)

// ScheduledTime returns the time for which a cron schedule started this run, with the offset of the schedule's time zone.
// All executors of the run get the same time, also if the run starts late or is restarted. Use it instead of [time.Now]
// to choose the input and output of a run.
//
// It reads the environment variable WEIR_SCHEDULED_TIME, which you can also set yourself for a local run or from an
// external scheduler. It returns an error if the variable is not set or is not in RFC 3339 format.
func ScheduledTime() (time.Time, error) {
	text := os.Getenv(api.ScheduledTimeEnv)
	t, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return t, fmt.Errorf("the job needs a scheduled time, and %s is %.40q: submit the job with --schedule, "+
			"or set the variable to a time such as 2026-03-01T02:00:00Z", api.ScheduledTimeEnv, text)
	}
	return t, nil
}
