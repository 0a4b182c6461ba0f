package streamlog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/streamlog/bucketstore"
	"github.com/weirflow/weir/streamlog/journal"
	"github.com/weirflow/weir/streamlog/replica"
)

// sharedStores returns, for each kind of shared store, a function that starts the next leader's epoch.
func sharedStores(t *testing.T) map[string]func() (journal.Store, error) {
	quiet, catalog, objects := slog.New(slog.DiscardHandler), &memCatalog{records: map[uint64][]byte{}}, new(memObjects)
	var serving sync.WaitGroup
	t.Cleanup(serving.Wait)
	var nodes []replica.Node
	var disks []*replica.Disk
	for i := range 4 {
		disk, openErr := replica.OpenDisk(vfs.NewMem(), "/replicas", fmt.Sprint(i))
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err := errors.Join(openErr, err); err != nil {
			t.Fatal(err)
		}
		serving.Go(func() { _ = disk.Serve(t.Context(), l, quiet) })
		nodes, disks = append(nodes, replica.Node{ID: fmt.Sprint(i), Address: l.Addr().String()}), append(disks, disk)
	}
	self := 0
	return map[string]func() (journal.Store, error){
		"replicated": func() (journal.Store, error) {
			ctx, resign := context.WithCancelCause(t.Context())
			self = (self + 1) % len(nodes)
			return replica.Open(ctx, resign, replica.Options{
				Self: nodes[self].ID, Disk: disks[self], Catalog: catalog, Nodes: func() []replica.Node { return nodes }, Log: quiet,
				Dial: func(ctx context.Context, address string) (net.Conn, error) {
					return new(net.Dialer).DialContext(ctx, "tcp", address)
				},
			})
		},
		"bucket": func() (journal.Store, error) {
			ctx, resign := context.WithCancelCause(t.Context())
			return bucketstore.Open(ctx, resign, objects, journal.Dir{FS: vfs.NewMem(), Path: "/", Log: quiet})
		},
	}
}

// TestSharedStores imports a log into each kind of store, and then uses all its features under a series of leaders.
func TestSharedStores(t *testing.T) {
	for kind, takeOver := range sharedStores(t) {
		t.Run(kind, func(t *testing.T) {
			o := withBucket(Options{ExtentSize: 20_000})
			o.testing.maxInline = 100
			o.testing.pack = packLimits{spans: 1, files: 2, references: 2, pageSpans: 2}
			r, ctx := newRig(t, o), t.Context()
			p, want, start := r.create("s", 2, nil), numbered(30, 1000), int64(0)
			r.write(p, want...)
			r.must(r.offload(ctx))
			r.close()
			var err error
			r.options.Store, err = takeOver()
			r.must(err)
			r.must(beginImport(r.options.Store)) // an earlier attempt was interrupted
			if r.open() == nil {
				t.Fatal("an incomplete import was opened")
			}
			r.must(errors.Join(Import(r.options), r.open()))
			for round := range uint64(4) {
				more := numbered(25, 1000+int(round))
				r.write(Partition{"s", 1}, "another partition")
				r.write(p, more[:24]...)
				want, start = append(want, more...), start+20
				r.must(errors.Join(r.commit(round+1, p, more[24]), r.DeleteRecords(ctx, map[Partition]int64{p: start}), r.Maintain(ctx), r.offload(ctx)))

				former := r.Log
				r.options.Store, err = takeOver()
				r.must(err)
				r.must(r.open())
				if err := former.DeleteRecords(ctx, map[Partition]int64{p: start + 1}); err == nil || former.Confirm(ctx) == nil {
					t.Error("the former leader has not been fenced")
				}
				r.must(errors.Join(former.Close(), r.Confirm(ctx)))
				r.expect(p, start, want[start:]...)
			}
			if len(r.packs()) == 0 {
				t.Error("the index has not been packed")
			}
			var backup bytes.Buffer
			r.must(r.Backup(ctx, &backup))
			r.options.Store = nil
			r.must(r.restore(backup.Bytes()))
			r.expect(p, start, want[start:]...)
		})
	}
}

type memCatalog struct {
	sync.Mutex
	epoch, last uint64
	records     map[uint64][]byte
}

func (c *memCatalog) Claim(context.Context) (replica.Contents, error) {
	c.Lock()
	defer c.Unlock()
	c.epoch++
	return replica.Contents{ID: "test", Epoch: c.epoch, Last: c.last, Fragments: maps.Clone(c.records)}, nil
}

func (c *memCatalog) Confirm(ctx context.Context, epoch uint64) error {
	return c.Commit(ctx, replica.Change{Epoch: epoch})
}

func (c *memCatalog) Commit(_ context.Context, change replica.Change) error {
	c.Lock()
	defer c.Unlock()
	if change.Epoch != c.epoch {
		return journal.ErrFenced
	}
	c.last = max(c.last, change.Last)
	maps.DeleteFunc(change.Replace, func(id uint64, _ []byte) bool { return c.records[id] == nil })
	maps.Copy(c.records, change.Replace)
	maps.Copy(c.records, change.Add)
	maps.DeleteFunc(c.records, func(id uint64, _ []byte) bool { return slices.Contains(change.Delete, id) })
	return nil
}

type memObjects struct{ objects sync.Map }

func (m *memObjects) Put(_ context.Context, name string, data []byte, absent bool) error {
	if _, exists := m.objects.LoadOrStore(name, string(data)); exists && absent {
		return fs.ErrExist
	}
	return nil
}

func (m *memObjects) Get(_ context.Context, name string, p []byte) error {
	data, ok := m.objects.Load(name)
	if !ok {
		return fs.ErrNotExist
	}
	copy(p, data.(string))
	return nil
}

func (m *memObjects) Size(ctx context.Context, name string) (int64, error) {
	sizes, _ := m.List(ctx, name)
	return sizes[name], m.Get(ctx, name, nil)
}

func (m *memObjects) List(_ context.Context, prefix string) (map[string]int64, error) {
	sizes := map[string]int64{}
	for name, data := range m.objects.Range {
		if strings.HasPrefix(name.(string), prefix) {
			sizes[name.(string)] = int64(len(data.(string)))
		}
	}
	return sizes, nil
}

func (m *memObjects) Delete(_ context.Context, name string) error {
	m.objects.Delete(name)
	return nil
}
