package upgrade

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/weirflow/weir/connector/datagen"
	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/connector/slice"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sdk"
)

// Config says where the job is and how it runs. Its results depend on Events alone.
type Config struct {
	Dir    string        // input/ and results/ are below it
	Events int64         // that each source has
	Watch  bool          // the folder of the input, for files that come later
	Rest   time.Duration // after each 16 events that are read, until there is a file go in Dir
	Slow   time.Duration // after each 16 events behind an exchange
	Most   int64         // that a reader reads, to wait for the process's end then; 0: all
	Fuse   int64         // how many events are read when the process ends in the middle of a commit; 0: never
	Gently bool          // it is interrupted then, and not killed
	// FuseEpoch is the first epoch in which it may end.
	FuseEpoch flow.Epoch
}

// Event is a record of the input.
type Event struct {
	ID    int64 `json:"id"`
	Key   int64 `json:"key"`
	Time  int64 `json:"t"` // milliseconds
	Value int64 `json:"v"`
}

const (
	began = 1_700_000_000_000 // the first event's time
	keys  = 11
)

// Make is the event i of a source. There is one each 10 ms, and some seconds without any, so
// that sessions end.
func Make(source uint64, i int64) Event {
	h := datagen.Hash(source, i)
	return Event{ID: i, Key: int64(h % keys), Time: began + 10*i + i/200*2000, Value: int64(h >> 32 % 1000)}
}

func at(e Event) sdk.Time { return sdk.TimeOf(time.UnixMilli(e.Time)) }

// doomsday is after all events: its timers come due when the input has ended.
const doomsday = sdk.Time(1 << 60)

// job is what the parts of the pipeline need.
type job struct {
	Config
	read  atomic.Int64 // events, by this process
	blown atomic.Bool  // the fuse
}

// Build adds the job to p. All that it calls is of the release, and each result is written once
// however records interleave: what depends on their order follows a source with one split.
func Build(p *sdk.Pipeline, c Config) error {
	j := &job{Config: c}
	many := read(j, p, "many", datagen.New(func(i int64) Event { return Make(1, i) }, datagen.Count(c.Events), datagen.Splits(2)))
	one := read(j, p, "one", datagen.New(func(i int64) Event { return Make(2, i) }, datagen.Count(c.Events), datagen.Splits(1)))
	how := []file.JSONOption{file.SplitSize(8 << 10)}
	if c.Watch {
		how = append(how, file.Watch(50*time.Millisecond))
	}
	files := read(j, p, "files", file.JSONLines[Event](filepath.Join(c.Dir, "input"), how...))
	var few []Event
	for i := int64(0); i < c.Events; i += 50 {
		few = append(few, Make(4, i))
	}
	versions := read(j, p, "few", slice.Of(few...))

	// First, so that no other sink has published when it ends the process.
	sdk.Write(versions, fuse{j}, sdk.ID("fuse"), sdk.Parallelism(1))

	// What waits in front of it is overtaken by epochs that do not align.
	many = sdk.Map(sdk.Rebalance(many), func(e Event) Event {
		if e.ID%16 == 0 {
			time.Sleep(c.Slow)
		}
		return e
	}, sdk.ID("slow"))
	j.states(many)
	j.timers(many)
	j.windows(many)
	j.joins(many, files, versions)
	j.sides(files, versions)
	j.running(one)
	return nil
}

// read adds a source, whose splits are in the order of time.
func read(j *job, p *sdk.Pipeline, id string, s operator.Source[Event]) *sdk.Stream[Event] {
	return sdk.ReadTimed(p, paced{s, j}, sdk.Ascending(at).InOrder(), sdk.ID(id))
}

func byKey(s *sdk.Stream[Event]) *sdk.Keyed[int64, Event] {
	return sdk.KeyBy(s, func(e Event) int64 { return e.Key })
}

func (j *job) write(folder string, s *sdk.Stream[string]) {
	sdk.Write(s, file.TextSink(filepath.Join(j.Dir, "results", folder)), sdk.ID("write "+folder))
}

// late writes what came too late: nothing, by the input's times.
func (j *job) late(folder string, s ...*sdk.Stream[Event]) {
	for i, s := range s {
		j.write(fmt.Sprintf("%s-late-%d", folder, i), sdk.Map(s, func(e Event) string { return fmt.Sprint(e) }))
	}
}

// states keeps state of each kind until the end, and counts as records come.
func (j *job) states(s *sdk.Stream[Event]) {
	totals := sdk.NewTag[string]("totals")
	counts := sdk.Process(byKey(s), func(s *sdk.Setup[int64]) sdk.Processor[int64, Event, string] {
		type mean struct{ Count, Sum int64 }
		const years = 100 * 365 * 24 * time.Hour
		count := sdk.NewValue[int64](s, "count")
		lasting := sdk.NewValue[string](s, "lasting", sdk.ExpireAfter(years))
		ids := sdk.NewList[int64](s, "ids")
		kinds := sdk.NewMap[string, int64](s, "kinds", sdk.ExpireAfterAccess(years))
		most := sdk.NewReducing(s, "most", func(a, b int64) int64 { return max(a, b) })
		average := sdk.NewAggregating(s, "average", func(m *mean, v int64) { m.Count, m.Sum = m.Count+1, m.Sum+v },
			func(m *mean) string { return fmt.Sprintf("%d/%d", m.Sum, m.Count) })
		end := sdk.NewSide(s, totals)
		return sdk.Processor[int64, Event, string]{
			Each: func(c *sdk.Context[int64], e Event, out *sdk.Out[string]) {
				n, _ := count.Get()
				count.Set(n + 1)
				first, ok := lasting.Get()
				if !ok {
					first = "key"
				}
				lasting.Set(first + strings.Repeat("+", int(e.Value%2)))
				ids.Append(e.ID)
				kind := fmt.Sprint("kind", e.Value%5)
				of, _ := kinds.Get(kind)
				kinds.Set(kind, of+1)
				most.Add(e.Value)
				average.Add(e.Value)
				c.SetTimer(doomsday)
				out.Emit(fmt.Sprint(c.Key, " ", n+1))
			},
			Timer: func(c *sdk.Context[int64], _ sdk.Timer, _ *sdk.Out[string]) {
				n, _ := count.Get()
				text, _ := lasting.Get()
				var of []string
				kinds.Each(func(k string, n int64) bool { of = append(of, fmt.Sprint(k, ":", n)); return true })
				top, _ := most.Get()
				mean, _ := average.Get()
				end.Emit(fmt.Sprint(c.Key, " ", n, " ", len(text), " ", slices.Sorted(slices.Values(of)), " ", top, " ", mean, " ",
					slices.Sorted(slices.Values(ids.Get()))))
			},
		}
	}, sdk.ID("states"))
	j.write("counts", counts)
	j.write("totals", sdk.Side(counts, totals))
}

// timers adds up by key and second, and hands each event on after a while by the clock.
func (j *job) timers(s *sdk.Stream[Event]) {
	j.write("sums", sdk.Process(byKey(s), func(s *sdk.Setup[int64]) sdk.Processor[int64, Event, string] {
		sums := sdk.NewMap[sdk.Time, int64](s, "sums")
		return sdk.Processor[int64, Event, string]{
			Each: func(c *sdk.Context[int64], e Event, _ *sdk.Out[string]) {
				end := sdk.TimeOf(time.UnixMilli(e.Time/1000*1000 + 1000))
				sum, _ := sums.Get(end)
				sums.Set(end, sum+e.Value)
				c.SetTimer(end)
			},
			Timer: func(c *sdk.Context[int64], t sdk.Timer, out *sdk.Out[string]) {
				sum, _ := sums.Get(t.At)
				sums.Delete(t.At)
				out.Emit(fmt.Sprint(c.Key, " ", t.At.Std().UnixMilli(), " ", sum))
			},
		}
	}, sdk.ID("sums")))

	j.write("delayed", sdk.Process(byKey(s), func(s *sdk.Setup[int64]) sdk.Processor[int64, Event, string] {
		waiting := sdk.NewList[Event](s, "waiting")
		return sdk.Processor[int64, Event, string]{
			Each: func(c *sdk.Context[int64], e Event, _ *sdk.Out[string]) {
				waiting.Append(e)
				c.SetProcessingTimer(c.Now().Add(200 * time.Millisecond))
				c.SetTimer(doomsday)
			},
			Timer: func(_ *sdk.Context[int64], _ sdk.Timer, out *sdk.Out[string]) {
				for _, e := range waiting.Get() {
					out.Emit(fmt.Sprint(e))
				}
				waiting.Clear()
			},
		}
	}, sdk.ID("delayed")))
}

// windows has some of each kind open, whatever the moment.
func (j *job) windows(s *sdk.Stream[Event]) {
	sum := sdk.Sum(func(e Event) int64 { return e.Value })
	for _, by := range []struct {
		folder string
		w      sdk.Windowing
	}{
		{"tumbling", sdk.Tumbling(3 * time.Second)},
		{"sliding", sdk.Sliding(4*time.Second, time.Second)},
		{"cumulative", sdk.Cumulative(6*time.Second, 2*time.Second)},
		{"session", sdk.Session(700 * time.Millisecond)},
		{"global", sdk.Global()},
	} {
		results, late := sdk.AggregateWindow(sdk.Window(byKey(s), by.w), sum, sdk.ID(by.folder))
		j.write(by.folder, sdk.Map(results, func(r sdk.WindowResult[int64, int64]) string {
			return fmt.Sprint(r.Key, " ", r.Window.Start, " ", r.Window.End, " ", r.Value)
		}))
		j.late(by.folder, late)
	}
	early := sdk.Window(byKey(s), sdk.Tumbling(5*time.Second), sdk.AllowedLateness(time.Minute))
	whole, late := sdk.ProcessWindow(early, func(k int64, w sdk.WindowSpan, _ sdk.Pane, in []Event, emit func(string)) {
		var ids []int64
		for _, e := range in {
			ids = append(ids, e.ID)
		}
		emit(fmt.Sprint(k, " ", w.Start, " ", slices.Sorted(slices.Values(ids))))
	}, sdk.ID("whole"))
	j.write("whole", whole)
	j.late("whole", late)
}

func (j *job) joins(l, r, versions *sdk.Stream[Event]) {
	pair := func(l, r Event) string { return fmt.Sprint(l.ID, " ", r.ID) }
	of := func(p sdk.Pair[Event, Event]) string {
		return fmt.Sprint(p.Left.ID, " ", p.Right.ID, " ", p.HasLeft, p.HasRight, p.Retract)
	}
	near, lateL, lateR := sdk.IntervalJoin(byKey(l), byKey(r), -500*time.Millisecond, 300*time.Millisecond, pair)
	j.write("interval", near)
	j.late("interval", lateL, lateR)
	within, lateL, lateR := sdk.WindowJoin(byKey(l), byKey(r), sdk.Tumbling(time.Second), sdk.FullJoin,
		func(_ sdk.WindowSpan, p sdk.Pair[Event, Event]) string { return of(p) })
	j.write("within", within)
	j.late("within", lateL, lateR)
	valid, lateL, lateR := sdk.TemporalJoin(byKey(l), byKey(versions), sdk.LeftJoin, of)
	j.write("valid", valid)
	j.late("valid", lateL, lateR)
	byValue := func(s *sdk.Stream[Event]) *sdk.Keyed[int64, Event] {
		return sdk.KeyBy(s, func(e Event) int64 { return e.Value })
	}
	j.write("always", sdk.Join(byValue(l), byValue(r), sdk.InnerJoin, of))
}

// sides keeps two inputs in one operator, and one of them everywhere.
func (j *job) sides(s, few *sdk.Stream[Event]) {
	j.write("both", sdk.CoProcess(byKey(s), byKey(few), func(s *sdk.Setup[int64]) sdk.CoProcessor[int64, Event, Event, string] {
		left, right := sdk.NewValue[int64](s, "left"), sdk.NewValue[int64](s, "right")
		add := func(c *sdk.Context[int64], to sdk.Value[int64], e Event) {
			sum, _ := to.Get()
			to.Set(sum + e.Value)
			c.SetTimer(doomsday)
		}
		return sdk.CoProcessor[int64, Event, Event, string]{
			Left:  func(c *sdk.Context[int64], e Event, _ *sdk.Out[string]) { add(c, left, e) },
			Right: func(c *sdk.Context[int64], e Event, _ *sdk.Out[string]) { add(c, right, e) },
			Timer: func(c *sdk.Context[int64], _ sdk.Timer, out *sdk.Out[string]) {
				l, _ := left.Get()
				r, _ := right.Get()
				out.Emit(fmt.Sprint(c.Key, " ", l, " ", r))
			},
		}
	}))
	j.write("rules", sdk.ProcessBroadcast(byKey(s), sdk.Broadcast(few), func(s *sdk.Setup[int64]) sdk.BroadcastProcessor[int64, Event, Event, string] {
		rules := sdk.NewBroadcastState[int64, Event](s, "rules")
		sum := sdk.NewValue[int64](s, "sum")
		return sdk.BroadcastProcessor[int64, Event, Event, string]{
			Each: func(c *sdk.Context[int64], e Event, _ *sdk.Out[string]) {
				was, _ := sum.Get()
				sum.Set(was + e.Value)
				c.SetTimer(doomsday)
			},
			Broadcast: func(b *sdk.BroadcastContext, e Event, _ *sdk.Out[string]) { rules.Set(b, e.ID, e) },
			Timer: func(c *sdk.Context[int64], _ sdk.Timer, out *sdk.Out[string]) {
				all := int64(0)
				rules.Each(func(_ int64, e Event) bool { all += e.Value; return true })
				of, _ := sum.Get()
				out.Emit(fmt.Sprint(c.Key, " ", of, " ", all, " ", rules.Len()))
			},
		}
	}))
}

// running is what gives a result after each record, of a key's records in their order.
func (j *job) running(s *sdk.Stream[Event]) {
	better := func(a, b Event) bool { return a.Value > b.Value }
	j.write("reduce", sdk.Map(sdk.Reduce(byKey(s), func(acc, e Event) Event {
		return Event{ID: e.ID, Key: e.Key, Time: max(acc.Time, e.Time), Value: acc.Value + e.Value}
	}), func(e Event) string { return fmt.Sprint(e) }))
	j.write("aggregate", sdk.Map(sdk.Aggregate(byKey(s), sdk.CountDistinct(func(e Event) int64 { return e.Value % 100 })),
		func(n sdk.KeyValue[int64, int64]) string { return fmt.Sprint(n) }))
	type seen struct{ Last, Steps int64 }
	j.write("scan", sdk.Scan(byKey(s), func(state *seen, in *Event, out *string) bool {
		*out = fmt.Sprint(in.Key, " ", in.ID, " ", in.ID-state.Last, " ", state.Steps)
		state.Last, state.Steps = in.ID, state.Steps+1
		return state.Steps%2 == 0
	}))
	j.write("distinct", sdk.Map(sdk.Distinct(sdk.KeyBy(s, func(e Event) string { return fmt.Sprint(e.Key, "/", e.Value%50) })),
		func(e Event) string { return fmt.Sprint(e) }))
	j.write("top", sdk.Map(sdk.TopN(byKey(s), 3, better), func(r sdk.Ranking[int64, Event]) string { return fmt.Sprint(r) }))
	j.write("places", sdk.Map(sdk.TopNChanges(byKey(s), 4, better), func(r sdk.Placed[Event]) string { return fmt.Sprint(r) }))
}

// Input writes what the job reads from files.
func Input(c Config) error {
	dir := filepath.Join(c.Dir, "input")
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return err
	}
	const each = 250
	for first := int64(0); first < c.Events; first += each {
		var b bytes.Buffer
		for i := first; i < min(first+each, c.Events); i++ {
			if err := json.NewEncoder(&b).Encode(Make(3, i)); err != nil {
				return err
			}
		}
		name := filepath.Join(dir, fmt.Sprintf("%06d.jsonl", first))
		if err := os.WriteFile(name, b.Bytes(), 0o666); err != nil {
			return err
		}
		// A checkpoint knows a file by its time too, and archives keep whole seconds.
		if err := os.Chtimes(name, time.Time{}, time.UnixMilli(began)); err != nil {
			return err
		}
	}
	return nil
}
