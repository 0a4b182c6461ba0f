package bench

import (
	"fmt"
	"time"

	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
)

// A struct reads only the columns that it names.
type keyValue struct {
	Key   int64 `parquet:"k" csv:"k" json:"k"`
	Value int64 `parquet:"v" csv:"v" json:"v"`
}

type countAndSum struct{ Count, Sum int64 }

var countingAndSumming = sdk.Aggregator[keyValue, countAndSum, countAndSum]{
	Add:    func(a *countAndSum, r keyValue) { a.Count++; a.Sum += r.Value },
	Merge:  func(into, from *countAndSum) { into.Count += from.Count; into.Sum += from.Sum },
	Result: func(a *countAndSum) countAndSum { return *a },
}

// group counts and adds up the values of each key, once for each.
func group(p *sdk.Pipeline, o Options, _ string) sums {
	check := func(key int64, r countAndSum) int64 { return key%1000*r.Sum + r.Count }
	byKey := sdk.KeyBy(readNumbers[keyValue](p, o.Input), func(r keyValue) int64 { return r.Key })
	if o.Mode == run.ModeBatch { // where an aggregate gives the last result alone
		return AddUp(sdk.Aggregate(byKey, countingAndSumming), func(r *sdk.KeyValue[int64, countAndSum]) int64 { return check(r.Key, r.Value) })
	}
	groups, _ := sdk.AggregateWindow(sdk.Window(byKey, sdk.Global()), countingAndSumming)
	return AddUp(groups, func(r *sdk.WindowResult[int64, countAndSum]) int64 { return check(r.Key, r.Value) })
}

// windowFiles adds up the values of each key in windows of 10 s, a million rows a second.
func windowFiles(p *sdk.Pipeline, o Options, _ string) sums {
	rows := sdk.ReadTimed(p, file.Parquet[numberRow](o.Input), sdk.Ascending(func(r numberRow) sdk.Time { return sdk.Time(r.Time) }).InOrder())
	byKey := sdk.KeyBy(rows, func(r numberRow) int64 { return r.Key })
	windows, _ := sdk.AggregateWindow(sdk.Window(byKey, sdk.Tumbling(10*time.Second)), sdk.Sum(func(r numberRow) int64 { return r.Value }))
	return AddUp(windows, func(r *sdk.WindowResult[int64, int64]) int64 {
		return r.Key%1000*r.Value + int64(r.Window.Start)/10_000_000
	})
}

// sortFiles sorts the records by key, and fails if the result is not in a total order.
func sortFiles(p *sdk.Pipeline, o Options, _ string) sums {
	sorted := sdk.Sort(sdk.Read(p, file.Parquet[recordRow](o.Input)), sdk.Asc(func(r recordRow) string { return r.Key }))
	var previous string
	return AddUp(sdk.TryMap(sorted, func(r recordRow) (recordRow, error) {
		if r.Key < previous {
			return r, fmt.Errorf("the key %q follows the greater key %q", r.Key, previous)
		}
		previous = r.Key
		return r, nil
	}, sdk.Parallelism(1)), checkRecord)
}

// copyNumbers writes Parquet of numbers in any format.
func copyNumbers(p *sdk.Pipeline, o Options, out string) sums {
	sdk.Write(readNumbers[numberRow](p, o.Input), file.ParquetSink[numberRow](out))
	return nil
}

// copyRecords writes Parquet of Parquet.
func copyRecords(p *sdk.Pipeline, o Options, out string) sums {
	sdk.Write(sdk.Read(p, file.Parquet[recordRow](o.Input)), file.ParquetSink[recordRow](out))
	return nil
}
