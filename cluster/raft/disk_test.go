package raft

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	hraft "github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/types"

	"github.com/weirflow/weir/cluster/registry"
)

// disk is one that fails, below the library of the log.
type disk struct {
	types.VFS
	types.MetaStore

	mu sync.Mutex
	// fail says what comes of the next call; nil: all goes well.
	fail func(call string) error
	hits int
}

func (d *disk) plug(files types.VFS, meta types.MetaStore) (types.VFS, types.MetaStore) {
	d.VFS, d.MetaStore = files, meta
	return d, d
}

func (d *disk) set(fail func(call string) error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.fail = fail
}

func (d *disk) ask(call string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.fail == nil {
		return nil
	}
	err := d.fail(call)
	if err != nil {
		d.hits++
	}
	return err
}

// full simulates a full disk.
func full(call string) error {
	if call == "read" || call == "sync" {
		return nil
	}
	return &os.PathError{Op: call, Path: "log", Err: syscall.ENOSPC}
}

func (d *disk) Create(dir, name string, size uint64) (types.WritableFile, error) {
	err := d.ask("create")
	f, createErr := d.VFS.Create(dir, name, size)
	if err != nil && createErr == nil { // fs.go: Create leaves the file behind when there is no room for its size
		createErr = errors.Join(err, f.Close())
	}
	if createErr != nil {
		return nil, createErr
	}
	return &diskFile{f, d}, nil
}

func (d *disk) OpenWriter(dir, name string) (types.WritableFile, error) {
	f, err := d.VFS.OpenWriter(dir, name)
	if err != nil {
		return nil, err
	}
	return &diskFile{f, d}, nil
}

func (d *disk) OpenReader(dir, name string) (types.ReadableFile, error) {
	f, err := d.VFS.OpenWriter(dir, name)
	if err != nil {
		return nil, err
	}
	return &diskFile{f, d}, nil
}

func (d *disk) CommitState(s types.PersistentState) error {
	if err := d.ask("commit"); err != nil {
		return err
	}
	return d.MetaStore.CommitState(s)
}

func (d *disk) SetStable(key, value []byte) error {
	if err := d.ask("set"); err != nil {
		return err
	}
	return d.MetaStore.SetStable(key, value)
}

type diskFile struct {
	types.WritableFile
	d *disk
}

// WriteAt does a short write of half the data if the disk is full.
func (f *diskFile) WriteAt(p []byte, off int64) (int, error) {
	if err := f.d.ask("write"); err != nil {
		n, writeErr := f.WritableFile.WriteAt(p[:len(p)/2], off)
		return n, errors.Join(err, writeErr)
	}
	return f.WritableFile.WriteAt(p, off)
}

func (f *diskFile) ReadAt(p []byte, off int64) (int, error) {
	if err := f.d.ask("read"); err != nil {
		return 0, err
	}
	return f.WritableFile.ReadAt(p, off)
}

func (f *diskFile) Sync() error {
	if err := f.d.ask("sync"); err != nil {
		return err
	}
	return f.WritableFile.Sync()
}

// TestDiskFails fails each disk call once, or a few times, while a log is appended to, compacted and truncated. The log
// must recover without a restart, and hold all acknowledged entries.
func TestDiskFails(t *testing.T) {
	const size = 300 // bytes of an entry: a segment is full after some
	for at, more := 0, true; more; at++ {
		times := 1 + 3*(at%2)
		d := &disk{}
		o := &Options{Dir: t.TempDir()}
		o.EnsureDefaults()
		o.testing.disk, o.testing.segment = d.plug, 2048
		s, err := openStorage(o)
		if err != nil {
			t.Fatal(err)
		}
		call, kind := 0, ""
		d.set(func(name string) error {
			if name == "read" {
				return nil
			}
			call++
			if call <= at || call > at+times {
				return nil
			}
			kind += " " + name
			return syscall.EIO
		})
		want := map[uint64]string{}
		var first, last uint64 = 1, 0
		store := func(term uint64, n int) {
			var all []*hraft.Log
			for range n {
				last++
				want[last] = fmt.Sprintf("%*d", size, last*100+term)
				all = append(all, &hraft.Log{Index: last, Term: term, Data: []byte(want[last])})
			}
			for try := 0; s.logs.StoreLogs(all) != nil; try++ {
				if try > times+1 {
					t.Fatalf("call %d,%s: nothing can be stored any more", at, kind)
				}
			}
		}
		for range 13 {
			store(1, 1)
		}
		if err := s.logs.DeleteRange(last-2, last); err != nil {
			t.Fatal(err)
		}
		last -= 3
		store(2, 3)
		if err := s.logs.DeleteRange(first, 4); err == nil { // an error is no loss: it is done with the next snapshot
			first = 5
		}
		store(2, 2)
		d.set(nil)
		for _, when := range []string{"running", "again"} {
			if got, err := s.logs.LastIndex(); err != nil || got != last {
				t.Fatalf("call %d,%s, %s: the last entry is %d, want %d: %v", at, kind, when, got, last, err)
			}
			for i := first; i <= last; i++ {
				var l hraft.Log
				if err := s.logs.GetLog(i, &l); err != nil || string(l.Data) != want[i] {
					t.Fatalf("call %d,%s, %s: entry %d is %.20q, want %.20q: %v", at, kind, when, i, l.Data, want[i], err)
				}
			}
			if err := s.close(); err != nil {
				t.Fatal(err)
			}
			if s, err = openStorage(o); err != nil {
				t.Fatalf("call %d,%s: %v", at, kind, err)
			}
		}
		if err := s.close(); err != nil {
			t.Fatal(err)
		}
		more = d.hits > 0
	}
}

// TestDiskFull: a leader with a full disk steps down, and becomes a follower once it has space again.
func TestDiskFull(t *testing.T) {
	disks := map[string]*disk{}
	c := newServers(t, func(o *Options) {
		disks[o.ID] = &disk{}
		o.testing.disk = disks[o.ID].plug
	})
	leader := c.start("a", "b", "c")
	c.event(leader, "before")
	disk := disks[leader.ID()]
	disk.set(full)
	if _, err := leader.Apply(t.Context(), &registry.AddEvent{Kind: "k", Text: "lost"}, ""); !errors.Is(err, ErrUncertain) || !strings.Contains(err.Error(), "no space left") {
		t.Fatal(err)
	}
	next := c.leader()
	for next == leader {
		next = c.leader() // it may win once more, and cannot store its first entry
	}
	last := c.event(next, "after")
	disk.set(nil)
	c.reach(leader, last)
	if got := c.texts(leader); fmt.Sprint(got) != "[before after]" || disk.hits == 0 {
		t.Fatal(got, disk.hits)
	}
}

// TestDiskFullAlone: a single server commits again once it has space, without a restart.
func TestDiskFullAlone(t *testing.T) {
	d := &disk{}
	c := newServers(t, func(o *Options) { o.testing.disk, o.testing.segment = d.plug, 4096 })
	n := c.start("a")
	c.event(n, "before")
	d.set(full)
	if _, err := n.Apply(t.Context(), &registry.AddEvent{Kind: "k", Text: "lost"}, ""); err == nil {
		t.Fatal("it was stored on a full disk")
	}
	d.set(nil)
	for range 50 { // some segments
		c.eventually("a")
	}
}

// TestTermNotStored: the library would panic. The server stalls instead, the others continue, and it can be closed.
func TestTermNotStored(t *testing.T) {
	disks := map[string]*disk{}
	c := newServers(t, func(o *Options) {
		disks[o.ID] = &disk{}
		o.testing.disk = disks[o.ID].plug
	})
	leader := c.start("a", "b", "c")
	c.event(leader, "before")
	ids := []string{}
	for id := range c.nodes {
		if id != leader.ID() {
			ids = append(ids, id)
		}
	}
	hit, once := make(chan struct{}), sync.Once{}
	disks[ids[0]].set(func(call string) error {
		if call != "set" {
			return nil
		}
		once.Do(func() { close(hit) })
		return syscall.EIO
	})
	// Whoever is to lead now asks for a vote in a new term, or has to store it itself.
	if err := leader.Leave(t.Context()); err != nil {
		t.Log("leadership stays:", err)
	}
	select {
	case <-hit:
	case <-time.After(patience):
		t.Fatal("the broken disk was not touched")
	}
	c.eventually(leader.ID(), ids[1])
	c.kill(ids[0])
}

// TestUnreadable: an unreadable entry does not crash the process. Open's error names the file, and Recover keeps the
// preceding entries.
func TestUnreadable(t *testing.T) {
	d, said := &disk{}, &lines{}
	c := newServers(t, func(o *Options) {
		o.testing.disk, o.testing.segment, o.Logger = d.plug, 4096, slog.New(slog.NewTextHandler(said, nil))
	})
	n := c.start("a")
	for i := range 40 {
		c.event(n, fmt.Sprintf("%0100d", i))
	}
	c.kill("a")
	// While it runs.
	c.open("a", nil)
	d.set(func(call string) error {
		if call == "read" {
			return syscall.EIO
		}
		return nil
	})
	said.wait(t, "has stopped participating")
	said.wait(t, filepath.Join(c.dirs["a"], "log", "0000"))
	c.kill("a")
	d.set(nil)

	// When it is started.
	files, err := filepath.Glob(filepath.Join(c.dirs["a"], "log", "*.wal"))
	if err != nil || len(files) < 3 {
		t.Fatal(files, err)
	}
	f, err := os.OpenFile(files[1], os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt([]byte{0xff}, 32); err != nil { // the kind of its first entry, behind the head of the file
		t.Fatal(err)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := openDir(c.dirs["a"]); err == nil || !strings.Contains(err.Error(), files[1]) {
		t.Fatalf("it is opened, or the file is not named: %v", err)
	}
	r, err := Recover(c.dirs["a"], "a", false)
	if err != nil || r.Lost == 0 || r.Lost >= r.Entries || !strings.Contains(r.Why.Error(), files[1]) {
		t.Fatalf("%+v, %v", r, err)
	}
	c.open("a", nil)
	n = c.leader()
	if got := c.texts(n); len(got) == 0 || len(got) >= 40 {
		t.Errorf("%d of 40 events are left", len(got))
	}
	c.event(n, "after")
}

// lines are what a log says.
type lines struct {
	mu   sync.Mutex
	text strings.Builder
	more chan struct{}
}

func (l *lines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.more != nil {
		close(l.more)
		l.more = nil
	}
	return l.text.Write(p)
}

// wait returns when the log has said this, and how often.
func (l *lines) wait(t *testing.T, what string) int {
	t.Helper()
	late := time.After(patience)
	for {
		l.mu.Lock()
		n := strings.Count(l.text.String(), what)
		if l.more == nil {
			l.more = make(chan struct{})
		}
		more := l.more
		l.mu.Unlock()
		if n > 0 {
			return n
		}
		select {
		case <-more:
		case <-late:
			t.Fatalf("the log never says %q", what)
		}
	}
}

var _ io.Writer = (*lines)(nil)

// The wait for an entry ends at shutdown, even if the library never completes its future.
func TestAwaitEndsAtShutdown(t *testing.T) {
	d := &disk{}
	n := newServers(t, func(o *Options) { o.testing.disk = d.plug }).start("a")
	d.mu.Lock() // The disk hangs.
	resume := sync.OnceFunc(d.mu.Unlock)
	defer resume()
	defer time.AfterFunc(patience, resume).Stop()
	closed := &Node{ended: make(chan struct{})}
	close(closed.ended)
	if err := closed.await(n.raft.Barrier(rpcTimeout)); !errors.Is(err, hraft.ErrRaftShutdown) {
		t.Fatalf("got %v, want the error of a shutdown", err)
	}
}
