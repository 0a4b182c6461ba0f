package node_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/checkpoint/store/local"
	_ "github.com/weirflow/weir/checkpoint/store/s3"
	"github.com/weirflow/weir/checkpoint/store/storetest"
	"github.com/weirflow/weir/internal/node"
	"github.com/weirflow/weir/scheduler"
)

// bucket is a state location that is not on this disk, of which the reads of files are
// counted.
func bucket(t *testing.T) (location string, reads *atomic.Int64) {
	t.Helper()
	t.Setenv("AWS_ACCESS_KEY_ID", "key")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	s := storetest.NewS3()
	t.Cleanup(s.Close)
	reads = &atomic.Int64{}
	s.Refuse(func(r *http.Request) int {
		if r.Method == http.MethodGet && strings.Contains(r.URL.Path, "/blobs/") {
			reads.Add(1)
		}
		return 0
	})
	return s.Location("bucket/state"), reads
}

// TestLocalRestart restarts a job of one process: nothing is read from the bucket.
func TestLocalRestart(t *testing.T) {
	for _, backend := range []node.Backend{node.Memory, node.LSM} {
		t.Run(string(backend), func(t *testing.T) {
			var w watcher
			var failed atomic.Bool
			location, reads := bucket(t)
			c := counting{records: 5_000, keys: 100, splits: 7, parallelism: 2, perEpoch: 300, epochs: &w.epochs}
			c.tap = func(v int) {
				if w.epochs.Load() >= 1 && v > 1000 && failed.CompareAndSwap(false, true) {
					panic("once")
				}
			}
			var read []scheduler.Read
			l := w.listener()
			l.Read = func(r scheduler.Read) { read = append(read, r) }
			c.opt.Listener, c.opt.State.Backend, c.opt.Interval = l, backend, 5*time.Millisecond
			if err := c.run(t, location); err != nil {
				t.Fatal(err)
			}
			c.wantAll(t)
			if w.restarts != 1 || len(w.restored) != 2 || w.restored[1].Epoch < 1 {
				t.Errorf("restarts %d, restored %+v", w.restarts, w.restored)
			}
			if n := reads.Load(); n != 0 || len(read) != 1 || read[0].Local == 0 || read[0].Storage != 0 || read[0].Attempt != 2 || read[0].Epoch != w.restored[1].Epoch {
				t.Errorf("%d reads of the bucket, told %+v", n, read)
			}
		})
	}
}

// TestLocalExecutor loses an executor and starts another on the same host: nothing is read
// from the bucket. One on a host that has nothing reads what it needs. The job's report tells.
func TestLocalExecutor(t *testing.T) {
	for _, same := range []bool{true, false} {
		t.Run(fmt.Sprint("same=", same), func(t *testing.T) {
			location, reads := bucket(t)
			c := counting{records: 6_000, keys: 100, splits: 7, parallelism: 2, perEpoch: 200}
			c.opt.State.Backend = node.LSM
			w := newHold(&c)
			hosts := map[string]string{}
			cl := coordinateOn(t.Context(), t, &c, location, 0, func(m *node.Member, host string) {
				if hosts[host] == "" {
					hosts[host] = t.TempDir()
				}
				m.Hello.Node = api.NodeID(host)
				m.Files = local.Options{Dir: hosts[host], Name: string(m.Hello.Alloc)}
			})
			at := <-cl.at
			first := cl.executeOn("h1", "e1", 1, at)
			cl.executeOn("h2", "e2", 1, at)
			select {
			case <-w.third:
			case err := <-cl.done:
				t.Fatal("it ended too early: ", err)
			}
			first.kill()
			<-first.ended
			host := "h1"
			if !same {
				host = "h3"
			}
			cl.until(func(r api.JobReport) bool { return r.Reason == "waiting for 1 of 2 slots" && r.Attempt == 2 })
			if reads.Load() != 0 {
				t.Fatal("something was read before there was a failure")
			}
			cl.executeOn(host, "e3", 1, at)
			r := cl.until(func(r api.JobReport) bool { return r.Attempt == 2 && r.Status == api.JobRunning && r.Noted > 0 })
			w.free.Store(true)
			if err := cl.wait(); err != nil {
				t.Fatal(err)
			}
			c.wantAll(t)
			if same != (reads.Load() == 0) || same != strings.Contains(r.Notes, ", 0 B from storage") || !strings.Contains(r.Notes, "restored, ") || strings.Contains(r.Notes, " 0 B from files") {
				t.Errorf("%d reads of the bucket, told %q", reads.Load(), r.Notes)
			}
		})
	}
}

func coordinateOn(ctx context.Context, t *testing.T, c *counting, state string, slots int, on func(*node.Member, string)) *cluster {
	t.Helper()
	cl := coordinate(ctx, t, c, state, slots)
	cl.on = on
	return cl
}

func (cl *cluster) executeOn(host, alloc string, slots int, at string) execution {
	cl.t.Helper()
	m := cl.member(alloc, slots, 0)
	cl.on(&m, host)
	return cl.executes(m, at)
}
