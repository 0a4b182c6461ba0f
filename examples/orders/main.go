// Command orders computes the dashboard of a shop that sells in several currencies: revenue by region and minute, and
// the best-selling products. The same pipeline runs over last month's files, over a watched directory, or over the
// files and then the directory. See README.md.
package main

import (
	"flag"
	"time"

	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
)

func main() {
	var c config
	flag.StringVar(&c.history, "history", "", "read historical orders and rates from `DIR` (default without --live: examples/orders/testdata/february)")
	flag.StringVar(&c.live, "live", "", "watch `DIR` for new orders and rates")
	flag.StringVar(&c.customers, "customers", "examples/orders/testdata/customers.json", "`FILE` with the data of the simulated customer service")
	flag.DurationVar(&c.latency, "latency", 5*time.Millisecond, "latency of the simulated customer service")
	flag.StringVar(&c.output, "output", "", "also write the results to `DIR`, as JSON Lines")
	run.Main("orders", func(p *sdk.Pipeline) error {
		if c.history == "" && c.live == "" {
			c.history = "examples/orders/testdata/february"
		}
		return build(p, c)
	})
}
