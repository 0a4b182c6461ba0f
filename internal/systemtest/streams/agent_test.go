//go:build integration

package streams

import (
	"bytes"
	"context"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weirflow/weir/internal/localcluster"
)

var binaryDir string

func TestMain(m *testing.M) {
	defer func() { os.RemoveAll(binaryDir) }()
	m.Run()
}

var binary = sync.OnceValues(func() (path string, err error) {
	if path = os.Getenv("WEIR_BINARY"); path != "" {
		return path, nil
	}
	if binaryDir, err = os.MkdirTemp("", "streams"); err != nil {
		return "", err
	}
	return localcluster.Build(context.Background(), binaryDir, "cmd/weir")
})

// agent is a cluster of one server, whose streams have three partitions by default.
type agent struct {
	*localcluster.Cluster
	t           *testing.T
	ctx         context.Context
	weir, kafka string
}

func start(t *testing.T, secure bool) *agent { return startWith(t, secure, map[string]any{}) }

// startWith adds keys to the configuration of the streams.
func startWith(t *testing.T, secure bool, streams map[string]any) *agent {
	streams["partitions"], streams["min_free"] = 3, "16MiB"
	a := &agent{t: t}
	var err error
	a.weir, err = binary()
	a.must(err)
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	t.Cleanup(cancel)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	a.must(err)
	a.ctx, a.kafka = ctx, l.Addr().String()
	a.Cluster, err = localcluster.Start(ctx, localcluster.Options{
		Binary: a.weir, Dir: t.TempDir(), Secure: secure,
		Configure: func(_ int, c map[string]any) {
			l.Close() // the cluster has chosen its other ports
			c["listen"].(map[string]any)["kafka"] = a.kafka
			c["streams"] = streams
		},
	})
	a.must(err)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(a.Nodes()[0].Tail(20))
		}
		a.must(a.Close())
	})
	return a
}

func (a *agent) must(err error) {
	a.t.Helper()
	if err != nil {
		a.t.Fatal(err)
	}
}

func (a *agent) try(input, command string, args ...string) (stdout, stderr string, err error) {
	var errOut bytes.Buffer
	cmd := exec.CommandContext(a.ctx, command, args...)
	cmd.Stdin, cmd.Stderr = strings.NewReader(input), &errOut
	out, err := cmd.Output()
	return string(out), errOut.String(), err
}

func (a *agent) run(input, command string, args ...string) string {
	a.t.Helper()
	stdout, stderr, err := a.try(input, command, args...)
	if err != nil {
		a.t.Fatalf("%s %v: %v\n%.3000s\n%.3000s", command, args, err, stdout, stderr)
	}
	return stdout
}

// contains ignores differences in white space.
func (a *agent) contains(text string, parts ...string) {
	a.t.Helper()
	for _, part := range parts {
		if !strings.Contains(strings.Join(strings.Fields(text), " "), part) {
			a.t.Fatalf("%q is missing from:\n%s", part, text[max(len(text)-3000, 0):])
		}
	}
}
