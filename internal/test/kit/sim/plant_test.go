package sim

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/internal/test/kit/overlay"
	"github.com/weirflow/weir/internal/test/program"
)

// plant is a bug: text of a file that is replaced.
type plant struct {
	name string
	file string // from the module's root
	// edits are pairs of old and new text. Each old one must be in the file.
	edits []string
}

var plants = []plant{
	{"executors outlive their agent's lease", "agent/link.go", []string{"if act.Stop {", "if act.Stop && l.seq == 0 {"}},
	{"an agent that leaves obeys orders", "agent/link.go", []string{"l.ignoreOrders = true", "l.ignoreOrders = false"}},
	{"the leader measures leases by the wall clock", "agent/leader.go", []string{"h.At = wall.Add(-now.Sub(at)).UnixMicro()", "h.At = at.UnixMicro()"}},
	{"processing time goes back with the wall clock", "internal/node/clock.go", []string{"if now <= was {", "if now == was {"}},
}

var foundAt = regexp.MustCompile(`found at seed \d+`)

// TestPlantedBugs puts bugs into what runs clusters, one at a time, and wants TestSim to find
// each. That takes a build each, so that it is done where WEIR_SIM_PLANTS is set: to the
// number of one, from 1, or to "all". Where it is not, it only sees that the bugs can
// still be planted.
func TestPlantedBugs(t *testing.T) {
	from, to := 0, 0
	switch s := os.Getenv("WEIR_SIM_PLANTS"); s {
	case "":
	case "all":
		to = len(plants)
	default:
		n, err := strconv.Atoi(s)
		if err != nil || n < 1 || n > len(plants) {
			t.Fatalf("WEIR_SIM_PLANTS=%q: want a number up to %d, or \"all\"", s, len(plants))
		}
		from, to = n-1, n
	}
	root, err := filepath.Abs("../../../..")
	if err != nil {
		t.Fatal(err)
	}
	for i, p := range plants {
		t.Run(p.name, func(t *testing.T) {
			overlay := p.overlay(t, root)
			if i < from || i >= to {
				return
			}
			began := time.Now()
			cmd := program.Go(t.Context(), "test", "-overlay", overlay, "-count=1", "-v", "-timeout", "15m", "-run", "^TestSim$", ".", "-first")
			cmd.Env = append(os.Environ(), "SIM_SEEDS=600")
			out, err := cmd.CombinedOutput()
			var exit *exec.ExitError
			where := foundAt.Find(out)
			if !errors.As(err, &exit) || where == nil {
				t.Fatalf("not found: %v\n%s", err, out[max(0, len(out)-4000):])
			}
			t.Logf("%s; %v with the build", where, time.Since(began).Round(100*time.Millisecond))
			for line := range strings.Lines(string(out)) {
				if strings.Contains(line, "WRONG") {
					t.Log(strings.TrimSpace(line))
					break
				}
			}
		})
	}
}

// overlay writes the patched file and the map that go build takes.
func (p plant) overlay(t *testing.T, root string) string {
	return overlay.Write(t, filepath.Join(root, filepath.FromSlash(p.file)), p.edits, "")
}
