// Package memstores gives tests the replicated store and the bucket store, with their disks, catalog and objects in memory.
package memstores

import (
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

// TakeOvers returns, for each kind of shared store, a function that starts the next leader's epoch.
func TakeOvers(t *testing.T) map[string]func() (journal.Store, error) {
	quiet := slog.New(slog.DiscardHandler)
	objects := new(memObjects)
	return map[string]func() (journal.Store, error){
		"replicated": Replicated(t, new(Catalog)),
		"bucket": func() (journal.Store, error) {
			ctx, resign := context.WithCancelCause(t.Context())
			return bucketstore.Open(ctx, resign, objects, journal.Dir{FS: vfs.NewMem(), Path: "/", Log: quiet})
		},
	}
}

// Replicated is the part of [TakeOvers] for four disks.
func Replicated(t *testing.T, catalog *Catalog) func() (journal.Store, error) {
	quiet := slog.New(slog.DiscardHandler)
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
		nodes = append(nodes, replica.Node{ID: fmt.Sprint(i), Address: l.Addr().String()})
		disks = append(disks, disk)
	}
	self := 0
	return func() (journal.Store, error) {
		ctx, resign := context.WithCancelCause(t.Context())
		self = (self + 1) % len(nodes)
		return replica.Open(ctx, resign, replica.Options{
			Self: nodes[self].ID, Disk: disks[self], Catalog: catalog, Nodes: func() []replica.Node { return nodes }, Log: quiet,
			Dial: func(ctx context.Context, address string) (net.Conn, error) {
				return new(net.Dialer).DialContext(ctx, "tcp", address)
			},
		})
	}
}

// Catalog is a [replica.Catalog] in memory. The zero value is empty.
type Catalog struct {
	sync.Mutex
	epoch, last uint64
	changes     int
	records     map[uint64][]byte
}

// Claim implements [replica.Catalog].
func (c *Catalog) Claim(context.Context) (replica.Contents, error) {
	c.Lock()
	defer c.Unlock()
	if c.records == nil {
		c.records = map[uint64][]byte{}
	}
	c.epoch++
	return replica.Contents{ID: "test", Epoch: c.epoch, Last: c.last, Fragments: maps.Clone(c.records)}, nil
}

// Confirm implements [replica.Catalog].
func (c *Catalog) Confirm(ctx context.Context, epoch uint64) error {
	return c.Commit(ctx, replica.Change{Epoch: epoch})
}

// Commit implements [replica.Catalog].
func (c *Catalog) Commit(_ context.Context, change replica.Change) error {
	c.Lock()
	defer c.Unlock()
	if change.Epoch != c.epoch {
		return journal.ErrFenced
	}
	c.changes++
	c.last = max(c.last, change.Last)
	maps.DeleteFunc(change.Replace, func(id uint64, _ []byte) bool { return c.records[id] == nil })
	maps.Copy(c.records, change.Replace)
	maps.Copy(c.records, change.Add)
	maps.DeleteFunc(c.records, func(id uint64, _ []byte) bool { return slices.Contains(change.Delete, id) })
	return nil
}

// Changes counts what would be commands in Raft.
func (c *Catalog) Changes() int {
	c.Lock()
	defer c.Unlock()
	return c.changes
}

// Fragments returns their number.
func (c *Catalog) Fragments() int {
	c.Lock()
	defer c.Unlock()
	return len(c.records)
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
