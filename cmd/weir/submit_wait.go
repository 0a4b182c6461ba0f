package main

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/obs/display"
)

// watched is a version of a job whose way is told.
type watched struct {
	cl      *client.Client
	w       io.Writer
	job     string
	version uint64
	told    string
}

// look tells what the job has come to, if that is news. over says that nothing more happens to this version; the
// error, that it has not gone well.
func (v *watched) look(ctx context.Context, wait client.Wait) (j api.JobInfo, over bool, err error) {
	j, err = v.cl.Job(ctx, v.job, wait)
	if err != nil {
		return j, true, err
	}
	if j.Spec.Version > v.version {
		return j, true, v.replaced(ctx, j.Spec.Version)
	}
	text := string(j.Status)
	if j.Reason != "" {
		text += ": " + display.Line(j.Reason)
	}
	if text != v.told {
		fmt.Fprintf(v.w, "job %q %s\n", v.job, text)
		v.told = text
	}
	if j.Status == api.JobFailed && v.version > 1 {
		return j, true, v.failed(ctx, j.Index)
	}
	if j.Status == api.JobFailed || j.Status == api.JobCancelled {
		return j, true, &exitError{code: 1} // it was told
	}
	return j, j.Status.Ended(), nil
}

// backWithin is how long the leader may take to have the version before run again.
const backWithin = 5 * time.Second

// failed tells whether the version before runs again in the place of one that has failed.
func (v *watched) failed(ctx context.Context, index uint64) error {
	until := time.Now().Add(backWithin)
	for left := backWithin; left > 0; left = time.Until(until) {
		j, err := v.cl.Job(ctx, v.job, client.Wait{Index: index, For: left})
		switch {
		case err != nil:
			return err
		case j.Spec.Version > v.version:
			return v.replaced(ctx, j.Spec.Version)
		}
		index = max(index, j.Index)
	}
	return &exitError{code: 1} // it was told
}

// replaced says by what: another version of somebody's, or the one before, which runs again.
func (v *watched) replaced(ctx context.Context, by uint64) error {
	events, err := client.All(func(p client.Page) ([]api.JobEvent, string, error) {
		l, err := v.cl.Events(ctx, v.job, p)
		return l.Items, l.Next, err
	})
	prefix := fmt.Sprintf("version %d could not start", v.version)
	for _, e := range events {
		if err == nil && e.Kind == "back" && len(e.Message) >= len(prefix) && e.Message[:len(prefix)] == prefix {
			return fmt.Errorf("job %q: %s", v.job, display.Line(e.Message))
		}
	}
	return fmt.Errorf("job %q was replaced by version %d", v.job, by)
}

// waitForJob returns when a version of a job has ended, and tells on the way what it comes to.
func waitForJob(ctx context.Context, cl *client.Client, w io.Writer, job string, version uint64) error {
	v := &watched{cl: cl, w: w, job: job, version: version}
	for wait := (client.Wait{}); ; {
		j, over, err := v.look(ctx, wait)
		if over || err != nil {
			return err
		}
		wait.Index = max(j.Index, 1)
	}
}

// How long one waits for a job to run.
const (
	lookEvery = 250 * time.Millisecond
	// roomWithin is for how long there may be no room for it, and quietWithin for how long it may
	// run without a record or an epoch: its input may have none. With records alone it has to run for a
	// moment: the next one may fail.
	roomWithin  = 10 * time.Second
	quietWithin = 20 * time.Second
	readWithin  = time.Second
)

// waitUntilRuns returns when a version of a job runs and has done something, or when it has ended.
func waitUntilRuns(ctx context.Context, cl *client.Client, w io.Writer, job string, version uint64) error {
	v := &watched{cl: cl, w: w, job: job, version: version}
	var since time.Time // it is as it is
	var status api.JobStatus
	var attempt, epoch uint64
	tick := time.NewTicker(lookEvery)
	defer tick.Stop()
	for {
		j, over, err := v.look(ctx, client.Wait{})
		if over || err != nil {
			return err
		}
		if j.Status != status || j.Attempt != attempt {
			since = time.Now()
			status = j.Status
			attempt = j.Attempt
			epoch = j.Epoch
		}
		switch so := time.Since(since); {
		case status == api.JobRunning && (j.Epoch > epoch || so > quietWithin || so > readWithin && hasRead(ctx, cl, job, attempt)):
			return nil
		case status == api.JobPending && so > roomWithin:
			fmt.Fprintf(w, "job %q is accepted, and will run when enough slots are free: weir job status %s\n", job, job)
			return nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// hasRead reports whether an attempt has taken records. A job that can't be asked just now is asked again.
func hasRead(ctx context.Context, cl *client.Client, job string, attempt uint64) bool {
	s, err := cl.Stats(ctx, job)
	if err != nil || s.Attempt != attempt {
		return false
	}
	for i := range s.Operators {
		if s.Operators[i].RecordsOut > 0 {
			return true
		}
	}
	return false
}
