package main

import (
	"fmt"
	"testing"
	"time"

	"github.com/weirflow/weir/connector/collect"
	"github.com/weirflow/weir/connector/iceberg"
	"github.com/weirflow/weir/examples/internal/exampletest"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
)

// model computes the table one change after the other.
func model(changes int64) map[int64]Sale {
	rows, newest := map[int64]Sale{}, map[string]string{}
	next := int64(0)
	for i := range changes {
		at := time.Duration(i) * time.Second / changesEach
		for ; next < changes*clicksEach/changesEach && time.Duration(next)*time.Second/clicksEach <= at; next++ {
			c := click(next, time.Time{})
			newest[c.Customer] = c.Campaign
		}
		c := sale(change(i))
		delete(rows, c.Row.ID)
		if !c.Kind.There() {
			continue
		}
		if campaign, ok := newest[c.Row.Customer]; ok {
			c.Row.Campaign = &campaign
		}
		rows[c.Row.ID] = c.Row
	}
	return rows
}

func TestLake(t *testing.T) {
	const changes = 2000
	exampletest.EveryWay(t, func(t *testing.T, o run.Options) {
		c := config{table: t.TempDir(), count: changes}
		exampletest.Bounded(t, o, func(p *sdk.Pipeline) error {
			sdk.Write(build(p, c), iceberg.ChangeSink[Sale](c.table, iceberg.Key("id")))
			return nil
		})
		got := collect.New[Sale]()
		exampletest.Bounded(t, o, func(p *sdk.Pipeline) error {
			sdk.Write(sdk.Read(p, iceberg.Source[Sale](c.table)), got)
			return nil
		})
		want := model(changes)
		if len(got.Results()) != len(want) {
			t.Errorf("%d rows, and not %d", len(got.Results()), len(want))
		}
		for _, s := range got.Results() {
			if is, wanted := text(s), text(want[s.ID]); is != wanted {
				t.Fatalf("%s, and not %s", is, wanted)
			}
		}
	})
}

func text(s Sale) string {
	campaign := "none"
	if s.Campaign != nil {
		campaign = *s.Campaign
	}
	return fmt.Sprint(s.ID, " ", s.Customer, " ", s.Cents, " ", s.State, " by ", campaign)
}
