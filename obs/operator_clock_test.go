package obs_test

import (
	"testing"
	"time"

	"github.com/weirflow/weir/obs"
)

// BenchmarkOperatorClock measures what passing one batch to a chained operator costs: a switch there and back.
func BenchmarkOperatorClock(b *testing.B) {
	task := &obs.Task{}
	task.Clock(&obs.Operator{})
	chained := task.Clock(&obs.Operator{})
	task.Begin(time.Now())
	b.ReportAllocs()
	for b.Loop() {
		chained.Enter().Enter()
	}
}
