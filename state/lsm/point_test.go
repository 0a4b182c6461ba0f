package lsm

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/weirflow/weir/flow"
)

// pointStore is a store whose entries a test writes directly, all in state 0.
type pointStore struct {
	*Store
	tb    testing.TB
	model map[string][]byte
}

func newPointStore(tb testing.TB, memory int64, fs vfs.FS) *pointStore {
	s := opener(tb, memory, fs)(tb, 128, flow.KeyGroupRange{End: 128}).(*Store)
	if err := s.open(); err != nil {
		tb.Fatal(err)
	}
	return &pointStore{s, tb, map[string][]byte{}}
}

func pointKey(k uint64) []byte {
	return binary.BigEndian.AppendUint64(appendPrefix(nil, flow.KeyGroup(k%128), 0), k)
}

// ingest writes n entries. A nil value is a deletion.
func (s *pointStore) ingest(n int, entry func() (k uint64, value []byte)) {
	p := s.newPart()
	for range n {
		k, value := entry()
		key := pointKey(k)
		p.add(flow.KeyGroup(k%128), 0, key[prefixSize:], value)
		s.model[string(key)] = value
	}
	if err := s.writePart(p, false); err != nil {
		s.tb.Fatal(err)
	}
}

func (s *pointStore) compactRange(start, end []byte) {
	s.compactions.wrote(true)
	if err := s.db.Compact(s.tb.Context(), start, end, false); err != nil {
		s.tb.Fatal(err)
	}
}

// excise removes eight key groups.
func (s *pointStore) excise(from flow.KeyGroup) {
	span := pebble.KeyRange{Start: appendPrefix(nil, from, 0), End: appendPrefix(nil, from+8, 0)}
	if err := s.db.Excise(s.tb.Context(), span); err != nil {
		s.tb.Fatal(err)
	}
	s.points.stale.Store(true)
	for key := range s.model {
		if key >= string(span.Start) && key < string(span.End) {
			delete(s.model, key)
		}
	}
}

// compare looks up all keys, and returns how many the point reader left to Pebble.
func (s *pointStore) compare(keys uint64) (left int) {
	s.tb.Helper()
	d := &disk{s: s.Store}
	defer d.release()
	for k := range keys {
		key := pointKey(k)
		if _, result := s.points.get(key); result == unknown {
			left++
		}
		want := s.model[string(key)]
		if got, ok := d.Get(flow.KeyGroup(k%128), key[prefixSize:]); ok != (want != nil) || !bytes.Equal(got, want) {
			s.tb.Fatalf("key %d is %.20q (%t), want %.20q; error: %v", k, got, ok, want, s.Err())
		}
	}
	return left
}

// TestPointReader compares lookups with a model after ingestions, compactions and excisions, which leave virtual SSTs.
func TestPointReader(t *testing.T) {
	const keys, steps = 3000, 60
	s, r := newPointStore(t, 64<<20, vfs.NewMem()), rand.New(rand.NewPCG(1, 2))
	left := 0
	for step := range steps {
		switch from := flow.KeyGroup(r.IntN(120)); r.IntN(8) {
		case 0:
			s.compactRange(appendPrefix(nil, from, 0), appendPrefix(nil, from+8, 0))
		case 1:
			s.excise(from)
		default:
			s.ingest(1+r.IntN(keys/3), func() (uint64, []byte) {
				values := [][]byte{nil, {}, fmt.Append(nil, step), bytes.Repeat(fmt.Append(nil, step), r.IntN(100)+1)}
				return r.Uint64N(keys), values[r.IntN(len(values))]
			})
		}
		left += s.compare(keys)
	}
	if left > keys*steps/10 { // A compaction may delete a table between listing and opening it.
		t.Errorf("%d of %d lookups were left to Pebble", left, keys*steps)
	}
}

// TestPointReaderDefersToPebble has each condition under which the point reader must not answer.
func TestPointReaderDefersToPebble(t *testing.T) {
	const keys = 1000
	noise := make([]byte, 2*largestPointBlock)
	if _, err := rand.NewChaCha8([32]byte{}).Read(noise); err != nil {
		t.Fatal(err)
	}
	for name, cause := range map[string]func(s *pointStore){
		"range deletion": func(s *pointStore) {
			if err := (&disk{s: s.Store}).clear(); err != nil {
				s.tb.Fatal(err)
			}
			clear(s.model)
		},
		"large value": func(s *pointStore) { s.ingest(1, func() (uint64, []byte) { return 7, noise }) },
		"open files": func(s *pointStore) {
			s.env.opts.OpenFiles = 1
			s.ingest(1, func() (uint64, []byte) { return 7, nil })
		},
		"memory": func(s *pointStore) {
			s.env.filters.Add(s.env.filterBudget())
			s.tb.Cleanup(func() { s.env.filters.Add(-s.env.filterBudget()) })
			s.ingest(1, func() (uint64, []byte) { return 7, nil })
		},
	} {
		t.Run(name, func(t *testing.T) {
			s, k := newPointStore(t, 64<<20, vfs.NewMem()), uint64(0)
			s.ingest(keys, func() (uint64, []byte) { k++; return k - 1, []byte("old") })
			if left := s.compare(keys); left != 0 || s.points.bytes == 0 {
				t.Fatalf("before: %d lookups were left to Pebble, and the open tables have %d bytes", left, s.points.bytes)
			}
			cause(s)
			if s.compare(keys) == 0 {
				t.Error("no lookup was left to Pebble")
			}
			s.points.close()
			if s.points.bytes != 0 || s.env.pointFiles.Load() != 0 {
				t.Errorf("%d bytes and %d files remain after closing", s.points.bytes, s.env.pointFiles.Load())
			}
		})
	}
}

// TestPointReaderReleasesFiles checks that compacted SSTs do not keep their disk space in a store without further lookups.
func TestPointReaderReleasesFiles(t *testing.T) {
	s, r := newPointStore(t, 64<<20, vfs.NewMem()), rand.New(rand.NewPCG(1, 2))
	for range 3 {
		s.ingest(500, func() (uint64, []byte) { return r.Uint64N(1000), []byte("v") })
	}
	s.compare(1000)
	before := s.env.pointFiles.Load()
	s.compactRange([]byte{0}, []byte{0xff})
	s.Step()
	if before != 3 || s.env.pointFiles.Load() != 0 {
		t.Errorf("%d files were open before the compaction and %d after it, want 3 and 0", before, s.env.pointFiles.Load())
	}
}

// A join reads the states of its two sides in turn. The table is large enough for a two-level index.
func TestAscendingLookupsReadEachBlockOnce(t *testing.T) {
	const keys, states = 40_000, 2
	var reads atomic.Int64
	s := newPointStore(t, 64<<20, errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileReadAt {
			reads.Add(1)
		}
		return nil
	})))
	p, value := s.newPart(), make([]byte, 100)
	for k := range uint64(states * keys) {
		p.add(0, uint16(k%states), binary.BigEndian.AppendUint64(nil, k/states*2), value)
	}
	if err := s.writePart(p, false); err != nil {
		t.Fatal(err)
	}
	reads.Store(0)
	for k := range uint64(2 * keys) {
		for id := range uint16(states) {
			if _, ok := (&disk{s: s.Store, id: id}).Get(0, binary.BigEndian.AppendUint64(nil, k)); ok != (k%2 == 0) {
				t.Fatalf("key %d of state %d: found is %t", k, id, ok)
			}
		}
	}
	if blocks := int64(states * keys * len(value) / blockSize); reads.Load() > 2*blocks || s.DiskLookups() != 2*states*keys {
		t.Errorf("%d lookups made %d reads of about %d blocks", s.DiskLookups(), reads.Load(), blocks)
	}
}

// A lookup continues from the previous one if its key is greater. The tables have two-level indexes, and then become virtual.
func TestLookupsInAnyOrder(t *testing.T) {
	const keys = 200_000
	s, r := newPointStore(t, 64<<20, vfs.NewMem()), rand.New(rand.NewPCG(1, 2))
	for layer := range 2 {
		s.ingest(keys/4, func() (uint64, []byte) {
			k := r.Uint64N(keys)
			return k, [][]byte{nil, fmt.Appendf(nil, "%050d %d", k, layer), fmt.Appendf(nil, "%0200d", layer)}[r.IntN(3)]
		})
	}
	for _, excised := range []flow.KeyGroup{40, 0, 120} {
		d, group, row := &disk{s: s.Store}, uint64(0), uint64(0)
		for range 40_000 {
			row += []uint64{0, 1, 1, 2, 7, 50, 300}[r.IntN(7)]
			if row > keys/128+10 {
				group, row = (group+[]uint64{0, 1, 1, 30}[r.IntN(4)])%128, 0
			}
			key := pointKey(row*128 + group)
			want := s.model[string(key)]
			if got, ok := d.Get(flow.KeyGroup(group), key[prefixSize:]); ok != (want != nil) || !bytes.Equal(got, want) {
				t.Fatalf("key %x is %.20q (%t), want %.20q; error: %v", key, got, ok, want, s.Err())
			}
		}
		d.release()
		s.excise(excised)
	}
}

// BenchmarkLookup looks up random keys in 8 overlapping SSTs, which are 20 times as large as the block cache.
func BenchmarkLookup(b *testing.B) {
	const keys = 1 << 20
	s, r := newPointStore(b, 64<<20, nil), rand.New(rand.NewPCG(1, 2))
	order := r.Perm(keys)
	for range 8 {
		s.ingest(keys/8, func() (uint64, []byte) {
			k := order[0]
			order = order[1:]
			return uint64(k), fmt.Appendf(nil, "%x%x%x%x%x%x", r.Uint64(), r.Uint64(), r.Uint64(), r.Uint64(), r.Uint64(), r.Uint64())
		})
	}
	s.model = nil
	for name, get := range map[string]func(key []byte) error{
		"pointReader": func(key []byte) error {
			if _, result := s.points.get(key); result != found {
				return errors.New("not found")
			}
			return nil
		},
		"Get": func(key []byte) error {
			_, closer, err := s.db.Get(key)
			if err != nil {
				return err
			}
			return closer.Close()
		},
	} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			key := pointKey(0)
			for b.Loop() {
				k := r.Uint64N(keys)
				if err := get(binary.BigEndian.AppendUint64(appendPrefix(key[:0], flow.KeyGroup(k%128), 0), k)); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
