package bucketstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/streamlog/internal/simulation"
	"github.com/weirflow/weir/streamlog/journal"
)

// faultyBucket delays and fails requests, executes them after it has reported a failure, and forgets uploads.
type faultyBucket struct {
	*simulation.Scheduler
	objects map[string][]byte
	healthy bool
}

func (b *faultyBucket) request(execute func() error) error {
	if b.healthy {
		return execute()
	}
	if b.Chance(40) {
		if b.Chance(2) {
			b.After(b.UpTo(20*time.Second), func() { _ = execute() })
		}
		return errors.New("timeout")
	}
	delay := func() {
		b.Sleep(b.UpTo(100 * time.Millisecond))
		if b.Chance(20) {
			b.Sleep(b.UpTo(20 * time.Second))
		}
	}
	delay()
	defer delay()
	return execute()
}

func (b *faultyBucket) Put(_ context.Context, name string, data []byte, absent bool) error {
	data = bytes.Clone(data)
	return b.request(func() error {
		if absent && b.objects[name] != nil {
			return fs.ErrExist
		}
		if absent || b.healthy || !b.Chance(40) {
			b.objects[name] = data
		}
		return nil
	})
}

func (b *faultyBucket) find(name string) (data []byte, err error) {
	if err = b.request(func() error { data = b.objects[name]; return nil }); err == nil && data == nil {
		err = fs.ErrNotExist
	}
	return data, err
}

func (b *faultyBucket) Get(_ context.Context, name string, p []byte) error {
	data, err := b.find(name)
	copy(p, data)
	return err
}

func (b *faultyBucket) Size(_ context.Context, name string) (int64, error) {
	data, err := b.find(name)
	return int64(len(data)), err
}

// List takes several requests, as a listing in pages does.
func (b *faultyBucket) List(_ context.Context, prefix string) (map[string]int64, error) {
	sizes, after := map[string]int64{}, ""
	for more := true; more; {
		more = false
		if err := b.request(func() error {
			names := slices.DeleteFunc(slices.Sorted(maps.Keys(b.objects)), func(n string) bool { return n <= after || !strings.HasPrefix(n, prefix) })
			for _, after = range names[:min(len(names), 6)] {
				sizes[after], more = int64(len(b.objects[after])), true
			}
			return nil
		}); err != nil {
			return nil, err
		}
	}
	return sizes, nil
}

func (b *faultyBucket) Delete(_ context.Context, name string) error {
	return b.request(func() error { delete(b.objects, name); return nil })
}

func open(b Bucket) (*Store, error) {
	cache := journal.Dir{FS: vfs.NewMem(), Path: "/", Log: slog.New(slog.DiscardHandler)}
	s := &Store{ctx: context.Background(), resign: func(error) {}, bucket: b, cache: cache, concurrency: 1}
	return s, s.recover()
}

// lead uses a store as a log does. Each file begins with a snapshot of all entries, and replaces the earlier files.
func lead(t *testing.T, b *faultyBucket, history *simulation.History, appends int) error {
	required := len(*history)
	s, err := open(b)
	if err != nil {
		return err
	}
	var entries []string
	var w journal.Appender
	names, _ := s.List()
	if len(names) > 0 {
		w, err = s.Resume(names[len(names)-1], func(_ int64, metadata []byte) error {
			entries = append(entries, strings.Fields(string(metadata))...)
			return nil
		})
	}
	for ; err == nil; appends-- {
		if err := history.Observe(entries, required); err != nil {
			t.Error(err)
			return err
		}
		if appends == 0 {
			break
		}
		entries = append(entries, fmt.Sprint(s.epoch, "/", appends))
		e := &journal.Entry{Metadata: []byte(entries[len(entries)-1])}
		if w == nil || b.Chance(4) {
			names = append(names, fmt.Sprintf("%04d", len(entries)))
			w, e.Metadata = s.Create(names[len(names)-1], journal.OnAppend), []byte(strings.Join(entries, " "))
		} else if len(names) > 1 && s.Remove(names[0]) == nil {
			names = names[1:]
		}
		for err = w.Append(e); errors.Is(err, journal.ErrUnreachable) && !b.Chance(4); {
			err = w.Append(e)
		}
	}
	return err
}

func TestSimulation(t *testing.T) {
	simulation.Test(t, func(t *testing.T, s *simulation.Scheduler) {
		b, history := &faultyBucket{Scheduler: s, objects: map[string][]byte{}}, new(simulation.History)
		for range 8 {
			s.Go(func() { _ = lead(t, b, history, s.IntN(12)) })
			s.Sleep(s.UpTo(time.Minute))
		}
		s.Sleep(time.Hour)
		b.healthy = true
		if err := lead(t, b, history, 2); err != nil {
			t.Errorf("VIOLATION: after the faults have ended: %v", err)
		}
	})
}

// A leader that is paused through a failover and the deletion of all its objects cannot write afterwards.
func TestPausedLeaderStaysFenced(t *testing.T) {
	b, e := &faultyBucket{objects: map[string][]byte{}, healthy: true}, &journal.Entry{Metadata: []byte("x")}
	paused, err := open(b)
	w := paused.Create("1", journal.OnAppend)
	err = errors.Join(err, w.Append(e))
	for _, name := range []string{"2", "3"} {
		next, openErr := open(b)
		err = errors.Join(err, openErr, journal.WriteFile(next, name, e), next.Remove("1"))
	}
	if err != nil {
		t.Fatal(err)
	}
	if err := w.Append(e); !errors.Is(err, journal.ErrFenced) {
		t.Errorf("the paused leader's append returned %v", err)
	}
}

func TestLostObjectIsReported(t *testing.T) {
	for _, lost := range []string{manifestDir, dataDir, "000000000000.1", "000000000033.1", "000000000066.1"} {
		b, e := &faultyBucket{objects: map[string][]byte{}, healthy: true}, &journal.Entry{Metadata: []byte("x")}
		s, err := open(b)
		w := s.Create("1", journal.OnAppend)
		err = errors.Join(err, w.Append(e), w.Append(e), w.Append(e))
		if _, again := open(b); err != nil || again != nil {
			t.Fatal(err, again)
		}
		maps.DeleteFunc(b.objects, func(name string, _ []byte) bool { return strings.Contains(name, lost) })
		if s, err = open(b); err == nil {
			_, err = s.Resume("1", func(int64, []byte) error { return nil })
		}
		if !errors.Is(err, journal.ErrCorrupt) {
			t.Errorf("without %s: %v", lost, err)
		}
	}
}
