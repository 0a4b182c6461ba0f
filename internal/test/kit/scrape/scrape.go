// Package scrape reads the metrics of a running job as Prometheus and the web UI do, for tests. Its functions must be
// called on the test's goroutine.
package scrape

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weirflow/weir/api"
)

// Job is a job that runs in the test's process and serves its metrics on a loopback port.
type Job struct {
	t     testing.TB
	url   string
	log   *logBuffer
	ended chan struct{}
	err   error // set when ended is closed
}

type logBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

var loggedURL = regexp.MustCompile(`url=(\S+)/metrics`)

// Start calls run on a goroutine, and cancels it when the test ends. run must pass address and log to run.Run as
// Options.Metrics and Options.Log. A function of the job that blocks must return when t.Context ends.
func Start(t testing.TB, run func(ctx context.Context, address string, log *slog.Logger) error) *Job {
	t.Helper()
	j := &Job{t: t, log: &logBuffer{}, ended: make(chan struct{})}
	go func() {
		defer close(j.ended)
		j.err = run(t.Context(), "127.0.0.1:0", slog.New(slog.NewTextHandler(j.log, nil)))
	}()
	t.Cleanup(func() { <-j.ended })
	j.Until(func() error {
		m := loggedURL.FindStringSubmatch(j.Log())
		if m == nil {
			return errors.New("the job has not logged the address of its metrics")
		}
		j.url = m[1]
		return nil
	})
	return j
}

// URL returns the address of the job's HTTP server.
func (j *Job) URL() string { return j.url }

// Log returns what the job has logged.
func (j *Job) Log() string { return j.log.String() }

// Until polls until check returns nil. The test fails if the job ends or a minute passes first.
func (j *Job) Until(check func() error) {
	j.t.Helper()
	late := time.After(time.Minute)
	for {
		err := check()
		if err == nil {
			return
		}
		select {
		case <-j.ended:
			j.t.Fatalf("%v; the job has ended: %v", err, j.err)
		case <-late:
			j.t.Fatalf("%v; the log:\n%s", err, j.Log())
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// Await waits until a metric has the given value; see [Job.AwaitFunc].
func (j *Job) Await(want float64, metric string, labels ...string) {
	j.t.Helper()
	j.AwaitFunc(func(v float64) bool { return v == want }, metric, labels...)
}

// AwaitFunc waits until a metric exists and its value satisfies ok, and returns the value. The value is the sum of the
// series that have all the labels, which are written as name="value".
func (j *Job) AwaitFunc(ok func(float64) bool, metric string, labels ...string) (value float64) {
	j.t.Helper()
	j.Until(func() (err error) {
		if value, err = Sum(j.url, metric, labels...); err == nil && !ok(value) {
			err = fmt.Errorf("%s%s has the unexpected value %v", metric, labels, value)
		}
		return err
	})
	return value
}

// Stats returns the job's statistics from the HTTP API.
func (j *Job) Stats() (s api.JobStats) {
	j.t.Helper()
	b, err := get(j.url + "/v1/jobs/job/stats")
	if err == nil {
		err = json.Unmarshal(b, &s)
	}
	if err != nil {
		j.t.Fatal(err)
	}
	return s
}

// Sum scrapes the server at url, and returns the sum of a metric's series that have all the labels. It is an error if
// there is no such series.
func Sum(url, metric string, labels ...string) (float64, error) {
	text, err := get(url + "/metrics")
	if err != nil {
		return 0, err
	}
	sum, found := 0.0, false
series:
	for line := range strings.Lines(string(text)) {
		if !strings.HasPrefix(line, metric+"{") && !strings.HasPrefix(line, metric+" ") {
			continue
		}
		for _, l := range labels {
			if !strings.Contains(line, "{"+l) && !strings.Contains(line, ","+l) {
				continue series
			}
		}
		v, err := strconv.ParseFloat(strings.TrimSpace(line[strings.LastIndexByte(line, ' '):]), 64)
		if err != nil {
			return 0, err
		}
		sum += v
		found = true
	}
	if !found {
		return 0, fmt.Errorf("there is no series %s%s", metric, labels)
	}
	return sum, nil
}

func get(url string) ([]byte, error) {
	c := &http.Client{Timeout: 30 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	r, err := c.Get(url)
	if err != nil {
		return nil, err
	}
	defer r.Body.Close()
	b, err := io.ReadAll(r.Body)
	if err == nil && r.StatusCode != http.StatusOK {
		err = fmt.Errorf("GET %s: %s: %s", url, r.Status, b)
	}
	return b, err
}
