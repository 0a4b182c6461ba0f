package sim

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/agent"
)

// lose ends all servers. When the fault ends, one goes on with its disk and alone, as a user has it recovered, and the
// others begin anew with empty ones.
func (w *world) lose(keep *host) (recover func() error, err error) {
	var again []func() error
	for _, h := range w.hosts[:servers] {
		start, err := w.crash(h, h != keep)
		if err != nil {
			return nil, err
		}
		if h == keep {
			again = append([]func() error{start}, again...)
			continue
		}
		again = append(again, func() error {
			w.mu.Lock()
			h.dir = filepath.Join(w.dir, h.name+"-anew")
			w.mu.Unlock()
			return start()
		})
	}
	return func() error {
		r, err := agent.Recover(keep.dir, false)
		if err != nil {
			return err
		}
		if r.Lost != 0 || len(r.Others) != servers-1 {
			return fmt.Errorf("recovered: %+v", r)
		}
		for _, start := range again {
			if err := start(); err != nil {
				return err
			}
		}
		return nil
	}, nil
}

// TestServersLost: two of three servers are gone for good. The third is made a cluster of its own, and the job goes on to its end.
func TestServersLost(t *testing.T) {
	for keep := 1; keep <= servers; keep++ {
		s := draw(uint64(keep))
		s.Faults = []Fault{{Kind: Lost, At: 2 * time.Second, For: 10 * time.Second, A: keep}}
		if o := simulate(t, s); o.failed() {
			t.Errorf("%s%s", s, strings.Join(o.wrong, "\n"))
		}
	}
}
