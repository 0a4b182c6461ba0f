package scrape

import (
	"errors"
	"fmt"

	"github.com/weirflow/weir/api"
)

// AwaitCDC waits until the statistics of the job's first CDC source satisfy ok, and returns them.
func (j *Job) AwaitCDC(ok func(api.CDCStats) bool) (stats api.CDCStats) {
	j.t.Helper()
	j.Until(func() error {
		for _, o := range j.Stats().Operators {
			if o.CDC == nil {
				continue
			}
			if stats = *o.CDC; !ok(stats) {
				return fmt.Errorf("source %s has the unexpected statistics %+v", o.Name, stats)
			}
			return nil
		}
		return errors.New("no operator has CDC statistics")
	})
	return stats
}
