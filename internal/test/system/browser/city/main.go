// Command city is a job of more than 100 operators, each in tasks of its own: what each of a country's towns measures, and
// all of it together. Tests of the page run it to see whether such a job can be read.
package main

import (
	"fmt"
	"time"

	"github.com/weirflow/weir/connector/blackhole"
	"github.com/weirflow/weir/connector/datagen"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
)

type reading struct {
	Town   string
	Street int64
	Noise  float64
	At     sdk.Time
}

func main() {
	towns := []string{"Aachen", "Bergen", "Cork", "Delft", "Espoo", "Faro", "Ghent", "Hull", "Izmir", "Jena", "Kyiv", "Lille", "Malmö", "Nice", "Oslo", "Porto", "Quimper"}
	run.Main("city", func(p *sdk.Pipeline) error {
		var all []*sdk.Stream[reading]
		for _, town := range towns {
			name := func(what string) sdk.CommonOption { return sdk.Name(what + " of " + town) }
			measured := sdk.ReadTimed(p, datagen.New(func(i int64) reading {
				return reading{Town: town, Street: i % 20, Noise: float64(i % 90), At: sdk.Time(time.Now().UnixMicro())}
			}, datagen.Rate(2)), sdk.Ascending(func(r reading) sdk.Time { return r.At }), name("readings"))
			loud := sdk.Filter(sdk.Rebalance(measured), func(r reading) bool { return r.Noise > 10 }, name("loud ones"))
			street := func(r reading) int64 { return r.Street }
			mean, _ := sdk.AggregateWindow(sdk.Window(sdk.KeyBy(loud, street), sdk.Tumbling(5*time.Second)),
				sdk.Sum(func(r reading) float64 { return r.Noise }), name("noise"))
			back := func(r sdk.WindowResult[int64, float64]) reading {
				return reading{Town: town, Street: r.Key, Noise: r.Value}
			}
			rounded := sdk.Map(sdk.Rebalance(mean), back, name("rounded"))
			known := sdk.Map(sdk.Rebalance(rounded), func(r reading) reading { return r }, name("streets"))
			counted := sdk.Aggregate(sdk.KeyBy(known, street), sdk.Count[reading](), name("measurements"))
			all = append(all, sdk.Map(sdk.Rebalance(counted), func(c sdk.KeyValue[int64, int64]) reading {
				return reading{Town: town, Street: c.Key, Noise: float64(c.Value)}
			}, name("report")))
		}
		country := sdk.Map(sdk.Rebalance(sdk.Union(all[0], all[1:]...)), func(r reading) string { return fmt.Sprint(r.Town, r.Street) }, sdk.Name("country"))
		sdk.Write(country, blackhole.New[string](), sdk.Name("archive"))
		return nil
	})
}
