package file

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/gzip"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

func newCommitter[T any](t testing.TB, sink *Sink[T], job flow.JobID, attempt flow.Attempt) *committer {
	t.Helper()
	c := must[operator.Committer](t)(sink.Committer(&operator.CommitterContext{Job: job, Operator: "out", Attempt: attempt}))
	return c.(*committer)
}

func TestSinkLeftovers(t *testing.T) {
	mem := vfs.NewMem()
	sink := TextSink("/out", sinkFS(mem)).PartitionBy(func(s string) string { return s })
	start := func(job flow.JobID, subtask int, attempt flow.Attempt, values ...string) operator.Writer[string] {
		ctx := writerContext(subtask, attempt)
		ctx.Job = job
		w := must[operator.Writer[string]](t)(sink.Writer(ctx))
		ok(t, w.Write(batch(values...)))
		return w
	}
	w1 := start("job", 0, 1, "x")
	p1 := must[[]byte](t)(w1.Prepare(flow.Barrier{Epoch: 1}))
	ok(t, w1.Write(batch("x", "y"))) // left by a crash
	must[[]byte](t)(w1.Prepare(flow.Barrier{Epoch: 2}))
	start("job", 5, 1, "z") // left by a subtask that is no more
	start("job", 0, 2, "z") // the same attempt, of a process that died early
	start("job", 0, 3, "q") // a newer attempt
	start("another", 0, 1, "x")
	ok(t, mem.MkdirAll("/out/_x", 0o777))

	c := newCommitter(t, sink, "job", 2)
	ok(t, c.Commit(context.Background(), 1, [][]byte{p1})) // the repeat at the start
	ok(t, c.Recover(context.Background(), 1))
	ok(t, c.Commit(context.Background(), 1, [][]byte{p1}))
	var left []string
	for _, f := range tree(t, mem, "/out") {
		left = append(left, strings.SplitN(f, "=", 2)[0])
	}
	id := sinkID("job", "out")
	want := []string{
		".published-" + id + "-1",
		"q/.part-0-0." + id + "-3.inprogress",
		"x/.part-0-0." + sinkID("another", "out") + "-1.inprogress",
		"x/part-" + id + "-0-1-0.txt",
	}
	if !slices.Equal(left, want) {
		t.Errorf("left are %q, want %q", left, want)
	}
	ok(t, w1.Close()) // of the attempt that was replaced: its files are gone
	if n, err := c.Records([][]byte{p1, nil}); n != 1 || err != nil {
		t.Errorf("%d records, %v", n, err)
	}
	ok(t, newCommitter(t, TextSink("/nowhere", sinkFS(mem)), "job", 1).Recover(context.Background(), 0))
}

// TestSinkClear: who ends on purpose leaves nothing that it has not committed.
func TestSinkClear(t *testing.T) {
	mem := vfs.NewMem()
	sink := TextSink("/out", sinkFS(mem))
	w := must[operator.Writer[string]](t)(sink.Writer(writerContext(0, 2)))
	ok(t, w.Write(batch("x")))
	p := must[[]byte](t)(w.Prepare(flow.Barrier{Epoch: 1}))
	ok(t, w.Write(batch("y")))
	must[[]byte](t)(w.Prepare(flow.Barrier{Epoch: 2}))
	ok(t, w.Write(batch("z")))
	newer := must[operator.Writer[string]](t)(sink.Writer(writerContext(0, 3)))
	ok(t, newer.Write(batch("n")))

	c := newCommitter(t, sink, "job", 2)
	ok(t, c.Commit(context.Background(), 1, [][]byte{p}))
	ok(t, w.Close())
	clear := func(c *committer, again bool, want ...string) {
		t.Helper()
		ok(t, c.Clear(t.Context(), again))
		var left []string
		for _, f := range tree(t, mem, "/out") {
			left = append(left, strings.SplitN(f, "=", 2)[0])
		}
		if !slices.Equal(left, want) {
			t.Errorf("left are %q, want %q", left, want)
		}
	}
	id := sinkID("job", "out")
	running, final := ".part-0-0."+id+"-3.inprogress", "part-"+id+"-0-1-0.txt"
	clear(c, true, running, ".published-"+id+"-1", final)
	// A reader takes the file away before the job is started again.
	ok(t, mem.Remove("/out/"+final))
	c = newCommitter(t, sink, "job", 2)
	ok(t, c.Commit(t.Context(), 1, [][]byte{p}))
	clear(c, false, running)
}

// Going back to an older checkpoint by hand: its files are in the way of those that
// will be written again, which is told at once and not when it is too late.
func TestSinkFilesOfLaterEpochs(t *testing.T) {
	mem := vfs.NewMem()
	sink := TextSink("/out", sinkFS(mem))
	w := must[operator.Writer[string]](t)(sink.Writer(writerContext(0, 1)))
	c := newCommitter(t, sink, "job", 1)
	for e := flow.Epoch(1); e <= 3; e++ {
		ok(t, w.Write(batch("a")))
		ok(t, c.Commit(context.Background(), e, [][]byte{must[[]byte](t)(w.Prepare(flow.Barrier{Epoch: e}))}))
	}
	ok(t, newCommitter(t, sink, "job", 2).Recover(context.Background(), 3))
	err := newCommitter(t, sink, "job", 2).Recover(context.Background(), 1)
	if !errors.Is(err, ErrConflict) || !strings.Contains(err.Error(), "2 files in /out") || flow.FailureOf(err).Retryable {
		t.Error(err)
	}
	ok(t, newCommitter(t, sink, "other", 2).Recover(context.Background(), 1))
}

// TestSinkLost: a file that was never published is missed, whatever an older run has marked.
func TestSinkLost(t *testing.T) {
	mem := vfs.NewMem()
	sink := TextSink("/out", sinkFS(mem))
	prepare := func(e flow.Epoch) [][]byte {
		w := must[operator.Writer[string]](t)(sink.Writer(writerContext(0, 1)))
		ok(t, w.Write(batch("a")))
		return [][]byte{must[[]byte](t)(w.Prepare(flow.Barrier{Epoch: e}))}
	}
	lose := func() {
		for _, f := range tree(t, mem, "/out") {
			if name, _, _ := strings.Cut(f, "="); !strings.HasPrefix(name, ".published") {
				ok(t, mem.Remove("/out/"+name))
			}
		}
	}
	lost := func(e flow.Epoch) {
		t.Helper()
		p := prepare(e)
		lose()
		if err := newCommitter(t, sink, "job", 1).Commit(t.Context(), e, p); !errors.Is(err, ErrLost) || flow.FailureOf(err).Retryable {
			t.Errorf("epoch %d: %v", e, err)
		}
	}
	lost(1)
	p := prepare(5)
	ok(t, newCommitter(t, sink, "job", 1).Commit(t.Context(), 5, p))
	lost(6)
	// From an older checkpoint: the epochs after it are written again.
	ok(t, newCommitter(t, sink, "job", 1).Recover(t.Context(), 3))
	lost(4)
	ok(t, newCommitter(t, sink, "job", 1).Recover(t.Context(), 0))
	lost(1)
	if left := tree(t, mem, "/out"); len(left) > 0 {
		t.Errorf("left are %q", left)
	}
}

func overwrite(t *testing.T, mem *vfs.MemFS, path string, change func([]byte) []byte) {
	t.Helper()
	f := must[vfs.File](t)(mem.Open(path))
	info := must[vfs.FileInfo](t)(f.Stat())
	data := make([]byte, info.Size())
	_, err := f.ReadAt(data, 0)
	ok(t, err)
	f.Close()
	g := must[vfs.File](t)(mem.Create(path, vfs.WriteCategoryUnspecified))
	_, err = g.Write(change(data))
	ok(t, err)
	ok(t, g.Close())
}

// A bit that flips in one staged file keeps the whole epoch from readers.
func TestSinkDamage(t *testing.T) {
	for name, change := range map[string]func([]byte) []byte{
		"bit":  func(b []byte) []byte { b[0] ^= 1; return b },
		"torn": func(b []byte) []byte { return b[:len(b)-1] },
		"none": func(b []byte) []byte { return nil },
	} {
		mem := vfs.NewMem()
		sink := TextSink("/out", sinkFS(mem)).PartitionBy(func(s string) string { return s })
		w := must[operator.Writer[string]](t)(sink.Writer(writerContext(0, 1)))
		ok(t, w.Write(batch("a", "b", "c")))
		p := must[[]byte](t)(w.Prepare(flow.Barrier{Epoch: 1}))
		id := sinkID("job", "out")
		overwrite(t, mem, "/out/b/.part-0-1."+id+"-1.inprogress", change)
		c := newCommitter(t, sink, "job", 1)
		err := c.Commit(context.Background(), 1, [][]byte{p})
		if !errors.Is(err, ErrDamaged) || flow.FailureOf(err).Retryable {
			t.Errorf("%s: %v", name, err)
		}
		if v := visible(tree(t, mem, "/out")); len(v) > 0 {
			t.Errorf("%s: %q were published", name, v)
		}
		// One of the files under its final name is another.
		mem = vfs.NewMem()
		sink = TextSink("/out", sinkFS(mem))
		w = must[operator.Writer[string]](t)(sink.Writer(writerContext(0, 1)))
		ok(t, w.Write(batch("a", "b", "c")))
		p = must[[]byte](t)(w.Prepare(flow.Barrier{Epoch: 1}))
		c = newCommitter(t, sink, "job", 1)
		ok(t, c.Commit(context.Background(), 1, [][]byte{p}))
		overwrite(t, mem, "/out/part-"+id+"-0-1-0.txt", change)
		if err := c.Commit(context.Background(), 1, [][]byte{p}); !errors.Is(err, ErrConflict) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestSinkKilled runs a job of five epochs whose process dies, or whose power fails,
// at any operation of the file system, and goes on as the engine would: from the
// newest epoch that is known to be committed. A manifest stands for the engine's. Every
// third job has a reader that takes away what it finds, in place of power cuts.
func TestSinkKilled(t *testing.T) {
	for name, k := range map[string]killed{
		"each epoch":      {opts: []SinkOption{RollSize(4)}},
		"kept open":       {opts: []SinkOption{RollSize(8), KeepOpen(time.Hour)}},
		"replaces":        {opts: []SinkOption{RollSize(4), IfExists(Replace)}, replaces: true},
		"replaces, open":  {opts: []SinkOption{RollSize(8), KeepOpen(time.Hour), IfExists(Replace)}, replaces: true},
		"kept open, gzip": {opts: []SinkOption{KeepOpen(time.Hour), Compression(Gzip)}},
	} {
		t.Run(name, func(t *testing.T) {
			seeds := uint64(450)
			if len(k.opts) > 1 {
				seeds = 200
			}
			for seed := range seeds {
				k.run(t, seed)
			}
		})
	}
}

// killed is a kind of job that is killed.
type killed struct {
	opts     []SinkOption
	replaces bool
}

func (k killed) run(t *testing.T, seed uint64) {
	const epochs = 5
	rng := rand.New(rand.NewPCG(seed, 7))
	disk := vfs.NewCrashableMem()
	type prepared struct {
		epoch flow.Epoch
		data  []byte
	}
	var newest []prepared // the manifest: an epoch, and those before it that were aborted
	var want, taken []string
	kills := 0
	attempt := flow.Attempt(0)
	old := map[string]string{}
	if k.replaces {
		old = map[string]string{"part-0123abcd-0-7-0.txt": "old", "a/part-0123abcd-0-9-0.txt": "old", "b/part-" + sinkID("job", "out") + "-0-0-0.txt": "old"}
		user := map[string]string{"part-1.txt": "theirs", "a/part-0123abcd-0-9-0-copy.txt": "theirs", "b/part-0123abcd.csv": "theirs"}
		for _, files := range []map[string]string{old, user} {
			for name, text := range files {
				put(t, disk, "/x/out/"+name, text)
			}
		}
	}
	values := func(e flow.Epoch) []string {
		// Each folder gets files in some epochs only: those of others don't sync it.
		p := string(rune('a' + e%3))
		return []string{fmt.Sprintf("%s%d", p, e), fmt.Sprintf("x%d", e), fmt.Sprintf("%s%[1]s%d", p, e)}[int(e%2):]
	}
	// see returns what readers find: the results, and how many files are there that were before.
	see := func() (names, got []string, before, theirs int) {
		for _, f := range visible(tree(t, disk, "/x/out")) {
			name, data, _ := strings.Cut(f, "=")
			switch data {
			case "old":
				before++
			case "theirs":
				theirs++
			default:
				names = append(names, name)
				got = append(got, strings.Fields(unpacked(t, data))...)
			}
		}
		return names, got, before, theirs
	}
	check := func(when string) {
		t.Helper()
		_, got, before, theirs := see()
		if k.replaces && (theirs != 3 || len(got)+len(taken) == 0 && before != len(old) || when == "at the end" && before > 0) {
			t.Fatalf("seed %d: %s %d files of others are there, and %d old ones beside %q", seed, when, theirs, before, got)
		}
		got = append(got, taken...)
		slices.Sort(got)
		for i, v := range got {
			if !slices.Contains(want, v) || i > 0 && got[i-1] == v {
				t.Fatalf("seed %d: %s readers see %q, of %q", seed, when, got, want)
			}
		}
		if when == "at the end" && len(got) != len(want) {
			t.Fatalf("seed %d: readers see %q, not %q", seed, got, want)
		}
	}
	take := func() {
		names, got, _, _ := see()
		taken = append(taken, got...)
		for _, name := range names {
			ok(t, disk.Remove("/x/out/"+name))
		}
	}
	run := func(fsys vfs.FS) error {
		attempt++
		sink := TextSink("/x/out", append([]SinkOption{sinkFS(fsys)}, k.opts...)...).PartitionBy(func(s string) string { return s[:1] })
		at := flow.Epoch(0)
		if len(newest) > 0 {
			at = newest[len(newest)-1].epoch
		}
		c := must[operator.Committer](t)(sink.Committer(&operator.CommitterContext{Job: "job", Operator: "out", Attempt: attempt, Anew: at == 0})).(*committer)
		commit := func() error {
			for _, p := range newest {
				if err := c.Commit(t.Context(), p.epoch, [][]byte{p.data}); err != nil {
					return err
				}
			}
			if newest[len(newest)-1].epoch < epochs {
				return nil
			}
			return c.End(t.Context(), true)
		}
		if at > 0 {
			if err := commit(); err != nil {
				return err
			}
		}
		if err := c.Recover(t.Context(), at); err != nil {
			return err
		}
		for _, f := range tree(t, disk, "/x/out") {
			if strings.Contains(f, ".inprogress") {
				t.Fatalf("seed %d: %q is left", seed, f)
			}
		}
		w := must[operator.Writer[string]](t)(sink.Writer(writerContext(0, attempt)))
		var aborted []prepared
		var more []string
		for e := at + 1; e <= epochs; e++ {
			if err := w.Write(batch(values(e)...)); err != nil {
				return err
			}
			kind := flow.BarrierCheckpoint
			if e == epochs {
				kind = flow.BarrierFinal
			}
			p, err := w.Prepare(flow.Barrier{Epoch: e, Kind: kind})
			if err != nil {
				return err
			}
			aborted, more = append(aborted, prepared{e, p}), append(more, values(e)...)
			switch n := rng.IntN(8); {
			case n == 0:
				return errors.New("killed before the manifest")
			case n == 1 && e < epochs:
				continue // the next one has what this one prepared
			}
			newest, want = aborted, append(want, more...)
			aborted, more = nil, nil
			if err := commit(); err != nil {
				return err
			}
		}
		return nil
	}
	for {
		fsys := vfs.FS(disk)
		if kills < 6 {
			fsys = errorfs.Wrap(disk, dies(rng.IntN(90)))
		}
		err := run(fsys)
		if err == nil {
			break
		}
		kills++
		if kills > 50 {
			t.Fatalf("seed %d: it does not end: %v", seed, err)
		}
		check("after a kill")
		if seed%3 == 0 {
			take()
		} else if rng.IntN(2) == 0 {
			disk = disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: rng.IntN(101), RNG: rng})
			check("after a power cut")
		}
	}
	check("at the end")
}

// put writes a file that survives a power cut.
func put(t testing.TB, fsys vfs.FS, path, text string) {
	t.Helper()
	dir := filepath.Dir(path)
	ok(t, fsys.MkdirAll(dir, 0o777))
	f := must[vfs.File](t)(fsys.Create(path, vfs.WriteCategoryUnspecified))
	_, err := f.Write([]byte(text))
	ok(t, err)
	ok(t, errors.Join(f.Sync(), f.Close(), syncUp(pebbleFS{fsys}, dir, dir, map[string]bool{})))
}

// unpacked is a text that may be packed.
func unpacked(t testing.TB, data string) string {
	t.Helper()
	if !strings.HasPrefix(data, "\x1f\x8b") {
		return data
	}
	z := must[*gzip.Reader](t)(gzip.NewReader(strings.NewReader(data)))
	text, err := io.ReadAll(z)
	ok(t, err)
	return string(text)
}

// dies lets n operations pass and fails all after them, as a killed process does.
func dies(n int) errorfs.Injector {
	return errorfs.InjectorFunc(func(op errorfs.Op) error {
		n--
		if n < 0 {
			return errorfs.ErrInjected
		}
		return nil
	})
}

// TestSinkFolderWithLoop: a link that leads back up does not keep a job from starting.
func TestSinkFolderWithLoop(t *testing.T) {
	dir := folder(t, "a/x")
	ok(t, os.Symlink(dir, filepath.Join(dir, "a", "up")))
	ok(t, newCommitter(t, TextSink(dir), "j", 1).Recover(t.Context(), 0))
}

// TestSinkAbandoned: what a run has left that keeps no state goes when it is dead, and old enough if
// another machine's.
func TestSinkAbandoned(t *testing.T) {
	dir := t.TempDir()
	from := func(machine string) SinkOption {
		return func(s *sinkSettings) { s.testing.machine = machine }
	}
	start := func(job flow.JobID, machine string, forgets bool) (*committer, string) {
		t.Helper()
		sink := TextSink(dir, from(machine))
		c := must[operator.Committer](t)(sink.Committer(&operator.CommitterContext{Job: job, Operator: "out", Attempt: 1, Forgets: forgets})).(*committer)
		ok(t, c.Recover(t.Context(), 0))
		ctx := writerContext(0, 1)
		ctx.Job = job
		w := must[operator.Writer[string]](t)(sink.Writer(ctx))
		ok(t, w.Write(batch("x")))
		ok(t, c.Commit(t.Context(), 1, [][]byte{must[[]byte](t)(w.Prepare(flow.Barrier{Epoch: 1}))}))
		ok(t, w.Write(batch("y")))
		must[[]byte](t)(w.Prepare(flow.Barrier{Epoch: 2}))
		return c, filepath.Join(dir, tempName(0, 1, c.id, 1))
	}
	there := func(path string) bool {
		_, err := os.Stat(path)
		return err == nil
	}
	lives, living := start("lives", "here", true)
	keeps, kept := start("keeps", "here", false)
	dies, died := start("dies", "here", true)
	far, lost := start("far", "there", true)
	for _, c := range []*committer{keeps, dies, far} {
		ok(t, c.Close()) // as the end of its process does
	}
	last, _ := start("last", "here", true)
	if !there(living) || !there(kept) || there(died) || !there(lost) {
		t.Errorf("of a living run, one that keeps state, a dead one and one elsewhere are there: %t %t %t %t", there(living), there(kept), there(died), there(lost))
	}
	long := time.Now().Add(-2 * abandoned)
	for _, name := range must[[]string](t)(osFS{}.List(dir)) {
		if strings.Contains(name, far.id) {
			ok(t, os.Chtimes(filepath.Join(dir, name), long, long))
		}
	}
	again, _ := start("again", "here", true)
	if !there(living) || !there(kept) || there(lost) {
		t.Errorf("of a living run, one that keeps state and an old one elsewhere are there: %t %t %t", there(living), there(kept), there(lost))
	}
	for _, c := range []*committer{lives, last, again} {
		ok(t, c.Clear(t.Context(), false))
		ok(t, c.Close())
	}
	var hidden []string
	for _, f := range must[[]os.DirEntry](t)(os.ReadDir(dir)) {
		if unfinished(f.Name()) {
			hidden = append(hidden, f.Name())
		}
	}
	if want := []string{filepath.Base(kept), markName(keeps.id, 1)}; !slices.Equal(hidden, want) {
		t.Errorf("left are %q, not %q", hidden, want)
	}
}

// TestSinkAdvice: who writes many small files is told how to write fewer.
func TestSinkAdvice(t *testing.T) {
	for most, opts := range map[int][]SinkOption{2 * manyFiles: nil, 1: {KeepOpen(time.Hour)}} {
		mem := vfs.NewMem()
		sink := TextSink("/out", append(opts, sinkFS(mem))...)
		var said []string
		c := must[operator.Committer](t)(sink.Committer(&operator.CommitterContext{Job: "job", Operator: "out", Attempt: 1, Tell: func(s string) { said = append(said, s) }}))
		w := must[operator.Writer[string]](t)(sink.Writer(writerContext(0, 1)))
		for e := range flow.Epoch(2 * manyFiles) {
			ok(t, w.Write(batch("a")))
			b := flow.Barrier{Epoch: e + 1}
			if e+1 == 2*manyFiles {
				b.Kind = flow.BarrierFinal
			}
			ok(t, c.Commit(t.Context(), e+1, [][]byte{must[[]byte](t)(w.Prepare(b))}))
		}
		ok(t, c.(operator.Ender).End(t.Context(), true))
		files := visible(tree(t, mem, "/out"))
		if len(files) != most || (len(said) == 1 && strings.Contains(said[0], "100 files of 2 bytes on average")) != (most > 1) {
			t.Errorf("%d files, and %q", len(files), said)
		}
	}
}
