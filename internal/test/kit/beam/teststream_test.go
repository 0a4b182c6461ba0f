package beam_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/apache/beam/sdks/v2/go/pkg/beam"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/core/graph/window"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/core/graph/window/trigger"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/register"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/testing/teststream"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/transforms/stats"

	beamtest "github.com/weirflow/weir/internal/test/kit/beam"
)

// showPane tells of a pane by its sum.
func showPane(p beam.PaneInfo, _ string, all func(*int) bool) string {
	sum, n := 0, 0
	for all(&n) {
		sum += n
	}
	return fmt.Sprintf("%d: %d %d", p.Index, sum, p.Timing)
}

func single(n int) (string, int) { return "k", n }

func init() {
	register.Function3x1(showPane)
	register.Function1x2(single)
}

// TestTestStream plays events: each finds what those before it have done, and processing time
// where they have left it.
func TestTestStream(t *testing.T) {
	for _, c := range []struct {
		name   string
		events func(*teststream.Config) error
		on     trigger.Trigger
		want   []string
	}{
		{"watermark", func(c *teststream.Config) error {
			return errors.Join(c.AddElements(1000, 1, 2), c.AdvanceWatermark(10_000), c.AddElements(2000, 4), c.AdvanceWatermark(11_000), c.AddElements(12_000, 8))
		}, trigger.Default(), []string{"0: 3 1", "1: 4 2", "0: 8 1"}},
		{"clock is short of it", func(c *teststream.Config) error {
			c.AdvanceProcessingTime(100)
			err := c.AddElements(1000, 1, 2)
			c.AdvanceProcessingTime(4999)
			return errors.Join(err, c.AddElements(1500, 4))
		}, trigger.Repeat(trigger.AfterProcessingTime().PlusDelay(5 * time.Second)), []string{"0: 7 1"}},
		{"clock", func(c *teststream.Config) error {
			err := c.AddElements(1000, 1, 2)
			c.AdvanceProcessingTime(5000)
			return errors.Join(err, c.AddElements(1500, 4))
		}, trigger.Repeat(trigger.AfterProcessingTime().PlusDelay(5 * time.Second)), []string{"0: 3 0", "1: 4 1"}},
	} {
		for _, parallelism := range []int{1, 3} {
			t.Run(fmt.Sprintf("%s/%d", c.name, parallelism), func(t *testing.T) {
				j := &beamtest.Job{Pipeline: beam.NewPipeline(), Parallelism: parallelism}
				s := j.Pipeline.Root()
				events := teststream.NewConfig()
				if err := c.events(&events); err != nil {
					t.Fatal(err)
				}
				in := beam.WindowInto(s, window.NewFixedWindows(10*time.Second), teststream.Create(s, events), beam.Trigger(c.on),
					beam.PanesDiscard(), beam.AllowedLateness(time.Minute))
				collect(s, beam.ParDo(s, showPane, beam.GroupByKey(s, beam.ParDo(s, single, in))))
				same(t, run(t, j), c.want...)
			})
		}
	}
}

func showSum(p beam.PaneInfo, w beam.Window, n int) string {
	return fmt.Sprintf("%d until %d", n, w.MaxTimestamp()/1000)
}

func init() { register.Function3x1(showSum) }

// TestTriggeredSums has sums of windows by each trigger. Sums are of all that came: partial ones
// must not be taken for single elements.
func TestTriggeredSums(t *testing.T) {
	for _, c := range []struct {
		name   string
		on     trigger.Trigger
		events func(*teststream.Config) error
		want   []string
	}{
		{"count", trigger.AfterCount(2), func(c *teststream.Config) error {
			return errors.Join(c.AddElements(1000, 1, 2, 3), c.AdvanceWatermark(2000), c.AddElements(6000, 4, 5), c.AdvanceWatermark(10000),
				c.AddElements(52000, 10), c.AdvanceWatermark(53000))
		}, []string{"3 until 9", "10 until 59"}},
		{"or finally", trigger.OrFinally(trigger.Always(), trigger.AfterCount(2)), func(c *teststream.Config) error {
			return errors.Join(c.AddElements(1000, 1, 2, 3), c.AdvanceWatermark(11000), c.AddElements(12000, 5, 8))
		}, []string{"1 until 9", "2 until 9", "5 until 19", "8 until 19"}},
		{"synchronised", trigger.Repeat(trigger.AfterSynchronizedProcessingTime()), func(c *teststream.Config) error {
			return errors.Join(c.AddElements(1000, 1, 2, 3), c.AdvanceWatermark(11000), c.AddElements(12000, 5, 8))
		}, []string{"6 until 9", "13 until 19"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			j := &beamtest.Job{Pipeline: beam.NewPipeline(), Parallelism: 1}
			s := j.Pipeline.Root()
			events := teststream.NewConfig()
			if err := c.events(&events); err != nil {
				t.Fatal(err)
			}
			in := beam.WindowInto(s, window.NewFixedWindows(10*time.Second), teststream.Create(s, events), beam.Trigger(c.on), beam.PanesDiscard())
			collect(s, beam.ParDo(s, showSum, stats.Sum(s, in)))
			same(t, run(t, j), c.want...)
		})
	}
}
