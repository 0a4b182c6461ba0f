package database

import (
	"context"
	"fmt"
	"io"
	"iter"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/weirflow/weir/checkpoint/store"
)

// outage is a storage that refuses the keys with some text in them. Unlike a [faultyStorage], it is also that of the jobs.
type outage struct {
	store.Storage
	keys    atomic.Pointer[string]
	refused atomic.Int64
	planned atomic.Pointer[plannedOutage]
}

// plannedOutage begins after a number of requests for keys with a prefix, and lasts for some time.
type plannedOutage struct {
	prefix string
	left   atomic.Int64
	length time.Duration
	err    error
	end    atomic.Int64
}

func (o *outage) request(key string, do func() error) error {
	if part := o.keys.Load(); part != nil && strings.Contains(key, *part) {
		o.refused.Add(1)
		return syscall.EACCES
	}
	if p := o.planned.Load(); p != nil && strings.HasPrefix(key, p.prefix) && p.left.Add(-1) < 0 {
		now := time.Now()
		p.end.CompareAndSwap(0, now.Add(p.length).UnixNano())
		if now.UnixNano() < p.end.Load() {
			o.refused.Add(1)
			return p.err
		}
	}
	return do()
}

func (o *outage) List(ctx context.Context, prefix string) iter.Seq2[store.Info, error] {
	if err := o.request(prefix, func() error { return nil }); err != nil {
		return func(yield func(store.Info, error) bool) { yield(store.Info{}, err) }
	}
	return o.Storage.List(ctx, prefix)
}

func (o *outage) Get(ctx context.Context, key string) (io.ReadCloser, error) {
	if err := o.request(key, func() error { return nil }); err != nil {
		return nil, err
	}
	return o.Storage.Get(ctx, key)
}

func (o *outage) Fetch(ctx context.Context, key, path string) error {
	return o.request(key, func() error { return o.Storage.Fetch(ctx, key, path) })
}

func (o *outage) Put(ctx context.Context, key string, r io.Reader, size int64) error {
	return o.request(key, func() error { return o.Storage.Put(ctx, key, r, size) })
}

func (o *outage) PutFile(ctx context.Context, key, path string) error {
	return o.request(key, func() error { return o.Storage.PutFile(ctx, key, path) })
}

func (o *outage) PutIfAbsent(ctx context.Context, key string, data []byte) error {
	return o.request(key, func() error { return o.Storage.PutIfAbsent(ctx, key, data) })
}

func (o *outage) Delete(ctx context.Context, key string) error {
	return o.request(key, func() error { return o.Storage.Delete(ctx, key) })
}

func (*outage) Close() error { return nil }

var outages = sync.OnceValue(func() *sync.Map {
	byHost := &sync.Map{}
	store.Register("outage", func(_ context.Context, u *url.URL) (store.Storage, error) {
		o, _ := byHost.Load(u.Host)
		return o.(*outage), nil
	})
	return byHost
})

func (o *outage) configure(t testing.TB) func(*Options) {
	return func(options *Options) {
		inMemory(t)(options)
		var err error
		if o.Storage, err = store.Open(t.Context(), options.Location); err != nil {
			t.Fatal(err)
		}
		outages().Store(fmt.Sprintf("%p", o), o)
		options.Location = fmt.Sprintf("outage://%p", o)
	}
}
