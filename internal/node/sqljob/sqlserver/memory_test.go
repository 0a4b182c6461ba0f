package sqlserver

import (
	"runtime"
	"strings"
	"testing"
	"time"
)

func TestWatchMemory(t *testing.T) {
	exceeded := watchMemory(t.Context(), 64<<20)
	var held [][]byte
	for range 1000 {
		runtime.GC()
		select {
		case err := <-exceeded:
			if len(held) < 3 || !strings.Contains(err.Error(), "database.memory") {
				t.Fatalf("with %d blocks: %v", len(held), err)
			}
			return
		case <-time.After(time.Millisecond):
		}
		if len(held) < 8 {
			held = append(held, make([]byte, 16<<20))
		}
	}
	t.Fatalf("%d blocks were not noticed", len(held))
}
