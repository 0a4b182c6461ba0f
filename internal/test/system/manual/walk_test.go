//go:build unix

package manual

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/weirflow/weir/internal/test/kit/pages"
	"github.com/weirflow/weir/internal/test/ports"
	"github.com/weirflow/weir/internal/test/program"
)

const root = "../../../.."

// prelude runs weir dev in the background, where a reader opens another terminal, and stops it at the end. It also defines
// the command repeat of [pages.Steps].
const prelude = `set -euo pipefail
start=$PWD
trap 'if [[ -n ${agent:-} ]]; then kill $agent; wait $agent || true; cat "$start/agent.log"; fi' EXIT
weir() {
	if [[ $1 != dev ]]; then
		"$weir" "$@"
		return
	fi
	"$weir" "$@" --streams-min-free 16MiB >"$start/agent.log" 2>&1 &
	agent=$!
	until grep -qs 'Weir is ready' "$start/agent.log"; do
		kill -0 $agent || { cat "$start/agent.log"; exit 1; }
		sleep 0.1
	done
}
repeat() {
	local want got deadline=$((SECONDS + 90))
	want=$(tr -s ' \n' ' ')
	until got=$(attempt 2>&1) && [[ $(tr -s ' \n' ' ' <<<"$got") == *"$want"* ]]; do
		((SECONDS < deadline)) || { echo "still not the output of the page: $got"; exit 1; }
		sleep 0.2
	done
	echo "$got"
}
`

// walk is a walk-through of a page.
type walk struct {
	page     string
	sections []string // all of them if empty
	// checkout runs the commands in a directory that looks like the root of a checkout, instead of an empty one.
	checkout bool
	// edits has pairs of a text of the commands and its replacement, for what a test cannot do.
	edits []string
	// then has commands that run after those of the page.
	then string
	// prints has output that the page describes, but does not show.
	prints []string
}

func (w walk) run(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile(filepath.Join(root, w.page))
	if err != nil {
		t.Fatal(err)
	}
	steps, err := pages.Steps(string(text), w.sections...)
	if err != nil || steps.Script == "" {
		t.Fatalf("%s has no commands in %q: %v", w.page, w.sections, err)
	}
	for i := 0; i < len(w.edits); i += 2 {
		if !strings.Contains(steps.Script, w.edits[i]) {
			t.Fatalf("%s has no command with %q", w.page, w.edits[i])
		}
	}
	script := strings.NewReplacer(w.edits...).Replace(steps.Script) + w.then
	dir := t.TempDir()
	if w.checkout {
		linkCheckout(t, dir)
	}
	out, err := shell(t, dir, script)
	if err != nil {
		t.Fatalf("%s: %v\n%s\nThe commands printed:\n%s", w.page, err, script, out)
	}
	// The order of rows may vary, and a job's summary has its duration.
	for want := range strings.Lines(strings.Join(append(steps.Output, w.prints...), "\n")) {
		if !strings.HasPrefix(want, "weir: ") && !strings.Contains(words(out), words(want)) {
			t.Errorf("%s: the commands do not print %q, but\n%s", w.page, want, out)
		}
	}
}

func words(text string) string { return strings.Join(strings.Fields(text), " ") }

// shell runs a script in which free ports replace the default ones. Its output has the default ones again.
func shell(t *testing.T, dir, script string) (string, error) {
	port, reservation, err := ports.Reserve("127.0.0.1")
	if err != nil {
		return "", err
	}
	defer reservation.Close()
	address := func(i int) string { return fmt.Sprint("127.0.0.1:", port+i) }
	script = strings.NewReplacer("127.0.0.1:7470", address(0), "127.0.0.1:9092", address(1), "127.0.0.1:5432", address(2)).Replace(script)
	weir := program.Path(t, "cmd/weir")
	env := goEnvironment(t)

	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-c", prelude+script)
	cmd.Dir = dir
	cmd.Env = append(append(cmd.Environ(), env...), "weir="+weir, "WEIR_CONFIG="+filepath.Join(dir, "contexts.yaml"),
		"WEIR_ADDRESS=http://"+address(0), "PGPORT="+strconv.Itoa(port+2), "WEIR_AGENT_LISTEN_HTTP="+address(0),
		"WEIR_AGENT_LISTEN_KAFKA="+address(1), "WEIR_AGENT_LISTEN_POSTGRES="+address(2))
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = 10 * time.Second
	out, err := cmd.CombinedOutput()
	return strings.NewReplacer(address(0), "127.0.0.1:7470", address(1), "127.0.0.1:9092", address(2), "127.0.0.1:5432").Replace(string(out)), err
}

// goEnvironment keeps Go's caches, but gives weir run an empty one. The module cache is the first proxy, so that the
// network is needed only for a module that building and tidying Weir have not yet downloaded.
func goEnvironment(t *testing.T) []string {
	out, err := program.Go(t.Context(), "env", "GOCACHE", "GOMODCACHE", "GOPROXY").Output()
	values := strings.Split(string(out), "\n")
	if err != nil || len(values) < 3 {
		t.Fatalf("go env printed %q: %v", out, err)
	}
	return []string{"XDG_CACHE_HOME=" + t.TempDir(), "GOCACHE=" + values[0], "GOSUMDB=off",
		"GOPROXY=file://" + values[1] + "/cache/download," + values[2]}
}

// linkCheckout links the module's sources into dir, so that the commands do not write to the real checkout.
func linkCheckout(t *testing.T, dir string) {
	entries, err := os.ReadDir(root)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		sources, _ := filepath.Glob(filepath.Join(root, e.Name(), "*.go")) // The patterns are valid.
		deeper, _ := filepath.Glob(filepath.Join(root, e.Name(), "*", "*.go"))
		if len(sources)+len(deeper) == 0 && !strings.HasPrefix(e.Name(), "go.") {
			continue
		}
		if err := os.Symlink(filepath.Join(checkout(t), e.Name()), filepath.Join(dir, e.Name())); err != nil {
			t.Fatal(err)
		}
	}
}

func checkout(t *testing.T) string {
	dir, err := filepath.Abs(root)
	if err != nil {
		t.Fatal(err)
	}
	return dir
}
