package run

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirflow/weir/connector/collect"
	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/connector/hybrid"
	"github.com/weirflow/weir/connector/kafka"
	"github.com/weirflow/weir/connector/slice"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sdk"
)

// versions runs one version of a program after the other on the same state.
type versions struct {
	*testing.T
	dir string
}

type version func(p *sdk.Pipeline, out *collect.Sink[string])

// run runs a version until it has given n results, and stops it with a checkpoint.
func (v versions) run(n int, drop bool, build version) ([]string, error) {
	v.Helper()
	p, out, stop, done := sdk.New("job"), collect.New[string](), make(chan struct{}), make(chan error, 1)
	build(p, out)
	ctx, ended := context.WithCancel(v.Context())
	go func() {
		done <- Run(v.Context(), p, Options{Parallelism: 1, Epoch: 10 * time.Millisecond, Stop: stop,
			Durable: Durable{State: v.dir, AllowDroppedState: drop, Restart: Restart{Never: true}}})
		ended()
	}()
	_, _ = out.Wait(ctx, n) // what the job ends with says more
	close(stop)
	err := <-done
	if errors.Is(err, ErrStopped) {
		err = nil
	}
	got := out.Results()
	slices.Sort(got)
	return got, err
}

// goesOn wants results of a version.
func (v versions) goesOn(drop bool, build version, want ...string) {
	v.Helper()
	if got, err := v.run(len(want), drop, build); err != nil || !slices.Equal(got, want) {
		v.Fatalf("%q, want %q: %v", got, want, err)
	}
}

var givenID = regexp.MustCompile(`sdk\.ID\("([^"]+)"\)`)

// refused wants a version to be refused, and returns the ids that the message gives.
func (v versions) refused(drop bool, build version, says ...string) (ids []string) {
	v.Helper()
	got, err := v.run(1, drop, build)
	if err == nil || len(got) > 0 {
		v.Fatalf("not refused: %q", got)
	}

	for _, s := range says {
		if !strings.Contains(err.Error(), s) {
			v.Errorf("the refusal says nothing of %q: %v", s, err)
		}
	}
	for _, m := range givenID.FindAllStringSubmatch(err.Error(), -1) {
		ids = append(ids, m[1])
	}
	return ids
}

const dropFlag = "--allow-dropped-state"

func oneKey[T any](p *sdk.Pipeline, in []T, opts ...sdk.SourceOption) *sdk.Keyed[string, T] {
	return sdk.KeyBy(sdk.Read(p, slice.Of(in...).Unbounded(), opts...), func(T) string { return "k" })
}

// show writes what an aggregate gives, after a name.
func show[V any](out *collect.Sink[string], name string, s *sdk.Stream[sdk.KeyValue[string, V]]) {
	sdk.Write(sdk.Map(s, func(v sdk.KeyValue[string, V]) string { return fmt.Sprint(name, " ", v.Value) }, sdk.Name(name)), out)
}

func counts(k *sdk.Keyed[string, int], out *collect.Sink[string], opts ...sdk.Option) {
	show(out, "count", sdk.Aggregate(k, sdk.Count[int](), opts...))
}

func sums(k *sdk.Keyed[string, int], out *collect.Sink[string], opts ...sdk.Option) {
	show(out, "sum", sdk.Aggregate(k, sdk.Sum(func(v int) int64 { return int64(v) }), opts...))
}

// Aggregates without ids are told apart by what they do.
func TestAggregatesWithoutIDs(t *testing.T) {
	sum := func(in ...int) version {
		return func(p *sdk.Pipeline, out *collect.Sink[string]) { sums(oneKey(p, in), out) }
	}
	both := func(in []int, opts ...sdk.Option) version {
		return func(p *sdk.Pipeline, out *collect.Sink[string]) {
			k := oneKey(p, in)
			counts(k, out)
			sums(k, out, opts...)
		}
	}
	t.Run("one is put before", func(t *testing.T) {
		v := versions{t, t.TempDir()}
		v.goesOn(false, sum(10, 20), "sum 10", "sum 30")
		ids := v.refused(true, both([]int{10, 20, 30}), `aggregate "sum"`)
		v.goesOn(false, both([]int{10, 20, 30}, sdk.ID(ids[0])), "count 1", "sum 60")
	})
	t.Run("the first is taken out", func(t *testing.T) {
		v := versions{t, t.TempDir()}
		v.goesOn(false, both([]int{10, 20}), "count 1", "count 2", "sum 10", "sum 30")
		ids := v.refused(true, sum(10, 20, 30))
		left := func(p *sdk.Pipeline, out *collect.Sink[string]) {
			sums(oneKey(p, []int{10, 20, 30}), out, sdk.ID(ids[0]))
		}
		v.refused(false, left, dropFlag) // the count's
		v.goesOn(true, left, "sum 60")
	})
	t.Run("a filter is put before", func(t *testing.T) {
		filtered := func(opts ...sdk.Option) version {
			return func(p *sdk.Pipeline, out *collect.Sink[string]) {
				few := sdk.Filter(sdk.Read(p, slice.Of(10, 20, 30).Unbounded()), func(int) bool { return true })
				sums(sdk.KeyBy(few, func(int) string { return "k" }), out, opts...)
			}
		}
		v := versions{t, t.TempDir()}
		v.goesOn(false, sum(10, 20), "sum 10", "sum 30")
		ids := v.refused(true, filtered())
		if len(ids) != 1 {
			t.Errorf("one id mends all behind it: %q", ids)
		}
		v.goesOn(false, filtered(sdk.ID(ids[0])), "sum 60")
	})
	t.Run("or it begins anew", func(t *testing.T) {
		summed := func(out *collect.Sink[string], s *sdk.Stream[int], opts ...sdk.Option) {
			a := sdk.Aggregate(sdk.KeyBy(s, func(int) string { return "k" }), sdk.Sum(func(v int) int { return v }), opts...)
			sdk.Write(sdk.Map(a, func(v sdk.KeyValue[string, int]) string { return fmt.Sprint(v.Value) }), out, sdk.ID("out"))
		}
		filtered := func(opts ...sdk.Option) version {
			return func(p *sdk.Pipeline, out *collect.Sink[string]) {
				summed(out, sdk.Filter(sdk.Read(p, slice.Of(10, 20, 30).Unbounded()), func(int) bool { return true }), opts...)
			}
		}
		v := versions{t, t.TempDir()}
		v.goesOn(false, func(p *sdk.Pipeline, out *collect.Sink[string]) {
			summed(out, sdk.Read(p, slice.Of(10, 20).Unbounded()))
		}, "10", "30")
		v.refused(true, filtered())
		v.refused(false, filtered(sdk.ID("new")), dropFlag)
		v.goesOn(true, filtered(sdk.ID("new")), "30")
	})
}

// An aggregator of the user's own goes on from what it says that it is.
func TestNameOfAnAggregator(t *testing.T) {
	sum := func(name string, in ...int) version {
		return func(p *sdk.Pipeline, out *collect.Sink[string]) {
			a := sdk.Sum(func(v int) int64 { return int64(v) })
			a.Name = name
			show(out, "sum", sdk.Aggregate(oneKey(p, in, sdk.ID("in")), a, sdk.ID("a")))
		}
	}
	v := versions{t, t.TempDir()}
	v.goesOn(false, sum("sum", 1), "sum 1")
	v.refused(false, sum("", 1, 2), `"sum"`, "Name", dropFlag)
	v.goesOn(false, sum("sum", 1, 2), "sum 3")
	v.goesOn(true, sum("", 1, 2, 3), "sum 3")
	v.goesOn(false, sum("mine", 1, 2, 3, 4), "sum 7") // it had no name that says otherwise
}

// A source with an end does not look again for what there is to read.
func TestFileOfASourceWithAnEnd(t *testing.T) {
	data := t.TempDir()
	read := func(name string) version {
		return func(p *sdk.Pipeline, out *collect.Sink[string]) {
			f := sdk.Read(p, file.Text(filepath.Join(data, name)), sdk.ID("file"))
			sdk.Write(sdk.Union(f, sdk.Read(p, slice.Of("x").Unbounded(), sdk.ID("others"))), out, sdk.ID("out"))
		}
	}
	for _, name := range []string{"a", "b"} {
		if err := os.WriteFile(filepath.Join(data, name), []byte(name), 0o666); err != nil {
			t.Fatal(err)
		}
	}
	v := versions{t, t.TempDir()}
	v.goesOn(false, read("a"), "a", "x")
	v.refused(false, read("b"), dropFlag)
	v.goesOn(true, read("b"), "b")
}

// An operator that does something else has no use for what it has kept, whatever its id says.
func TestAnotherAggregateOfTheSameID(t *testing.T) {
	type item struct{ Size, Price int }
	id := sdk.ID("a")
	top := func(less func(a, b item) bool) func(*sdk.Keyed[string, item], *collect.Sink[string]) {
		return func(k *sdk.Keyed[string, item], out *collect.Sink[string]) {
			sdk.Write(sdk.Map(sdk.TopN(k, 1, less, id), func(r sdk.Ranking[string, item]) string { return fmt.Sprint(r.Top) }), out, sdk.ID("out"))
		}
	}
	aggregate := func(a sdk.Aggregator[item, sdk.Extreme[int], int]) func(*sdk.Keyed[string, item], *collect.Sink[string]) {
		return func(k *sdk.Keyed[string, item], out *collect.Sink[string]) {
			sdk.Write(sdk.Map(sdk.Aggregate(k, a, id), func(r sdk.KeyValue[string, int]) string { return fmt.Sprint(r.Value) }), out, sdk.ID("out"))
		}
	}
	size := func(i item) int { return i.Size }
	for name, c := range map[string]struct {
		was, is   func(*sdk.Keyed[string, item], *collect.Sink[string])
		old, anew string
	}{
		"max to min": {aggregate(sdk.Max(size)), aggregate(sdk.Min(size)), "1", "2"},
		"another order": {top(func(a, b item) bool { return a.Size > b.Size }), top(func(a, b item) bool { return a.Size < b.Size }),
			"[{1 1}]", "[{2 0}]"},
		"an order by another field": {top(func(a, b item) bool { return a.Size > b.Size }), top(func(a, b item) bool { return a.Price > b.Price }),
			"[{1 1}]", "[{2 0}]"},
	} {
		t.Run(name, func(t *testing.T) {
			v := versions{t, t.TempDir()}
			as := func(f func(*sdk.Keyed[string, item], *collect.Sink[string]), in ...item) version {
				return func(p *sdk.Pipeline, out *collect.Sink[string]) { f(oneKey(p, in, sdk.ID("in")), out) }
			}
			v.goesOn(false, as(c.was, item{1, 1}), c.old)
			next := as(c.is, item{1, 1}, item{2, 0})
			v.refused(false, next, dropFlag)
			v.goesOn(true, next, c.anew)
		})
	}
}

// Sources without ids are told apart by what they read, and one that reads another folder is refused.
func TestFoldersOfSources(t *testing.T) {
	data := t.TempDir()
	put := func(folder, name, text string) {
		f := filepath.Join(data, folder, name)
		old := time.Now().Add(-time.Hour)
		if err := errors.Join(os.MkdirAll(filepath.Dir(f), 0o755), os.WriteFile(f, []byte(text), 0o644), os.Chtimes(f, old, old)); err != nil {
			t.Fatal(err)
		}
	}
	type from struct{ folder, id string }
	read := func(all ...from) version {
		return func(p *sdk.Pipeline, out *collect.Sink[string]) {
			var s []*sdk.Stream[string]
			for _, f := range all {
				var opts []sdk.SourceOption
				if f.id != "" {
					opts = append(opts, sdk.ID(f.id))
				}
				s = append(s, sdk.Read(p, file.Text(filepath.Join(data, f.folder), file.Watch(time.Millisecond)), opts...))
			}
			sdk.Write(sdk.Union(s[0], s[1:]...), out, sdk.ID("out"))
		}
	}
	put("one", "1", "a")
	put("two", "1", "b")
	t.Run("one is put before", func(t *testing.T) {
		v := versions{t, t.TempDir()}
		v.goesOn(false, read(from{"one", ""}), "a")
		ids := v.refused(true, read(from{"two", ""}, from{"one", ""}), `path "`+filepath.Join(data, "one"))
		v.goesOn(false, read(from{"two", ""}, from{"one", ids[0]}), "b")
	})
	t.Run("the first is taken out", func(t *testing.T) {
		v := versions{t, t.TempDir()}
		v.goesOn(false, read(from{"one", ""}, from{"two", ""}), "a", "b")
		ids := v.refused(true, read(from{"two", ""}))
		v.refused(false, read(from{"two", ids[0]}), dropFlag)
		put("two", "2", "c")
		v.goesOn(true, read(from{"two", ids[0]}), "c")
		if err := os.Remove(filepath.Join(data, "two", "2")); err != nil {
			t.Fatal(err)
		}
	})
	t.Run("another folder, and back", func(t *testing.T) {
		v := versions{t, t.TempDir()}
		v.goesOn(false, read(from{"one", "in"}), "a")
		v.refused(false, read(from{"two", "in"}), dropFlag, "one", "two")
		put("one", "2", "c")
		v.goesOn(false, read(from{"one", "in"}), "c")
		v.goesOn(true, read(from{"two", "in"}), "b")
		v.refused(false, read(from{"one", "in"}), dropFlag)
	})
}

// What is kept of one side of a join is not taken for the other's.
func TestJoinWithItsSidesSwapped(t *testing.T) {
	joined := func(swap bool, left, right []string) version {
		return func(p *sdk.Pipeline, out *collect.Sink[string]) {
			l, r := oneKey(p, left, sdk.ID("l")), oneKey(p, right, sdk.ID("r"))
			if swap {
				l, r = r, l
			}
			sdk.Write(sdk.Join(l, r, sdk.InnerJoin, func(v sdk.Pair[string, string]) string { return v.Left + v.Right }, sdk.ID("join")), out, sdk.ID("out"))
		}
	}
	v := versions{t, t.TempDir()}
	v.goesOn(false, joined(false, []string{"l1"}, []string{"r1"}), "l1r1")
	v.refused(false, joined(true, []string{"l1", "l2"}, []string{"r1", "r2"}), "left", "right", dropFlag)
	v.goesOn(false, joined(false, []string{"l1", "l2"}, []string{"r1"}), "l2r1")
	v.goesOn(true, joined(true, []string{"l1", "l2", "l3"}, []string{"r1", "r2"}), "r2l3")
}

// A topic that the program does not name any more is not read.
func TestTopicsOfASource(t *testing.T) {
	c, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "one", "two"))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	client, err := kgo.NewClient(kgo.SeedBrokers(c.ListenAddrs()...))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	put := func(topic, value string) {
		if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	read := func(topics []string, opts ...kafka.SourceOption) version {
		return func(p *sdk.Pipeline, out *collect.Sink[string]) {
			sdk.Write(sdk.Read(p, kafka.Source(c.ListenAddrs(), topics, kafka.String(), opts...), sdk.ID("in")), out, sdk.ID("out"))
		}
	}
	v := versions{t, t.TempDir()}
	put("one", "a1")
	put("two", "b1")
	v.goesOn(false, read([]string{"one"}), "a1")
	v.refused(false, read([]string{"two"}), `topics "one"`, dropFlag)
	v.goesOn(false, read([]string{"two", "one"}), "b1") // more is no matter
	put("one", "a2")
	put("two", "b2")
	v.refused(false, read(nil, kafka.Pattern("t.*")), `"one/0"`, dropFlag)
	v.goesOn(true, read(nil, kafka.Pattern("t.*")), "b2") // from where it was

	// A source of another kind has no use for offsets.
	lines := func(p *sdk.Pipeline, out *collect.Sink[string]) {
		f := filepath.Join(t.TempDir(), "lines")
		if err := os.WriteFile(f, []byte("text"), 0o666); err != nil {
			t.Fatal(err)
		}
		sdk.Write(sdk.Read(p, file.Text(f, file.Watch(time.Millisecond)), sdk.ID("in")), out, sdk.ID("out"))
	}
	v.refused(false, lines, "a different kind of source", dropFlag)
	v.goesOn(true, lines, "text")

	// The last of several sources is made by the reader.
	after := func(id, topic string) version {
		return func(p *sdk.Pipeline, out *collect.Sink[string]) {
			live := kafka.Source(c.ListenAddrs(), []string{topic}, kafka.String())
			sdk.Write(sdk.Read(p, hybrid.New(operator.Source[string](slice.Of("old")), hybrid.Then(live)), sdk.ID(id)), out, sdk.ID("out"))
		}
	}
	v = versions{t, t.TempDir()}
	v.goesOn(false, after("in", "one"), "a1", "a2", "old")
	v.refused(false, after("in", "two"), `topic "one"`, "sdk.ID", dropFlag)
	v.goesOn(true, after("new", "two"), "b1", "b2", "old")
}

// Types that can't be read are refused with a way out that there is.
func TestWayOutOfAnotherType(t *testing.T) {
	v := versions{t, t.TempDir()}
	v.goesOn(false, total[int]("sum"), "1")
	v.refused(false, total[float64]("sum"), "sdk.ID", dropFlag)
	v.refused(false, total[float64]("new"), dropFlag)
	v.goesOn(true, total[float64]("new"), "2")
}

func total[N sdk.Number](id string) version {
	return func(p *sdk.Pipeline, out *collect.Sink[string]) {
		in := []int{1}
		if id == "new" {
			in = append(in, 2)
		}
		s := sdk.Aggregate(oneKey(p, in, sdk.ID("in")), sdk.Sum(func(v int) N { return N(v) }), sdk.ID(id))
		sdk.Write(sdk.Map(s, func(v sdk.KeyValue[string, N]) string { return fmt.Sprint(v.Value) }, sdk.ID("text")), out, sdk.ID("out"))
	}
}

// A job that has got another name begins anew, and says beside whose state it does.
func TestJobRenamed(t *testing.T) {
	dir := t.TempDir()
	run := func(name string, in ...int) string {
		var lines bytes.Buffer
		p, out, stop, done := sdk.New(name), collect.New[string](), make(chan struct{}), make(chan error, 1)
		counts(oneKey(p, in, sdk.ID("in")), out, sdk.ID("count"))
		go func() {
			done <- Run(t.Context(), p, Options{Parallelism: 1, Epoch: 10 * time.Millisecond, Stop: stop, Durable: Durable{State: dir},
				Log: slog.New(slog.NewTextHandler(&lines, &slog.HandlerOptions{Level: slog.LevelWarn}))})
		}()
		if _, err := out.Wait(t.Context(), 1); err != nil {
			t.Fatal(err)
		}
		close(stop)
		if err := <-done; !errors.Is(err, ErrStopped) {
			t.Fatal(err)
		}
		return lines.String()
	}
	const says = "other=clicks"
	if log := run("clicks", 1); strings.Contains(log, "other=") || !strings.Contains(log, "sdk.ID") {
		t.Errorf("the sink has no id, and there is no other job: %s", log)
	}
	if log := run("better", 1); !strings.Contains(log, says) {
		t.Errorf("nothing said so: %s", log)
	}
	if log := run("better", 1, 2); strings.Contains(log, says) {
		t.Errorf("it has state of its own: %s", log)
	}
}
