package objectstore_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/checkpoint/store/storetest"
	"github.com/weirflow/weir/internal/engine/weirstore"
	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/internal/memstores"
	"github.com/weirflow/weir/streamlog/objectstore"
)

// leaders is a log whose leader is replaced during every so many requests, while others are in flight. The response
// of that request is lost.
type leaders struct {
	t        *testing.T
	every    int64
	takeOver func(former *streamlog.Log) (*streamlog.Log, error)
	requests atomic.Int64
	log      atomic.Pointer[streamlog.Log]
	changing sync.Mutex
}

func newLeaders(t *testing.T, kind string, every int64) *leaders {
	disk := vfs.NewCrashableMem()
	shared := memstores.TakeOvers(t)[kind]
	l := &leaders{t: t, every: every, takeOver: func(former *streamlog.Log) (_ *streamlog.Log, err error) {
		o := streamlog.Options{Dir: "/streams", ExtentSize: 2 << 20}
		if shared != nil {
			o.Store, err = shared()
		} else if former != nil {
			err = former.Close()
			disk = disk.CrashClone(vfs.CrashCloneCfg{})
		}
		if err != nil {
			return nil, err
		}
		o.FS = disk
		return streamlog.Open(o)
	}}
	l.replace()
	t.Cleanup(func() { _ = l.log.Load().Close() })
	return l
}

// replace leaves a former leader of a shared store running.
func (l *leaders) replace() (former *streamlog.Log) {
	l.changing.Lock()
	defer l.changing.Unlock()
	former = l.log.Load()
	next, err := l.takeOver(former)
	if err != nil {
		l.t.Error(err)
		return former
	}
	l.log.Store(next)
	if former != nil && former.Redundant() {
		l.t.Cleanup(func() { _ = former.Close() })
	}
	return former
}

func (l *leaders) Do(ctx context.Context, q *weirstore.Request) (weirstore.Response, error) {
	r, err := objectstore.Handler{Log: l.log.Load()}.Do(ctx, q)
	// The suite's large uploads cannot be rewound.
	if err == nil && l.every > 0 && q.Size <= streamlog.BlobChunk && l.requests.Add(1)%l.every == 0 {
		l.replace()
		return weirstore.Response{}, weirstore.ErrUnavailable
	}
	return r, err
}

type handlerFunc func(context.Context, *weirstore.Request) (weirstore.Response, error)

func (f handlerFunc) Do(ctx context.Context, q *weirstore.Request) (weirstore.Response, error) {
	return f(ctx, q)
}

// hop puts a client and a server in front of a handler.
func hop(t *testing.T, token string, admit func(string) weirstore.Handler) weirstore.Handler {
	server := weirstore.NewServer()
	var serving sync.WaitGroup
	t.Cleanup(serving.Wait)
	return &weirstore.Remote{Token: token, Dial: func(context.Context) (net.Conn, error) {
		near, far := net.Pipe()
		serving.Go(func() { server.Serve(t.Context(), far, admit) })
		return near, nil
	}}
}

var agentSecret = []byte("secret")

// asProcess opens a location as a process does: with a token, through its agent.
func asProcess(t *testing.T, leader weirstore.Handler, token, location string) store.Storage {
	route := hop(t, "", func(string) weirstore.Handler { return leader })
	agent := hop(t, token, func(token string) weirstore.Handler { return weirstore.ScopeOf(token, agentSecret).Restrict(route) })
	st, err := weirstore.Open(agent, location)
	expect(t, err, nil)
	return st
}

func asJob(t *testing.T, leader weirstore.Handler, job string) store.Storage {
	return asProcess(t, leader, weirstore.JobScope(job, "").Token(agentSecret), "weir://jobs/"+job)
}

func expect(t *testing.T, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("got the error %v, want %v", err, want)
	}
}

func TestStorageConformance(t *testing.T) {
	t.Run("offline", func(t *testing.T) {
		storetest.Run(t, func(t *testing.T) store.Storage {
			st, err := objectstore.Open(newLeaders(t, "local", 0).log.Load(), weirstore.Root)
			expect(t, err, nil)
			return st
		})
	})
	for _, kind := range []string{"local", "replicated", "bucket"} {
		t.Run(kind, func(t *testing.T) {
			storetest.Run(t, func(t *testing.T) store.Storage { return asJob(t, newLeaders(t, kind, 4), "a") })
		})
	}
}

func TestFormerLeaderAnswersNothing(t *testing.T) {
	l := newLeaders(t, "replicated", 0)
	former := objectstore.Handler{Log: l.replace()}
	expect(t, asJob(t, l, "a").PutIfAbsent(t.Context(), "1", nil), nil)
	for op := weirstore.List; op >= weirstore.Put; op-- {
		_, err := former.Do(t.Context(), &weirstore.Request{Op: op, Key: "jobs/a/1", Buffer: new([]byte), Body: strings.NewReader("")})
		expect(t, err, weirstore.ErrUnavailable)
	}
}

func TestLargeObjects(t *testing.T) {
	ctx := t.Context()
	l := newLeaders(t, "replicated", 0)
	var failAfter atomic.Int64 // The next request fails after so many bytes, unless this is negative.
	st := asJob(t, handlerFunc(func(ctx context.Context, q *weirstore.Request) (weirstore.Response, error) {
		if n := failAfter.Swap(-1); n >= 0 {
			_, err := io.CopyN(io.Discard, q.Body, n)
			return weirstore.Response{}, errors.Join(weirstore.ErrUnavailable, err)
		}
		return l.Do(ctx, q)
	}), "a")
	data := bytes.Repeat([]byte("0123456"), 400_000)
	size := int64(len(data))
	expect(t, st.Put(ctx, "waited", bytes.NewBuffer(data), size), nil)
	failAfter.Store(size / 2)
	expect(t, st.Put(ctx, "consumed", bytes.NewBuffer(data), size), store.ErrTemporary)
	failAfter.Store(size / 2)
	expect(t, st.Put(ctx, "rewound", bytes.NewReader(data), size), nil)
	for _, wrong := range []int64{-1, 0, 10, size - 1, size + 1} {
		if err := st.Put(ctx, "wrong", bytes.NewReader(data), wrong); err == nil || errors.Is(err, store.ErrTemporary) {
			t.Errorf("announcing %d of %d bytes: %v", wrong, size, err)
		}
	}
	if keys, err := storetest.Keys(ctx, st, ""); !slices.Equal(keys, []string{"rewound", "waited"}) {
		t.Error(keys, err)
	}

	r, err := st.Get(ctx, "rewound")
	expect(t, err, nil)
	l.replace()
	if got, err := io.ReadAll(r); !bytes.Equal(got, data) {
		t.Errorf("read %d bytes across a failover: %v", len(got), err)
	}
	r, err = st.Get(ctx, "rewound")
	expect(t, errors.Join(err, st.Put(ctx, "rewound", bytes.NewReader(make([]byte, size)), size)), nil)
	_, err = io.ReadAll(r)
	expect(t, err, store.ErrNotFound)
}

func TestJobScope(t *testing.T) {
	ctx := t.Context()
	l := newLeaders(t, "local", 0)
	var visible []string
	for i := range weirstore.PageSize + 5 {
		visible = append(visible, fmt.Sprintf("jobs/a/%04d", i))
	}
	visible = append(visible, "savepoints/a/1/manifest", "savepoints/b/1/manifest")
	hidden := []string{"databases/1", "jobs/ab/1", "jobs/b/1", "savepoints/b/10/manifest"}
	all, err := weirstore.Open(l, weirstore.Root)
	expect(t, err, nil)
	for _, key := range slices.Concat(visible, hidden) {
		expect(t, all.PutIfAbsent(ctx, key, nil), nil)
	}
	scope := weirstore.JobScope("a", "weir://savepoints/b/1")
	st := asProcess(t, l, scope.Token(agentSecret), weirstore.Root)
	if keys, err := storetest.Keys(ctx, st, ""); !slices.Equal(keys, visible) {
		t.Errorf("the job lists %d keys, want %d: %v", len(keys), len(visible), err)
	}
	for _, key := range hidden {
		_, err := st.Get(ctx, key)
		expect(t, err, weirstore.ErrDenied)
		expect(t, st.PutIfAbsent(ctx, key+"x", []byte("data")), weirstore.ErrDenied)
	}
	_, err = st.Get(ctx, "savepoints/b/1/manifest")
	expect(t, err, nil)
	expect(t, st.Delete(ctx, "savepoints/b/1/manifest"), weirstore.ErrDenied)
	for _, token := range []string{"", scope.Token([]byte("another agent")), weirstore.JobScope("c", "weir://jobs/a").Token(agentSecret)} {
		_, err := asProcess(t, l, token, weirstore.Root).Get(ctx, visible[0])
		expect(t, err, weirstore.ErrDenied)
	}
}
