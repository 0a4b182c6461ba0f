package scheduler

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/flow"
)

// TestUnreadSplits: of splits without an end that are dealt on demand some are never read, which is said after a
// minute. Where splits end, however late, they are only waited for.
func TestUnreadSplits(t *testing.T) {
	for _, ends := range []bool{false, true} {
		bubble(t, map[bool]string{false: "endless", true: "slow"}[ends], func(t *testing.T) {
			c := setup{parallelism: 2, discover: all("a", "b", "c", "d")}.make(t)
			said := make(chan string, 10)
			c.opt.Listener.Told = func(op flow.OperatorID, text string) { said <- string(op) + ": " + text }
			c.cur.sources["src"].op.Unbounded = true
			c.hold["split"] = true
			done := c.begin(t)
			time.Sleep(59 * time.Second)
			if ends {
				c.read(api.Task{Chain: "src"}, "a")
			}
			synctest.Wait()
			if len(said) > 0 {
				t.Errorf("told %q after less than a minute", <-said)
			}
			time.Sleep(time.Hour)
			synctest.Wait()
			var told []string
			for len(said) > 0 {
				told = append(told, <-said)
			}
			if ends && len(told) > 0 || !ends && (len(told) != 1 || !strings.HasPrefix(told[0], "src: 2 of 4 splits have been unassigned for 1m0s") || !strings.Contains(told[0], "operator.AssignSpread")) {
				t.Errorf("told %q", told)
			}
			c.Cancel()
			<-done
		})
	}
}
