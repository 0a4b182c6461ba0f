package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"runtime/metrics"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/physical"
	"github.com/weirflow/weir/sql/session/host"
)

// usual is the memory for what queries keep where nobody says how much there is.
const usual = 1 << 30

// budget says where what a query keeps is, and what of it may be in memory: all where its input has an end and is small beside that, and otherwise on disk, with a
// cache before it. That costs up to a third more time.
func (n *Session) budget(p *physical.Plan) (s host.State, restore func()) {
	process := n.processMemory()
	restore = n.runner().LimitMemory(process) // which also has garbage collected less often while there is room
	s.Memory, s.Backend = n.runner().StateMemory(process), host.Memory
	var bytes int64
	for _, scan := range p.Scans() {
		bytes += logical.ProviderOf(scan.Table).Statistics().Bytes
	}
	if p.Unbounded() || bytes > s.Memory/4 || n.testing.disk {
		s.Backend = host.LSM
	}
	return s, restore
}

// roomIn is the memory of a step that divides its rows itself, in place of keeping them as state on disk; 0 where all is in memory.
func (n *Session) roomIn(s host.State) int64 {
	if s.Backend == host.Memory {
		return 0
	}
	return cmp.Or(n.testing.parts, s.Memory)
}

// processMemory is what the process may take.
func (n *Session) processMemory() int64 {
	if n.Memory > 0 {
		return n.Memory
	}
	return machineMemory() / 2
}

// run runs a job. One that keeps more in memory than there is room for is ended with a message: else the system would end the process. That may be what is computed
// of small files, or of none.
func (n *Session) run(ctx context.Context, p *graph.Plan, o host.Options) error {
	room := max(n.Memory, machineMemory()/4*3)
	if n.HeapLimit > 0 {
		room = n.HeapLimit
	}
	full := fmt.Errorf("what is kept in memory takes more than %d MB, for which there is no room: leave out rows before they are grouped, joined or sorted, or read them from files, "+
		"as what is kept of large ones goes to disk", room>>20)
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	ended := make(chan struct{})
	var watching sync.WaitGroup
	watching.Go(func() {
		tick := time.NewTicker(100 * time.Millisecond)
		defer tick.Stop()
		live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
		for {
			select {
			case <-ended:
				return
			case <-tick.C:
			}
			if metrics.Read(live); live[0].Value.Uint64() > uint64(room) {
				end(full)
				return
			}
		}
	})
	err := n.runner().Run(ctx, p, o)
	close(ended)
	watching.Wait()
	if err != nil && errors.Is(context.Cause(ctx), full) {
		return full
	}
	return err
}

// machineMemory is what this process may take: that of its control group, or of the machine.
func machineMemory() int64 {
	least := int64(0)
	if b, err := os.ReadFile("/proc/meminfo"); err == nil {
		for line := range strings.Lines(string(b)) {
			if f := strings.Fields(line); len(f) > 1 && f[0] == "MemTotal:" {
				kb, _ := strconv.ParseInt(f[1], 10, 64)
				least = kb << 10
			}
		}
	}
	for _, limit := range []string{"/sys/fs/cgroup/memory.max", "/sys/fs/cgroup/memory/memory.limit_in_bytes"} { // of both versions
		b, _ := os.ReadFile(limit)
		if most, err := strconv.ParseInt(strings.TrimSpace(string(b)), 10, 64); err == nil && most > 0 && (least == 0 || most < least) {
			least = most
		}
	}
	if least == 0 {
		return 2 * usual
	}
	return least
}
