package lsm

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/keyhash"
	"github.com/weirflow/weir/state"
)

// BenchmarkRescale restores 256 MB of strings that one task, or four, have saved to the
// first of two, or to one, up to the first value that is read: put together, and copied.
func BenchmarkRescale(b *testing.B) {
	for _, c := range []struct{ from, to int }{{1, 2}, {4, 1}} {
		e := testEnvWith(b, withoutChangelog(64<<20))
		saved := benchSaved(b, e, c.from)
		for _, way := range []struct {
			name     string
			linkFrom int64
		}{{"linked", 1}, {"copied", math.MaxInt64}} {
			b.Run(fmt.Sprintf("%dto%d/%s", c.from, c.to, way.name), func(b *testing.B) {
				e.opts.LinkFrom = way.linkFrom
				for b.Loop() {
					s, err := e.Open(Options{Dir: b.TempDir(), KeyGroups: flow.RangeOf(128, c.to, 0)})
					if err != nil {
						b.Fatal(err)
					}
					if err := s.Restore(context.Background(), saved); err != nil {
						b.Fatal(err)
					}
					n := 0
					benchStrings(b, s).Each(func(flow.Hash, uint64, struct{}, *string) bool { n++; return false })
					if n != 1 {
						b.Fatal(s.Err())
					}
					b.StopTimer()
					if err := s.Close(); err != nil {
						b.Fatal(err)
					}
					b.StartTimer()
				}
			})
		}
	}
}

func benchStrings(b *testing.B, s *Store) *state.Cells[uint64, struct{}, string] {
	c, err := state.NewCells[uint64, struct{}, string](s, state.Descriptor{Operator: "op", Name: "strings"})
	if err != nil {
		b.Fatal(err)
	}
	return c
}

// benchSaved is what tasks have saved.
func benchSaved(b *testing.B, e *Env, tasks int) (saved []state.Saved) {
	const n, size = 1 << 18, 1 << 10
	hash, err := keyhash.For[uint64]()
	if err != nil {
		b.Fatal(err)
	}
	noise := make([]byte, n+size)
	r := rand.NewChaCha8([32]byte{})
	if _, err := r.Read(noise); err != nil {
		b.Fatal(err)
	}
	for i := range tasks {
		own := flow.RangeOf(128, tasks, i)
		s, err := e.Open(Options{Dir: b.TempDir(), KeyGroups: own})
		if err != nil {
			b.Fatal(err)
		}
		c := benchStrings(b, s)
		for k := range uint64(n) {
			if h := hash(k); own.Contains(flow.KeyGroupOf(h, 128)) {
				c.Put(h, k, struct{}{}, string(noise[k:k+size]))
			}
			if k%64 == 0 {
				s.Step()
			}
		}
		z, err := s.Freeze(state.FormLSM)
		if err != nil {
			b.Fatal(err)
		}
		s.drainAll()
		files := localFiles(b.TempDir())
		if err := z.Write(context.Background(), files); err != nil {
			b.Fatal(err)
		}
		if err := s.Close(); err != nil {
			b.Fatal(err)
		}
		saved = append(saved, state.Saved{Form: state.FormLSM, KeyGroups: own, Files: files})
	}
	return saved
}
