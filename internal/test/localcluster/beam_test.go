package localcluster

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	jobpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/jobmanagement_v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/web/token"
)

// forBeam starts a cluster whose Beam jobs have two tasks for each chain, and keep their state.
func forBeam(t *testing.T, o Options) (context.Context, *Cluster) {
	t.Helper()
	o.Binary = binary(t)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), 3*time.Minute)
	t.Cleanup(cancel)
	o.Dir, o.Log = t.TempDir(), t.Output()
	state := t.TempDir()
	o.Configure = func(_ int, c map[string]any) {
		c["beam"] = map[string]any{"parallelism": 2, "state": state}
	}
	c, err := Start(ctx, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
		if t.Failed() {
			for _, n := range c.Nodes() {
				t.Logf("%s:\n%s", n.Name, n.Tail(30))
			}
		}
	})
	return ctx, c
}

// submit runs a pipeline in a process of its own, and waits for its end.
func submit(ctx context.Context, o order) (out outcome, err error) {
	text, err := json.Marshal(o)
	if err != nil {
		return out, err
	}
	cmd := exec.CommandContext(ctx, os.Args[0])
	// The process runs only Beam's SDK, in which two goroutines receive from a data stream once the runner has closed it
	// (dataWriter.send and DataChannel.read). That race must not fail the test.
	cmd.Env = append(os.Environ(), clientEnv+"="+string(text), "GORACE=exitcode=0")
	var said bytes.Buffer
	cmd.Stderr = &said
	data, err := cmd.Output()
	if err == nil {
		err = json.Unmarshal(data, &out)
	}
	if err != nil {
		return out, fmt.Errorf("Beam's client: %w\n%s%s", err, data, said.String())
	}
	return out, nil
}

// check compares what a run has counted. The counter is exact: it is committed with the epoch.
func check(t *testing.T, o outcome) {
	t.Helper()
	want := map[string]int{"to": 3, "be": 3, "or": 1, "not": 1, "that": 1, "is": 1, "the": 1, "question": 1}
	if o.Error != "" || fmt.Sprint(o.Counts) != fmt.Sprint(want) || o.Committed != 12 {
		t.Errorf("got %+v, want %v and 12 words", o, want)
	}
}

// Pipelines run on two workers, in both modes; why one fails its client hears.
func TestBeam(t *testing.T) {
	ctx, c := forBeam(t, Options{Workers: 2, Slots: 1})
	at := c.Servers()[0].Beam
	for _, mode := range []string{"batch", "streaming"} {
		o, err := submit(ctx, order{Endpoint: at, Mode: mode})
		if err != nil {
			t.Fatal(mode, err)
		}
		check(t, o)
	}
	if o, err := submit(ctx, order{Endpoint: at, Refuse: true}); err != nil || !strings.Contains(o.Error, "the word is not wanted") {
		t.Errorf("the job has failed with %q, %v", o.Error, err)
	}
	out, err := c.Run(ctx, "jobs")
	if err != nil || strings.Count(out, " finished ") != 2 || strings.Count(out, " 1        failed ") != 1 || strings.Count(out, "\n") != 4 {
		t.Errorf("%v\n%s", err, out)
	}
}

// background is submit beside the test. The context that it returns ends with the client.
func background(ctx context.Context, o order) (context.Context, func() (outcome, error)) {
	type result struct {
		o   outcome
		err error
	}
	done := make(chan result, 1)
	running, ended := context.WithCancelCause(ctx)
	go func() {
		o, err := submit(ctx, o)
		ended(fmt.Errorf("the client has ended: %+v, %w", o, err))
		done <- result{o, err}
	}()
	return running, func() (outcome, error) {
		r := <-done
		return r.o, r.err
	}
}

// A Beam job is one of the cluster's: who cancels it there ends it for its client.
func TestBeamCancel(t *testing.T) {
	ctx, c := forBeam(t, Options{})
	dir := t.TempDir()
	running, client := background(ctx, order{Endpoint: c.Servers()[0].Beam, Mode: "streaming", Hold: dir})
	if err := appears(running, filepath.Join(dir, "begun")); err != nil {
		t.Fatal(err)
	}
	out, err := c.Run(ctx, "jobs", "-o", "json")
	var jobs []api.JobInfo
	if err == nil {
		err = json.Unmarshal([]byte(out), &jobs)
	}
	if err != nil || len(jobs) != 1 {
		t.Fatalf("%v\n%s", err, out)
	}
	if _, err := c.Run(ctx, "job", "cancel", jobs[0].Spec.Name); err != nil {
		t.Fatal(err)
	}
	if o, err := client(); err != nil || len(o.Counts) > 0 {
		t.Errorf("the client has %+v, %v", o, err)
	}
}

// A stream with state and timers loses the worker with its coordinator, is stopped with a
// savepoint, and goes on from there with another parallelism, where it was.
func TestBeamStream(t *testing.T) {
	ctx, c := forBeam(t, Options{Workers: 2, Slots: 2})
	cl, at, dir := c.Client(token.Admin), c.Servers()[0].Beam, t.TempDir()
	running, first := background(ctx, order{Endpoint: at, Mode: "streaming", Ticks: dir})
	for _, key := range []string{"a", "b", "c", "d"} {
		if err := appears(running, filepath.Join(dir, "half-"+key)); err != nil {
			t.Fatal(err)
		}
	}
	l, err := cl.Jobs(ctx, client.Page{}, client.Wait{})
	if err != nil || len(l.Items) != 1 {
		t.Fatalf("%+v, %v", l, err)
	}
	name := l.Items[0].Spec.Name
	// until waits for a state of the job.
	until := func(what string, is func(api.JobInfo) bool) api.JobInfo {
		t.Helper()
		for {
			j, err := cl.Job(ctx, name, client.Wait{})
			if err != nil {
				t.Fatalf("%s: %v", what, err)
			}
			if is(j) {
				return j
			}
			select {
			case <-time.After(20 * time.Millisecond):
			case <-ctx.Done():
				t.Fatalf("%s does not come: %+v", what, j)
			}
		}
	}
	// The job's status lags by a heartbeat, which is several checkpoints. The storage has the latest one.
	until("a checkpoint", func(j api.JobInfo) bool { return j.Epoch > 0 })
	stored, err := cl.Checkpoints(ctx, name, client.Page{})
	if err != nil || len(stored.Items) == 0 {
		t.Fatalf("%+v, %v", stored, err)
	}
	var from uint64
	for _, c := range stored.Items {
		from = max(from, c.Epoch)
	}
	j := until("a checkpoint with all that was counted", func(j api.JobInfo) bool { return j.Epoch > from+1 })
	if err := os.WriteFile(filepath.Join(dir, "strict"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, x := range j.Allocs {
		if n := c.Node(x.NodeName); x.Alloc.Coordinator {
			if err := errors.Join(n.Kill(), n.Start(ctx)); err != nil {
				t.Fatal(err)
			}
		}
	}
	until("an epoch of another attempt", func(now api.JobInfo) bool {
		return now.Status == api.JobRunning && now.Attempt > j.Attempt && now.Epoch > j.Epoch+2
	})
	saved := filepath.Join(t.TempDir(), "saved")
	if _, err := cl.Save(ctx, name, api.SaveRequest{Stop: true, Location: saved}); err != nil {
		t.Fatal(err)
	}
	if o, err := first(); err != nil || len(o.Counts) > 0 {
		t.Errorf("the first run has %+v, %v", o, err)
	}
	if err := os.WriteFile(filepath.Join(dir, "go"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	o, err := submit(ctx, order{Endpoint: at, Mode: "streaming", Ticks: dir, Savepoint: saved, Parallelism: 3})
	const sum = ticks * (ticks - 1) / 2
	if want := fmt.Sprint(map[string]int{"a": sum, "b": sum, "c": sum, "d": sum}); err != nil || fmt.Sprint(o.Counts) != want {
		t.Errorf("got %+v, %v, want %s", o, err, want)
	}
	if lost, err := os.ReadFile(filepath.Join(dir, "lost")); err == nil {
		t.Errorf("state was lost: %s", lost)
	}
}

// end waits for the last state of a job.
func end(ctx context.Context, jobs jobpb.JobServiceClient, id string) (last jobpb.JobState_Enum, err error) {
	s, err := jobs.GetStateStream(ctx, &jobpb.GetJobStateRequest{JobId: id})
	for err == nil {
		var e *jobpb.JobStateEvent
		if e, err = s.Recv(); err == nil {
			last = e.GetState()
		}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return last, err
}

// A job goes on while the leader and a worker die, and who waits for it at a server that lives
// notices nothing; another server knows of it as well.
func TestBeamFaults(t *testing.T) {
	ctx, c := forBeam(t, Options{Servers: 3, Workers: 2, Slots: 2})
	leader, err := c.Leader(ctx)
	if err != nil {
		t.Fatal(err)
	}
	var followers []*Node
	for _, n := range c.Servers() {
		if n != leader {
			followers = append(followers, n)
		}
	}
	dir := t.TempDir()
	running, client := background(ctx, order{Endpoint: followers[0].Beam, Mode: "streaming", Hold: dir})
	if err := appears(running, filepath.Join(dir, "begun")); err != nil {
		t.Fatal(err)
	}
	if err := leader.Kill(); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Leader(ctx); err != nil {
		t.Fatal(err)
	}
	worker := c.Workers()[0]
	if err := errors.Join(worker.Kill(), worker.Start(ctx), os.WriteFile(filepath.Join(dir, "release"), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	out, err := client()
	if err != nil {
		t.Fatal(err)
	}
	check(t, out)

	conn, err := grpc.NewClient(followers[1].Beam, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	jobs := jobpb.NewJobServiceClient(conn)
	l, err := jobs.GetJobs(ctx, &jobpb.GetJobsRequest{})
	if err != nil || len(l.GetJobInfo()) != 1 {
		t.Fatalf("the other server has %v, %v", l, err)
	}
	if last, err := end(ctx, jobs, l.GetJobInfo()[0].GetJobId()); err != nil || last != jobpb.JobState_DONE {
		t.Errorf("the other server says %v, %v", last, err)
	}
}
