package run

import (
	"testing"
	"time"

	"github.com/weirflow/weir/flow"
)

// What is not set of the budget has its default: without a time it would be no limit.
func TestRestartBudget(t *testing.T) {
	lost := &flow.Failure{Domain: flow.DomainExternal, Retryable: true, Message: "lost"}
	for most, r := range map[int]Restart{3: {Most: 3}, 20: {Window: time.Hour}} {
		p, n := r.policy(), 0
		for p.Decide(1, lost).Restart {
			n++
			if n > 50 {
				break
			}
		}
		if n != most {
			t.Errorf("%+v: %d restarts", r, n)
		}
	}
}
