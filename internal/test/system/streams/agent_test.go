//go:build integration

package streams

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirflow/weir/checkpoint/store/storetest"
	"github.com/weirflow/weir/internal/test/localcluster"
	"github.com/weirflow/weir/internal/test/program"
	"github.com/weirflow/weir/web/token"
)

// agent is a cluster whose streams have three partitions by default. kafka is the address of its first server.
type agent struct {
	*localcluster.Cluster
	t           *testing.T
	ctx         context.Context
	cancel      context.CancelFunc
	weir, kafka string
}

func start(t *testing.T, secure bool) *agent { return startWith(t, secure, map[string]any{}) }

// startWith adds keys to the configuration of the streams.
func startWith(t *testing.T, secure bool, streams map[string]any) *agent {
	return startCluster(t, localcluster.Options{Secure: secure, Streams: streams})
}

var clusters atomic.Int32

func startCluster(t *testing.T, o localcluster.Options) *agent {
	o.Streams["partitions"], o.Streams["min_free"] = 3, "16MiB"
	a := &agent{t: t}
	var err error
	a.weir = program.Path(t, "cmd/weir")
	limit := 10 * time.Minute
	if deadline, ok := t.Deadline(); ok { // The test then reports what it was waiting for.
		limit = min(limit, time.Until(deadline)-5*time.Second)
	}
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	t.Cleanup(cancel)
	a.ctx = ctx
	a.cancel = cancel
	o.Binary = a.weir
	o.Dir = cmp.Or(o.Dir, filepath.Join(t.ArtifactDir(), fmt.Sprint("cluster", clusters.Add(1)))) // The flag -artifacts keeps it.
	a.Cluster, err = localcluster.Start(ctx, o)
	a.must(err)
	a.kafka = a.Servers()[0].Kafka
	t.Cleanup(func() {
		for _, n := range a.Nodes() {
			if t.Failed() {
				t.Log(n.Name, n.Tail(20))
			}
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

// eventually retries until the test's time is up.
func (a *agent) eventually(attempt func() error) {
	a.t.Helper()
	for err := attempt(); err != nil; err = attempt() {
		select {
		case <-time.After(200 * time.Millisecond):
		case <-a.ctx.Done():
			a.t.Fatal(err)
		}
	}
}

// cli repeats a command until it succeeds, because the leader may change at any time on a busy machine.
func (a *agent) cli(args ...string) (out string) {
	a.t.Helper()
	a.eventually(func() (err error) {
		out, err = a.Run(a.ctx, args...)
		return err
	})
	return out
}

// awaitReplicas returns the leader, once all fragments have three replicas and all partitions are served.
func (a *agent) awaitReplicas() (leader *localcluster.Node) {
	a.t.Helper()
	a.eventually(func() error {
		s, err := a.Client(token.Read).StreamStatus(a.ctx)
		leader = a.Node(s.Leader)
		if err == nil && (s.UnderReplicated > 0 || s.OfflinePartitions > 0) {
			return fmt.Errorf("the status is %+v", s)
		}
		return err
	})
	return leader
}

func (a *agent) brokers() (all []string) {
	for _, n := range a.Brokers() {
		all = append(all, n.Kafka)
	}
	return all
}

func (a *agent) glob(pattern ...string) []string {
	names, err := filepath.Glob(filepath.Join(pattern...))
	a.must(err)
	return names
}

// fragments returns the files of an agent's replicas, of all shards.
func (a *agent) fragments(n *localcluster.Node) []string {
	return append(a.glob(n.Data(), "stream-replicas", "*.fragment"), a.glob(n.Data(), "stream-replicas", "*", "*.fragment")...)
}

func newS3(t *testing.T) *storetest.S3 {
	t.Setenv("AWS_ACCESS_KEY_ID", "key")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	s3 := storetest.NewS3()
	t.Cleanup(s3.Close)
	return s3
}
