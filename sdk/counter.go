package sdk

import "github.com/weirflow/weir/obs"

// Counter is a user-defined metric that only increases; see [NewCounter]. Inc and Add neither allocate nor lock, and
// any goroutine may call them.
type Counter = obs.Counter

// NewCounter returns the pipeline's counter with the given name, and creates it if necessary. Create counters while
// you build the pipeline, and use them in any of its functions:
//
//	refunds := sdk.NewCounter(p, "refunds")
//	sdk.Update(orders, func(o *Order) {
//		if o.Cents < 0 {
//			refunds.Inc()
//		}
//	})
//
// Counters appear in the web UI, in the job's statistics, and in Prometheus as
// weir_user_counter_total{counter="refunds"}. They are metrics, not state: a counter starts at 0 in each process, and
// records that are replayed after a failure are counted again.
//
// A name begins with a letter and consists of at most 64 letters, digits, underscores, dots and hyphens. A pipeline can
// have 100 counters, and does not start if it breaks either rule. A counter that breaks one while the job is running
// is reported under the name "_rejected".
func NewCounter(p *Pipeline, name string) *Counter { return p.counters.Get(name) }

// Counters returns the values of the pipeline's counters in this process, by name. Unlike the pipeline's other methods,
// it may be called from any goroutine.
func (p *Pipeline) Counters() map[string]uint64 { return p.counters.Values() }
