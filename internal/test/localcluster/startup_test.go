package localcluster

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
)

// TestInitializers bounds the work that every process of weir does before main. It counts allocated bytes, which do not
// depend on the machine's load. Defer new work with lazyregexp or sync.OnceValue, and avoid libraries that cannot defer theirs.
func TestInitializers(t *testing.T) {
	const (
		maxTotal      = 6400 << 10
		maxOwn        = 360 << 10
		maxOwnPackage = 48 << 10
	)
	cmd := exec.CommandContext(t.Context(), binary(t), "version")
	cmd.Env = []string{"GODEBUG=inittrace=1,gctrace=1", "GOMAXPROCS=2"}
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	var total, own int
	for line := range strings.Lines(string(out)) {
		if strings.HasPrefix(line, "gc ") {
			t.Errorf("a garbage collection during start-up: %s", line)
		}
		var name string
		var began, took float64
		var bytes int
		if _, err := fmt.Sscanf(line, "init %s @%f ms, %f ms clock, %d bytes", &name, &began, &took, &bytes); err != nil {
			continue
		}
		total += bytes
		if name != "main" && !strings.HasPrefix(name, "github.com/weirflow/weir/") {
			continue
		}
		own += bytes
		if bytes > maxOwnPackage {
			t.Errorf("the initializers of %s allocate %d bytes, and the limit is %d", name, bytes, maxOwnPackage)
		}
	}
	if own == 0 || own > maxOwn || total > maxTotal {
		t.Errorf("initializers allocate %d bytes, of which Weir's own allocate %d; the limits are %d and %d", total, own, maxTotal, maxOwn)
	}
}
