// Command job is the program of package upgrade: it is built from the release and from what is
// there now, and both are the same job.
package main

import (
	"flag"

	"github.com/weirflow/weir/internal/test/system/upgrade"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
)

func main() {
	var c upgrade.Config
	flag.StringVar(&c.Dir, "dir", ".", "read the input below `DIR`, and write results there")
	flag.Int64Var(&c.Events, "events", 1000, "have each source make `N` events")
	flag.BoolVar(&c.Watch, "watch", false, "watch the folder of the input")
	flag.DurationVar(&c.Rest, "rest", 0, "rest for so long at each 16 events that are read, until there is a file DIR/go")
	flag.DurationVar(&c.Slow, "slow", 0, "rest for so long at each 16 events behind an exchange")
	flag.Int64Var(&c.Most, "most", 0, "have a reader read `N` events only, and then wait")
	flag.Int64Var(&c.Fuse, "fuse", 0, "die when sinks are to publish, once `N` events were read")
	flag.Uint64Var((*uint64)(&c.FuseEpoch), "fuse-epoch", 0, "but not before the epoch `N`")
	flag.BoolVar(&c.Gently, "gently", false, "be interrupted then, and not killed")
	run.Main("upgrade", func(p *sdk.Pipeline) error { return upgrade.Build(p, c) })
}
