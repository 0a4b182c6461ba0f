package client

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"strconv"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/internal/base/retry"
)

// FollowEvents calls emit for each of a job's events after the given sequence number, until the job has ended. If the
// server becomes unavailable, it resumes on another one.
func (c *Client) FollowEvents(ctx context.Context, name string, after uint64, emit func(api.JobEvent) error) error {
	return c.follow(ctx, func(patient bool, heard func()) error {
		r := request{path: jobPath(name, "/events/stream"), query: url.Values{"cursor": {strconv.FormatUint(after, 10)}}, patient: patient}
		return stream(ctx, c, r, func(e api.JobEvent) error {
			after = e.Seq
			heard()
			return emit(e)
		})
	})
}

// LogQuery selects log lines; see the HTTP API for its fields.
type LogQuery struct {
	Alloc  api.AllocID
	Stream string
	Tail   int // a negative value uses the server's default
	Follow bool
}

// Logs calls emit for each log line. If it is following the logs and the server becomes unavailable, it resumes on
// another one.
func (c *Client) Logs(ctx context.Context, name string, l LogQuery, emit func(api.LogLine) error) error {
	if !l.Follow {
		return c.logs(ctx, name, l, false, emit)
	}
	read := logsRead{of: map[api.AllocID]*logRead{}, oldest: math.MaxInt64, reported: map[string]bool{}}
	return c.follow(ctx, func(patient bool, heard func()) error {
		if read.resume() {
			l.Tail = resumedTail
		}
		return c.logs(ctx, name, l, patient, func(line api.LogLine) error {
			heard()
			if read.repeated(line) {
				return nil
			}
			return emit(line)
		})
	})
}

func (c *Client) logs(ctx context.Context, name string, l LogQuery, patient bool, emit func(api.LogLine) error) error {
	q := url.Values{}
	if l.Alloc != "" {
		q.Set("alloc", string(l.Alloc))
	}
	if l.Stream != "" {
		q.Set("stream", l.Stream)
	}
	if l.Tail >= 0 {
		q.Set("tail", strconv.Itoa(l.Tail))
	}
	if l.Follow {
		q.Set("follow", "true")
	}
	return stream(ctx, c, request{path: jobPath(name, "/logs"), query: q, patient: patient}, emit)
}

// resumedTail is how many lines of each log are read again to find the place where a stream broke off. If more were
// written meanwhile, those before them are missed.
const resumedTail = 10_000

// logsRead says which lines of a job's logs were read. Lines have no number, but the log of an executor is in the
// order of their times.
type logsRead struct {
	of       map[api.AllocID]*logRead
	oldest   int64 // time of the oldest line
	resumed  bool
	reported map[string]bool
}

type logRead struct {
	first    int64 // time of the first line
	time     int64 // of the newest line
	lines    int   // of that time
	repeated int   // of these, since the stream began anew; -1: all
}

// resume prepares for lines to be repeated, and reports whether there are any.
func (r *logsRead) resume() bool {
	for _, l := range r.of {
		l.repeated = 0
	}
	r.resumed = len(r.of) > 0
	return r.resumed
}

// repeated takes note of a line, and reports whether it is known.
func (r *logsRead) repeated(line api.LogLine) bool {
	if line.Alloc == "" { // the server's own word, of a log that it cannot read
		known := r.reported[line.Text]
		r.reported[line.Text] = true
		return known
	}
	l := r.of[line.Alloc]
	switch {
	case l == nil && r.resumed && line.Time < r.oldest:
		return true // nobody has asked for what was written before
	case l == nil:
		l = &logRead{first: line.Time, repeated: -1}
		r.of[line.Alloc] = l
	case l.repeated >= 0 && line.Time < l.time:
		return true
	case l.repeated >= 0 && line.Time == l.time && (l.repeated < l.lines || l.time == l.first):
		// Lines that were written together have one time. Of the first ones nobody knows how many there are:
		// the tail may have begun among them.
		l.repeated++
		return true
	}
	l.repeated = -1
	r.oldest = min(r.oldest, line.Time)
	if line.Time != l.time {
		l.time = line.Time
		l.lines = 0
	}
	l.lines++
	return false
}

// follow reads a stream, and begins anew where it breaks off. read says when it has heard something.
func (c *Client) follow(ctx context.Context, read func(patient bool, heard func()) error) error {
	for broken := 0; ; broken++ {
		err := read(broken > 0, func() { broken = 0 })
		if !errors.Is(err, errBroken) || broken == patientRounds {
			return err
		}
		if retry.Sleep(ctx, c.config.Pause) != nil {
			return ctx.Err()
		}
	}
}

// stream reads a line of JSON for each value.
func stream[T any](ctx context.Context, c *Client, r request, emit func(T) error) error {
	r.method = http.MethodGet
	r.repeatable = true
	response, err := c.do(ctx, r)
	if err != nil {
		return err
	}
	defer response.Body.Close() // what is left may have no end
	lines := bufio.NewScanner(response.Body)
	lines.Buffer(nil, maxLine)
	for lines.Scan() {
		if len(lines.Bytes()) == 0 {
			continue // the server is there
		}
		var told struct {
			Error *api.Error `json:"error"`
		}
		var v T
		if err := json.Unmarshal(lines.Bytes(), &told); err == nil && told.Error != nil {
			if told.Error.Retryable {
				return fmt.Errorf("%w: %w", errBroken, told.Error)
			}
			return told.Error
		}
		if err := json.Unmarshal(lines.Bytes(), &v); err != nil {
			return fmt.Errorf("client: a line from %s: %w", response.Request.URL.Host, err)
		}
		if err := emit(v); err != nil {
			return err
		}
	}
	switch err := lines.Err(); {
	case ctx.Err() != nil:
		return ctx.Err()
	case err != nil:
		return fmt.Errorf("%w: reading from %s: %w", errBroken, response.Request.URL.Host, err)
	}
	return nil
}
