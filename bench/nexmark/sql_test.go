package nexmark_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirflow/weir/bench/nexmark"
	"github.com/weirflow/weir/bench/peers/flink"
	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/collect"
	"github.com/weirflow/weir/connector/datagen"
	"github.com/weirflow/weir/connector/kafka"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
	"github.com/weirflow/weir/sdk/sql"
	"github.com/weirflow/weir/table"
)

// cells are the values of structs and their fields, as SQL writes them.
func cells(values ...any) (all []string) {
	for _, v := range values {
		switch v := v.(type) {
		case sdk.Time:
			all = append(all, v.Std().UTC().Format("2006-01-02 15:04:05.999999"))
		case nexmark.Euros:
			all = append(all, fmt.Sprintf("%d.%03d", v/1000, v%1000))
		default:
			if of := reflect.ValueOf(v); of.Kind() == reflect.Struct {
				for _, field := range of.Fields() {
					all = append(all, cells(field.Interface())...)
				}
			} else {
				all = append(all, fmt.Sprint(v))
			}
		}
	}
	return all
}

// loops makes rows of the results of the loops that the pipelines in Go are tested by.
func loops[T any](naive func([]nexmark.Event) []T, values ...func(T) []any) func([]nexmark.Event) []string {
	return func(events []nexmark.Event) (rows []string) {
		for _, r := range naive(events) {
			all := []any{r}
			for _, of := range values {
				all = of(r)
			}
			rows = append(rows, strings.Join(cells(all...), "|"))
		}
		return rows
	}
}

func ofBids(values func(b nexmark.Bid) []any) func([]nexmark.Event) []string {
	return loops(each(func(b nexmark.Bid) ([]any, bool) { all := values(b); return all, all != nil }), func(all []any) []any { return all })
}

// byHand has the rows of each text. Where these can't be foretold, or the pipeline in Go has whole numbers, a query around the text makes them alike.
var byHand = map[string]struct {
	rows   func([]nexmark.Event) []string
	around string
}{
	"q0": {rows: ofBids(func(b nexmark.Bid) []any { return []any{row(b)} })},
	"q1": {rows: ofBids(func(b nexmark.Bid) []any {
		return []any{b.Auction, b.Bidder, nexmark.Euros(b.Price * 908), b.Time, b.Extra}
	})},
	"q2": {rows: loops(each(func(b nexmark.Bid) (nexmark.Selected, bool) {
		return nexmark.Selected{Auction: b.Auction, Price: b.Price}, b.Auction%123 == 0
	}))},
	"q3": {rows: loops(naive3)},
	"q4": {loops(naive4), "SELECT category, floor(price) FROM (%s) t"},
	"q5": {rows: loops(naive5, func(h nexmark.HotItem) []any { return []any{h.Auction, h.Bids} })},
	"q7": {rows: loops(naive7, func(b nexmark.BidRow) []any { return []any{b.Auction, b.Price, b.Bidder, b.Time, b.Extra} })},
	"q8": {rows: loops(naive8)},
	"q9": {rows: loops(naive9)},
	"q10": {rows: ofBids(func(b nexmark.Bid) []any {
		return []any{row(b), b.Time.Std().UTC().Format(time.DateOnly), b.Time.Std().UTC().Format("15:04")}
	})},
	"q11": {rows: loops(naive11, func(a nexmark.Activity) []any { return []any{a.Key, a.Value, a.Window.Start, a.Window.End} })},
	"q12": {ofBids(func(b nexmark.Bid) []any { return []any{b.Bidder} }), "SELECT bidder FROM (%s) t, generate_series(1, bids)"},
	"q13": {rows: ofBids(func(b nexmark.Bid) []any { return []any{b.Auction, b.Bidder, b.Price, b.Time, b.Auction % 10_000} })},
	"q14": {rows: loops(each(naive14))},
	"q15": {rows: loops(naive15)},
	"q16": {rows: loops(naive16)},
	"q17": {loops(naive17), "SELECT auction, bidDay, bids, bids1, bids2, bids3, t.least, most, total, floor(average) FROM (%s) t"},
	"q18": {rows: loops(naive18)},
	"q19": {loops(naive19, func(p placed) []any { return []any{p.Value.Auction, p.Value.Price, p.Place} }), "SELECT auction, price, place FROM (%s) t"},
	"q20": {rows: loops(naive20, func(e nexmark.Expanded) []any {
		a := e.Auction
		return []any{e.Bid, a.Item, a.Description, a.InitialBid, a.Reserve, a.Time, a.Expires, a.Seller, a.Category, a.Extra}
	})},
	"q21": {rows: loops(each(naive21))},
	"q22": {rows: loops(each(naive22))},
}

// asDefined is an event in JSON, as sql/events.sql has it.
func asDefined(t *testing.T, e nexmark.Event) []byte {
	part := reflect.ValueOf([]any{e.Person, e.Auction, &e.Bid}[e.Kind]).Elem()
	fields := map[string]any{}
	for f, v := range part.Fields() {
		name := strings.ToLower(strings.Replace(f.Name, "Time", "happened", 1))
		fields[name] = v.Interface()
		if f.Type == reflect.TypeFor[sdk.Time]() {
			fields[name] = cells(v.Interface())[0]
		}
	}
	b, err := json.Marshal(map[string]any{"kind": e.Kind, strings.ToLower(part.Type().Name()): fields})
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// inputs puts events into files and topics, and returns the definitions of the tables over these: by what they are.
func inputs(t *testing.T, all []nexmark.Event) map[string]string {
	brokers, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(2, "all", "later"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(brokers.Close)
	client, err := kgo.NewClient(kgo.SeedBrokers(brokers.ListenAddrs()...), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	dir, files := t.TempDir(), map[string][]byte{}
	var records []*kgo.Record
	for i, e := range all {
		line, name := asDefined(t, e), fmt.Sprintf("early-%d.jsonl", 4*i/len(all))
		records = append(records, &kgo.Record{Topic: "all", Value: line})
		if 2*i >= len(all) {
			records, name = append(records, &kgo.Record{Topic: "later", Value: line}), "events.jsonl"
		}
		files[name] = append(append(files[name], line...), '\n')
	}
	for key, text := range nexmark.SideTable(10_000) {
		files["side.json"] = fmt.Appendf(files["side.json"], "{\"key\":%d,\"text\":%q}\n", key, text)
	}
	err = client.ProduceSync(t.Context(), records...).FirstErr()
	for name, data := range files {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), data, 0o600))
	}
	theirs, ferr := flink.Texts.ReadFile("sql/events.sql")
	if err = errors.Join(err, ferr); err != nil {
		t.Fatal(err)
	}
	with := func(options string) string {
		text := regexp.MustCompile(`'connector' = 'nexmark'[^)]*`).ReplaceAllLiteralString(string(theirs), options)
		return strings.Replace(text, "'connector' = 'side-input'", "connector = 'file', path = '"+dir+"/side.json'", 1)
	}
	topic := "connector = 'kafka', brokers = '" + brokers.ListenAddrs()[0] + "', 'scan.bounded.mode' = 'latest-offset', topic = "
	return map[string]string{
		"files": with("connector = 'file', path = '" + dir + "/*.jsonl'"),
		"topic": with(topic + "'all'"),
		"both":  with(topic + "'later', history = '" + dir + "/early-*.jsonl'"),
	}
}

// live is Kafka's connector, whose topics end and do not say so.
func live() sql.Option {
	d := kafka.Driver()
	read := d.Read
	d.Read = func(of *connector.Definition) (operator.Source[connector.Message], error) {
		s, err := read(of)
		return nexmark.Live[connector.Message]{Source: s}, err
	}
	return sql.Connectors(d)
}

// added runs a query, and returns how often each row is there in the end. If the job is to die, it does so with its second epoch, and goes on at another parallelism.
func added(t *testing.T, parallelism int, died *atomic.Int32, add func(p *sdk.Pipeline) (*sdk.Stream[table.Chunk], []table.Column)) map[string]int {
	t.Helper()
	got := collect.New[sdk.KeyValue[string, int]]()
	attempt := func(ctx context.Context, o run.Options) error {
		p := sdk.New("query")
		chunks, columns := add(p)
		sdk.Write(sdk.FlatMap(chunks, func(c table.Chunk, out *sdk.Out[sdk.KeyValue[string, int]]) {
			for n := range c.Len() {
				i, values := n, make([]string, len(columns))
				if c.Chosen != nil {
					i = int(c.Chosen[n])
				}
				for j, of := range columns {
					values[j] = strings.TrimSuffix(c.Columns[j].Text(of.Type, i), "+00")
				}
				out.Emit(sdk.KeyValue[string, int]{Key: strings.Join(values, "|"), Value: map[bool]int{false: 1, true: -1}[c.Back(i)]})
			}
		}), got)
		return run.Run(ctx, p, o)
	}
	o := run.Options{Parallelism: parallelism}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	if died != nil {
		o.State = t.TempDir()
		first, epochs := o, 0
		first.Parallelism, first.Epoch, first.BatchSize = 3-parallelism, time.Millisecond, 16
		first.OnEpoch = func(run.EpochStats) {
			epochs++
			if epochs == 2 {
				cancel()
			}
		}
		if err := attempt(ctx, first); errors.Is(err, context.Canceled) {
			died.Add(1)
		} else if err != nil {
			t.Fatal(err)
		}
	}
	if err := attempt(t.Context(), o); err != nil {
		t.Fatal(err)
	}
	times := map[string]int{}
	for _, r := range got.Results() {
		times[r.Key] += r.Value
		if times[r.Key] == 0 {
			delete(times, r.Key)
		}
	}
	return times
}

// TestSQL runs Flink's texts over files, over a topic, and over files and then a topic, and wants the rows of the pipelines in Go.
func TestSQL(t *testing.T) {
	const n = 3000
	config := nexmark.Config{Rate: 100, Live: true}
	all := events(config, n)
	defined := inputs(t, all)
	var died atomic.Int32
	t.Cleanup(func() {
		if !t.Failed() && died.Load() == 0 {
			t.Error("no job has died in its middle")
		}
	})
	for _, q := range nexmark.Queries() {
		text, err := flink.Texts.ReadFile("sql/" + q.Name + ".sql")
		if err != nil {
			t.Fatal(err)
		}
		query, hand := string(text), byHand[q.Name]
		if hand.around != "" {
			query = strings.Replace(hand.around, "%s", query, 1)
		}
		want := count(hand.rows(all))
		for input, tables := range defined {
			t.Run(q.Name+"/"+input, func(t *testing.T) {
				t.Parallel()
				add := func(p *sdk.Pipeline) (*sdk.Stream[table.Chunk], []table.Column) {
					return sql.Chunks(p, tables+query, live())
				}
				compare(t, added(t, 1, nil, add), want)
				compare(t, added(t, 2, &died, add), want)
			})
		}
		if hand.around == "" {
			t.Run(q.Name+"/measured", func(t *testing.T) {
				compare(t, added(t, 2, nil, func(p *sdk.Pipeline) (*sdk.Stream[table.Chunk], []table.Column) {
					rows, columns, err := nexmark.SQL(p, nexmark.Source(p, config, datagen.Count(n), datagen.Splits(2)), q.Name, false)
					if err != nil {
						t.Fatal(err)
					}
					return rows, columns
				}), want)
			})
		}
	}
}

// TestTimeBounds checks that the declared bounds exclude no bid.
func TestTimeBounds(t *testing.T) {
	for _, name := range []string{"q4", "q9", "q20"} {
		results := func(bounds bool) map[string]int {
			return added(t, 2, nil, func(p *sdk.Pipeline) (*sdk.Stream[table.Chunk], []table.Column) {
				rows, columns, err := nexmark.SQL(p, nexmark.Source(p, nexmark.Config{Live: true}, datagen.Count(30_000), datagen.Splits(2)), name, bounds)
				if err != nil {
					t.Fatal(err)
				}
				return rows, columns
			})
		}
		want := results(false)
		compare(t, results(true), want)
		if len(want) == 0 {
			t.Errorf("%s has no results", name)
		}
	}
}

// TestQ10SQL checks that the SQL and the Go program write the same lines to the same folders.
func TestQ10SQL(t *testing.T) {
	lines := func(add func(p *sdk.Pipeline, events *sdk.Stream[nexmark.Event], dir string) error) map[string]int {
		p, dir := sdk.New("q10"), t.TempDir()
		if err := add(p, nexmark.Source(p, nexmark.Config{Rate: 10, Live: true}, datagen.Count(2000)), dir); err != nil {
			t.Fatal(err)
		}
		if err := run.Run(t.Context(), p, run.Options{Parallelism: 2}); err != nil {
			t.Fatal(err)
		}
		paths, _ := filepath.Glob(filepath.Join(dir, "dt=*", "hm=*", "*"))
		var all []string
		for _, path := range paths {
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			for line := range strings.Lines(string(text)) {
				all = append(all, strings.TrimPrefix(filepath.Dir(path), dir)+" "+line)
			}
		}
		return count(all)
	}
	want := lines(func(_ *sdk.Pipeline, events *sdk.Stream[nexmark.Event], dir string) error {
		nexmark.Q10(events, dir)
		return nil
	})
	compare(t, lines(nexmark.Q10SQL), want)
	if len(want) == 0 {
		t.Error("no line was written")
	}
}
