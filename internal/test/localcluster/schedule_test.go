package localcluster

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/web/token"
)

// TestScheduleSurvivesLeader kills the leader of a cluster that runs a job every second. Each scheduled time must be in
// the history exactly once, and the new leader must know the summary of a job that ended under the old one.
func TestScheduleSurvivesLeader(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	c, err := Start(ctx, Options{Binary: binary(t), Dir: t.TempDir(), Servers: 3, Workers: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	}()
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	cl := c.Client(token.Admin)
	job := api.JobSpec{Name: "once", Parallelism: 1, Args: []string{"sql", `
		CREATE TABLE numbers (n BIGINT) WITH ('connector' = 'datagen', 'number-of-rows' = '5');
		CREATE TABLE nowhere (n BIGINT) WITH ('connector' = 'blackhole');
		INSERT INTO nowhere SELECT n FROM numbers`}}
	must(cl.Submit(ctx, job, false))
	var once api.JobInfo
	for once.Summary == nil {
		once, err = cl.Job(ctx, "once", client.Wait{Index: once.Index})
		must(nil, err)
	}
	job.Name = "often"
	must(cl.SetSchedule(ctx, api.ScheduleSpec{Cron: "@every 1s", Job: job}, false))

	// awaitRuns returns the history when two runs that were scheduled after a time have finished with output.
	awaitRuns := func(after time.Time) []api.ScheduledRun {
		t.Helper()
		for s := (api.ScheduleInfo{}); ; {
			s, err = cl.Schedule(ctx, "often", client.Wait{Index: s.Index})
			must(nil, err)
			finished := slices.DeleteFunc(slices.Clone(s.Runs), func(r api.ScheduledRun) bool {
				return r.Time <= after.UnixMicro() || r.Status != string(api.JobFinished) || r.RecordsOut == 0
			})
			if len(finished) >= 2 {
				return s.Runs
			}
		}
	}
	first := awaitRuns(time.Time{})[0]
	leader, err := c.Leader(ctx)
	must(nil, err)
	must(nil, leader.Kill())
	must(c.Leader(ctx))
	runs := awaitRuns(time.Now())

	next, version := first.Time, uint64(1)
	for _, r := range runs {
		if r.Time != next || r.Count == 0 && r.Version != version {
			t.Fatalf("want time %d and version %d, got %+v in %+v", next, version, r, runs)
		}
		if r.Count == 0 {
			version++
		}
		next += int64(max(r.Count, 1)) * time.Second.Microseconds()
	}
	after, err := cl.Job(ctx, "once", client.Wait{})
	if err != nil || after.Summary == nil || after.Summary.Graph == nil || after.Started == 0 || after.Started != once.Started {
		t.Fatalf("the new leader has %+v: %v", after, err)
	}
	if in, out := after.Summary.Totals(); in != 5 || out != 5 {
		t.Errorf("%d records in and %d out, want 5 and 5: %+v", in, out, after.Summary.Operators)
	}
}
