//go:build integration

package beam

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/internal/test/localcluster"
	"github.com/weirflow/weir/web/token"
)

// run is a schedule that is carried out.
type run struct {
	schedule
	sdk
	dir     string
	c       *localcluster.Cluster
	gateway *localcluster.Node
	rnd     *rand.Rand

	mu     sync.Mutex
	began  time.Time
	told   []string
	killed bool // the gateway
}

func (r *run) say(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.told = append(r.told, fmt.Sprintf("%s %6.2fs  ", time.Now().UTC().Format("15:04:05.000"), time.Since(r.began).Seconds())+fmt.Sprintf(format, args...))
}

// Write takes the log of the local cluster.
func (r *run) Write(line []byte) (int, error) {
	r.say("%s", strings.TrimSpace(string(line)))
	return len(line), nil
}

func (r *run) story() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return strings.Join(r.told, "\n")
}

// workers are those of a cluster: one more than a job needs, so that it can go on without one.
const workers = 3

func (r *run) out() string { return filepath.Join(r.dir, "out") }

// all runs the pipeline with its faults, and compares.
func (r *run) all(ctx context.Context, weir string) (err error) {
	r.began = time.Now()
	if err := os.MkdirAll(r.out(), 0o700); err != nil {
		return err
	}
	input, events, err := makeInput(r.rnd, r.dir)
	if err != nil {
		return err
	}
	if r.Batch {
		input, events = nil, nil
	}
	r.c, err = localcluster.Start(ctx, localcluster.Options{Binary: weir, Dir: filepath.Join(r.dir, "c"), Servers: r.servers(), Workers: workers, Slots: 1, Log: r,
		Configure: func(_ int, c map[string]any) {
			c["beam"] = map[string]any{"parallelism": r.Parallelism, "state": filepath.Join(r.dir, "state")}
			// Who is killed is missed at once. On a busy host nobody else shall be.
			c["lease"] = "10s"
		}})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.c.Close()) }()
	if err := r.choose(ctx); err != nil {
		return err
	}
	got := map[string]int64{}
	if r.Before > 0 {
		err = r.job(ctx, 1, input, "", r.Before, r.save, got)
		if err == nil {
			err = r.job(ctx, 2, input, r.saved(), r.Parallelism, r.faults, got)
		}
	} else {
		err = r.job(ctx, 1, input, "", r.Parallelism, r.faults, got)
	}
	r.events(ctx)
	if err != nil {
		return err
	}
	lines, err := written(r.out())
	if err != nil {
		return err
	}
	want := oracle(events)
	if r.Large > 0 {
		want["large 0 all"] = r.Large
	}
	if d := want.differences(lines); d != "" {
		err = errors.New("the results differ from those of an undisturbed run:\n" + d)
	}
	if totals := want.totals(); !maps.Equal(totals, got) {
		err = errors.Join(err, fmt.Errorf("committed are %v, want %v", got, totals))
	}
	return err
}

// job runs the n-th one to its end, with something beside it, and adds its committed counters to all.
func (r *run) job(ctx context.Context, n int, input []string, savepoint string, parallelism int, beside func(context.Context) error, all map[string]int64) error {
	c, err := r.submit(ctx, input, savepoint, parallelism)
	if err != nil {
		return err
	}
	defer c.close()
	disturbing, over := context.WithCancel(c)
	done := make(chan error, 1)
	go func() { done <- beside(disturbing) }()
	got, err := r.wait(c, n)
	r.say("job %d has ended: %v", n, err)
	over()
	if err = errors.Join(err, <-done); err != nil {
		return errors.Join(err, context.Cause(c))
	}
	for k, v := range got {
		all[k] += v
	}
	return c.ends()
}

// lostGateway says whether the server that clients wait at was killed.
func (r *run) lostGateway() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.killed
}

func (r *run) clientLog() string { return filepath.Join(r.dir, "client.log") }

// choose finds a server to submit to: not the leader, which another fault is for.
func (r *run) choose(ctx context.Context) error {
	leader, err := r.c.Leader(ctx)
	r.gateway = leader
	for _, n := range r.c.Servers() {
		if n != leader {
			r.gateway = n
		}
	}
	return err
}

// events tells what the cluster says of the job.
func (r *run) events(ctx context.Context) {
	l, err := r.c.Client(token.Data).Jobs(ctx, client.Page{}, client.Wait{})
	for _, j := range l.Items {
		var text string
		text, err = r.c.Run(ctx, "job", "events", j.Spec.Name)
		r.say("%s:\n%s", j.Spec.Name, text)
	}
	if err != nil {
		r.say("%v", err)
	}
}

// tails is what the logs of a run end with.
func (r *run) tails() string {
	var b strings.Builder
	client, _ := os.ReadFile(r.clientLog())
	fmt.Fprintf(&b, "client:\n%s\n", client[max(0, len(client)-4000):])
	if r.c != nil {
		for _, n := range r.c.Nodes() {
			fmt.Fprintf(&b, "%s:\n%s\n", n.Name, n.Tail(25))
		}
	}
	return b.String()
}

func (r *run) test(t *testing.T, weir string) {
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	if err := r.all(ctx, weir); err != nil {
		t.Errorf("%s, %s: %v\n%s\n%s\nwhat there was: %s", r.name, r.schedule, err, r.story(), r.tails(), r.dir)
		return
	}
	t.Logf("%.1fs: %s, %s\n%s", time.Since(r.began).Seconds(), r.name, r.schedule, r.story())
	if err := os.RemoveAll(r.dir); err != nil {
		t.Error(err)
	}
}
