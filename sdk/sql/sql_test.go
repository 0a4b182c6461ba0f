package sql_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirflow/weir/connector/blackhole"
	"github.com/weirflow/weir/connector/collect"
	"github.com/weirflow/weir/connector/datagen"
	"github.com/weirflow/weir/connector/slice"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
	"github.com/weirflow/weir/sdk/sql"
)

type order struct {
	ID    int64
	Shop  string
	Cents int64
	Note  *string
}

func orderOf(i int64) order {
	o := order{ID: i, Shop: fmt.Sprint("shop ", i%7), Cents: i * 37 % 101}
	if i%5 == 0 {
		o.Note = new("gift")
	}
	return o
}

const orders = 3000

// read gives each order the time of its id in seconds.
func read(p *sdk.Pipeline, opts ...datagen.Option) *sdk.Stream[order] {
	return sdk.ReadTimed(p, datagen.New(orderOf, opts...), sdk.Ascending(func(o order) sdk.Time { return sdk.Time(o.ID * 1e6) }))
}

// sorted runs a pipeline, and returns the records of a stream as JSON.
func sorted[T any](t *testing.T, p *sdk.Pipeline, s *sdk.Stream[T], o run.Options) []string {
	t.Helper()
	got := collect.New[T]()
	sdk.Write(s, got)
	if err := run.Run(t.Context(), p, o); err != nil {
		t.Fatal(err)
	}
	return texts(t, got.Results())
}

func texts[T any](t *testing.T, all []T) (lines []string) {
	t.Helper()
	for _, v := range all {
		b, err := json.Marshal(v)
		if err != nil {
			t.Fatal(err)
		}
		lines = append(lines, string(b))
	}
	slices.Sort(lines)
	return lines
}

// spread is the greatest value less the least.
var spread = sdk.Aggregator[int64, [2]int64, int64]{
	New:    func() [2]int64 { return [2]int64{1 << 62, -1 << 62} },
	Add:    func(a *[2]int64, n int64) { *a = [2]int64{min(a[0], n), max(a[1], n)} },
	Merge:  func(a, b *[2]int64) { *a = [2]int64{min(a[0], b[0]), max(a[1], b[1])} },
	Result: func(a *[2]int64) int64 { return a[1] - a[0] },
}

var own = []sql.Option{
	sql.Function("shout", strings.ToUpper),
	sql.Function2("scaled", func(n int64, by float64) float64 { return float64(n) * by }),
	sql.Function("noted", func(note *string) bool { return note != nil }),
	sql.Function("odd", func(n int64) *int64 {
		if n%2 == 0 {
			return nil
		}
		return &n
	}),
	sql.Aggregate("spread", spread),
	sql.Aggregate("total", sdk.Sum(func(a struct{ Cents, Times int64 }) int64 { return a.Cents * a.Times })),
}

// TestFunctions wants functions of Go to give what SQL's own give, however the job runs.
func TestFunctions(t *testing.T) {
	for _, c := range [][2]string{
		{"SELECT id, shout(note) AS a, scaled(cents, 0.5) AS b, noted(note) AS c, odd(id) AS d FROM orders WHERE odd(cents) IS NULL",
			"SELECT id, upper(note) AS a, cents * 0.5::float8 AS b, note IS NOT NULL AS c, CASE WHEN id % 2 = 1 THEN id END AS d FROM orders WHERE cents % 2 = 0"},
		{"SELECT shout(shop) AS shop, spread(cents + id) AS a, total(odd(cents), 2) AS b, spread(id) FILTER (WHERE id < 3) AS c, total(DISTINCT cents, 1) AS d FROM orders GROUP BY shout(shop)",
			"SELECT upper(shop) AS shop, max(cents + id) - min(cents + id) AS a, sum(2 * cents) FILTER (WHERE cents % 2 = 1) AS b, min(0) FILTER (WHERE id < 3) AS c, sum(DISTINCT cents) AS d FROM orders GROUP BY 1"},
		{"SELECT id, spread(cents) OVER (PARTITION BY shop ORDER BY id ROWS 3 PRECEDING) AS a FROM orders",
			"SELECT id, max(cents) OVER w - min(cents) OVER w AS a FROM orders WINDOW w AS (PARTITION BY shop ORDER BY id ROWS 3 PRECEDING)"},
		{"SELECT a.id FROM orders a JOIN orders b ON odd(a.id) = b.cents", "SELECT cents AS id FROM orders WHERE cents % 2 = 1"},
		{"SELECT spread(id) AS a FROM orders WHERE id < 0", "SELECT NULL::bigint AS a"},
	} {
		ask := func(text string, o run.Options) []string {
			p := sdk.New("test")
			return sorted(t, p, sql.Query[sql.Row](p, text, append(own, sql.Table("orders", read(p, datagen.Count(orders))))...), o)
		}
		want := ask(c[1], run.Options{Parallelism: 1})
		for _, o := range []run.Options{{Parallelism: 1}, {Parallelism: 3, BatchSize: 50}, {Parallelism: 2, NoChaining: true}, {Parallelism: 2, Mode: run.ModeBatch}} {
			if got := ask(c[0], o); len(got) == 0 || !slices.Equal(got, want) {
				t.Errorf("%s\nwith %+v has %d rows, want %d:\n%.300s\n%.300s", c[0], o, len(got), len(want), fmt.Sprint(got), fmt.Sprint(want))
			}
		}
	}
}

type minute struct {
	Shop   string
	Orders int
	At     sdk.Time `table:",time"`
}

const minutes = `SELECT shop, count(*) AS orders, window_end - INTERVAL '1 microsecond' AS at
	FROM TABLE(TUMBLE(TABLE orders, DESCRIPTOR(at), INTERVAL '1' MINUTE)) GROUP BY shop, window_start, window_end`

// firstOf runs a pipeline without an end until a sink has n results.
func firstOf[T any](t *testing.T, p *sdk.Pipeline, got *collect.Sink[T], n int) []T {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	ended := make(chan error, 1)
	go func() { ended <- run.Run(ctx, p, run.Options{Parallelism: 2, Epoch: 10 * time.Millisecond}); cancel() }()
	some, err := got.Wait(ctx, n)
	cancel()
	if failure := <-ended; err != nil {
		t.Fatal(err, failure)
	}
	return some
}

// TestEventTime has windows of SQL end by the watermarks of a stream without an end, and windows in Go take their results.
func TestEventTime(t *testing.T) {
	p := sdk.New("test")
	byShop := sdk.KeyBy(sql.Query[minute](p, minutes, sql.TimedTable("orders", read(p, datagen.Splits(2), datagen.Rate(20_000)), "at")), func(m minute) string { return m.Shop })
	weeks, _ := sdk.AggregateWindow(sdk.Window(byShop, sdk.Tumbling(7*time.Minute)), sdk.Sum(func(m minute) int { return m.Orders }))
	got := collect.New[sdk.WindowResult[string, int]]()
	sdk.Write(weeks, got)
	for _, w := range firstOf(t, p, got, 21) {
		if w.Value != 60 {
			t.Fatalf("%+v, and each of 7 shops has 60 orders in 7 minutes", w)
		}
	}
}

// TestClock has windows of PROCTIME() end while their stream, which has no event time, is silent.
func TestClock(t *testing.T) {
	p := sdk.New("test")
	first := sdk.Filter(sdk.Read(p, datagen.New(orderOf, datagen.Rate(100))), func(o order) bool { return o.ID == 0 })
	got := collect.New[int]()
	sdk.Write(sql.Query[int](p, "SELECT count(*) FROM (SELECT PROCTIME() AS now FROM orders) t GROUP BY TUMBLE(now, INTERVAL '0.1' SECOND)", sql.Table("orders", first)), got)
	if counts := firstOf(t, p, got, 1); !slices.Equal(counts, []int{1}) {
		t.Errorf("the windows have %v", counts)
	}
}

type sum struct {
	Shop   string `table:",key"`
	Cents  int64
	Spread int64
}

// changeOf changes 50 orders again and again. Deletions have the key alone, as those of databases do.
func changeOf(i int64) sdk.Change[order] {
	o := orderOf(i)
	o.ID = i % 50
	if datagen.Hash(1, i)%4 == 0 {
		return sdk.Change[order]{Row: order{ID: o.ID}, Kind: sdk.Deleted}
	}
	return sdk.Change[order]{Row: o, Kind: sdk.UpdatedTo}
}

// TestChanges follows a table that changes through failures, and wants the result to be that of its last rows.
func TestChanges(t *testing.T) {
	rows, ranges, sums := map[int64]order{}, map[string]*[2]int64{}, map[string]sum{}
	for i := range int64(orders) {
		if c := changeOf(i); c.Kind.There() {
			rows[c.Row.ID] = c.Row
		} else {
			delete(rows, c.Row.ID)
		}
	}
	for _, o := range rows {
		if ranges[o.Shop] == nil {
			ranges[o.Shop] = new(spread.New())
		}
		spread.Add(ranges[o.Shop], o.Cents)
		sums[o.Shop] = sum{o.Shop, sums[o.Shop].Cents + o.Cents, spread.Result(ranges[o.Shop])}
	}
	got, state := collect.New[sdk.Change[sum]](), t.TempDir()
	var epochs atomic.Int32
	for attempt := 1; ; attempt++ {
		p := sdk.New("test")
		changes := sdk.KeyBy(sdk.Read(p, datagen.New(changeOf, datagen.Count(orders), datagen.Splits(1), datagen.Rate(5000))), func(c sdk.Change[order]) int64 { return c.Row.ID })
		sdk.Write(sql.Changes[sum](p, "SELECT shop, sum(cents) AS cents, spread(cents) FROM orders GROUP BY shop", append(own, sql.ChangeTable("orders", changes))...), got)
		ctx, cancel := context.WithCancel(t.Context())
		o := run.Options{Parallelism: 1 + attempt%3, Epoch: 20 * time.Millisecond, Durable: run.Durable{State: state}, OnEpoch: func(run.EpochStats) {
			if n := epochs.Add(1); n%2 == 0 && n <= 6 {
				cancel()
			}
		}}
		err := run.Run(ctx, p, o)
		cancel()
		if err == nil {
			break
		}
		if !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}
	}
	left := map[string]sum{}
	for _, c := range got.Results() {
		left[c.Row.Shop] = c.Row
		if !c.Kind.There() {
			delete(left, c.Row.Shop)
		}
	}
	if !maps.Equal(left, sums) {
		t.Errorf("got %v\nwant %v", left, sums)
	}
}

// TestFiles joins a stream with a file, in two queries of one pipeline that have the same steps.
func TestFiles(t *testing.T) {
	path := filepath.Join(t.TempDir(), "shops.csv")
	if err := os.WriteFile(path, []byte("shop,city\nshop 1,Oslo\nshop 2,Oslo\nshop 3,Rome\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	text := "CREATE VIEW shops AS SELECT * FROM '" + path + "'; SELECT city || ' ' || count(*) FROM names JOIN shops ON shop = value GROUP BY city"
	p := sdk.New("test")
	names := sql.Table("Names", sdk.Map(read(p, datagen.Count(70)), func(o order) string { return o.Shop }))
	got := sorted(t, p, sdk.Union(sql.Query[string](p, text, names), sql.Query[string](p, text, names)), run.Options{Parallelism: 2})
	if want := []string{`"Oslo 20"`, `"Oslo 20"`, `"Rome 10"`, `"Rome 10"`}; !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}

// appending is a sink that can't take rows back.
type appending struct{ operator.Sink[sdk.Change[sum]] }

func (s appending) Info() operator.SinkInfo {
	return operator.SinkInfo{Kind: "appending", Takes: 1 << sdk.Inserted}
}

func ask[T any](text string, opts ...sql.Option) func(*sdk.Pipeline, sql.Option) {
	return func(p *sdk.Pipeline, orders sql.Option) {
		sdk.Write(sql.Query[T](p, text, slices.Concat(own, opts, []sql.Option{orders})...), blackhole.New[T]())
	}
}

func TestRefused(t *testing.T) {
	const sums = "SELECT shop, sum(cents) AS cents, spread(cents) FROM orders GROUP BY shop"
	for want, build := range map[string]func(*sdk.Pipeline, sql.Option){
		"call sql.Changes":                       ask[sum](sums),
		`field for the column "cents"`:           ask[sum]("SELECT shop FROM orders"),
		"has the type text, but the record":      ask[int]("SELECT shop FROM orders"),
		"select one column":                      ask[int]("SELECT id, cents FROM orders"),
		"name the columns of the query with AS":  ask[sql.Row]("SELECT id, id FROM orders"),
		"its signature is shout(text)":           ask[string]("SELECT shout(id) FROM orders"),
		"remove ORDER BY":                        ask[int]("SELECT spread(id ORDER BY id) FROM orders"),
		"end the text with SELECT":               ask[int]("SHOW TABLES"),
		"applies to the whole job":               ask[int]("SET 'parallelism.default' = '2'; SELECT 1"),
		"only definitions may precede the query": ask[int]("CREATE TABLE t AS SELECT * FROM orders; SELECT 1"),
		"already has a function upper":           ask[int]("SELECT 1", sql.Function("upper", strings.ToUpper)),
		"two functions are named shout":          ask[int]("SELECT 1", sql.Function("Shout", strings.ToLower)),
		"which has no SQL type":                  ask[int]("SELECT 1", sql.Function("whole", orderOf)),
		"needs Add, Merge and Result":            ask[int]("SELECT 1", sql.Aggregate("none", sdk.Aggregator[int, int, int]{})),
		"pipeline":                               ask[int]("SELECT 1", sql.Table("other", sdk.Read(sdk.New("other"), slice.Of(1)))),
		"deletes": func(p *sdk.Pipeline, orders sql.Option) {
			sdk.Write(sql.Changes[sum](p, sums, append(own, orders)...), appending{blackhole.New[sdk.Change[sum]]()})
		},
	} {
		p := sdk.New("test")
		build(p, sql.Table("orders", read(p)))
		if _, err := p.Graph(); err == nil || !strings.Contains(strings.TrimPrefix(err.Error(), `pipeline "test"`), want) {
			t.Errorf("want %q: %v", want, err)
		}
	}
}

func TestFails(t *testing.T) {
	for want, build := range map[string]func(*sdk.Pipeline, sql.Option){
		`"id": the value 128 does not fit into a int8`: ask[int8]("SELECT id FROM orders WHERE id <= 128"),
		"line 1, column 8: verify: no such order":      ask[int]("SELECT verify(id) FROM orders", sql.TryFunction("verify", func(int64) (int, error) { return 0, errors.New("no such order") })),
		"oops": ask[int]("SELECT fail(id) FROM orders", sql.Function("fail", func(int64) int { panic("oops") })),
	} {
		p := sdk.New("test")
		build(p, sql.Table("orders", read(p, datagen.Count(200))))
		if err := run.Run(t.Context(), p, run.Options{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q: %v", want, err)
		}
	}
}

func TestRow(t *testing.T) {
	p := sdk.New("test")
	got := sorted(t, p, sql.Query[sql.Row](p, `SELECT NULL AS a, true AS b, 7 AS c, 1.50 AS d, 0.25::float8 AS e, 'NaN'::float8 AS f, TIMESTAMP '2026-05-06 07:08:09' AS g,
		'ab'::bytea AS h, '{"x": 1}'::jsonb AS i, ARRAY[1, 2] AS j, DATE '2026-05-06' AS k`), run.Options{})
	if want := `{"a":null,"b":true,"c":7,"d":1.50,"e":0.25,"f":"NaN","g":"2026-05-06T07:08:09Z","h":"YWI=","i":{"x":1},"j":"{1,2}","k":"2026-05-06"}`; len(got) != 1 || got[0] != want {
		t.Errorf("got %s\nwant %s", got, want)
	}
}
