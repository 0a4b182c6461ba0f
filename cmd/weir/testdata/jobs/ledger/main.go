// Command ledger runs the pipeline of package ledger, with the problem that its flags choose.
package main

import (
	"flag"
	"os"
	"time"

	"github.com/weirflow/weir/internal/test/kit/ledger"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
)

func main() {
	var o ledger.Options
	flag.Float64Var(&o.Rate, "rate", 500, "`N` transfers per second")
	flag.BoolVar(&o.Timed, "timed", false, "use event time")
	flag.BoolVar(&o.Skew, "skew", false, "have one hot key")
	flag.StringVar(&o.Slow, "slow", "", "the slow `OPERATOR`")
	flag.DurationVar(&o.Sleep, "sleep", 0, "sleep for `DURATION` per record")
	flag.IntVar(&o.Burn, "burn", 0, "compute `N` hashes per record")
	hang := flag.String("hang-if", "", "remove `FILE` and block for ever in book, as soon as the file exists")
	run.Main("ledger", func(p *sdk.Pipeline) error {
		if *hang != "" {
			o.Hook = func(int64) {
				if os.Remove(*hang) == nil {
					time.Sleep(1000 * time.Hour)
				}
			}
		}
		o.Build(p)
		return nil
	})
}
