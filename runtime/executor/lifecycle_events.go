package executor

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirflow/weir/api"
)

// event handles an event from the executor.
func (l *lifecycle) event(now time.Duration, e api.ExecutorEvent) {
	l.tick(now)
	if l.phase != started {
		return
	}
	if e.Ready != nil && l.status.State == api.AllocPending {
		if err := checkAddresses(*e.Ready); err != nil {
			l.do(action{verb: doNote, note: "reported that it is ready, but " + err.Error()})
		} else {
			l.status.State = api.AllocRunning
			l.status.Data = e.Ready.Data
			l.status.Control = e.Ready.Control
			if l.stage == notStopping {
				l.due = 0
			}
			l.report()
		}
	}
	if e.Job != nil {
		was := l.status.Job
		j := *e.Job
		j.Reason = clip(j.Reason)
		if len(j.Notes) > maxNotes {
			j.Notes = "" // Weir's own notes are never that long
		}
		if len(j.Result) > api.MaxResult {
			j.Result = ""
		}
		if was == nil || *was != j {
			l.status.Job = &j
			l.dirty = true
		}
	}
	if e.Summary != "" && len(e.Summary) <= api.MaxSummary {
		l.summary = e.Summary
	}
	if i := indexOfRequest(l.waiting, e.Request); e.Request != 0 && i >= 0 {
		a := api.Answer{ID: e.Request, Answer: e.Answer, Error: clip(e.Error)}
		switch {
		case l.waiting[i].Ask == "":
			a.Answer = clip(e.Answer)
		case len(e.Answer) > api.MaxExecutorEvent: // a truncated answer would be useless
			a.Answer, a.Error = "", fmt.Sprintf("the response has %d bytes, and the limit is %d", len(e.Answer), api.MaxExecutorEvent)
		}
		l.waiting = slices.Delete(l.waiting, i, i+1)
		l.answer(a)
	}
}

// maxNotes bounds the notes of a report, in bytes.
const maxNotes = 16 << 10

// answer delivers an answer, and adds it to a bounded cache for repeated requests.
func (l *lifecycle) answer(a api.Answer) {
	l.answers = append(l.answers, a)
	size := 0
	for i := range l.answers {
		size += len(l.answers[i].Answer)
	}
	for len(l.answers) > maxRequests || size > api.MaxExecutorEvent {
		size -= len(l.answers[0].Answer)
		l.answers = slices.Delete(l.answers, 0, 1)
	}
	l.do(action{verb: doAnswer, answer: a})
}

func clip(s string) string {
	return api.Shorten(strings.ToValidUTF8(s, "?"), maxReason)
}

// exit is how a process ended.
type exit struct {
	code   int
	signal string // the name of the signal that killed it, or empty
	oom    bool   // it exceeded its memory limit
	lines  []string
	head   string // the most informative line, or empty
}

// exited records that the process has exited.
func (l *lifecycle) exited(now time.Duration, e exit) {
	l.now = max(l.now, now)
	how := fmt.Sprintf("exit code %d", e.code)
	switch {
	case e.oom:
		how = fmt.Sprintf("killed: it exceeded the job's memory limit of %d bytes", l.a.Job.Memory)
	case e.signal == "SIGKILL" && l.stage != killed:
		how = "killed by SIGKILL, which its agent did not send: by a user, or by the kernel's out-of-memory killer"
	case e.signal != "":
		how = "killed by " + e.signal
	}
	if l.why != "" {
		how = l.why + ": " + how
	} else if e.head != "" && e.signal != "SIGKILL" && (e.code != 0 || e.signal != "") { // its output cannot explain a SIGKILL
		how += ": " + e.head
	}
	state := api.AllocFailed
	if e.code == 0 && e.signal == "" && !l.fault {
		state = api.AllocEnded
	}
	l.finish(state, e.code, how, e.lines)
}

// finish fails the pending requests, and reports the final status.
func (l *lifecycle) finish(state api.AllocState, code int, how string, lines []string) {
	l.phase = ended
	l.due = 0
	l.status.State = state
	l.status.ExitCode = code
	l.status.Exit = clip(how)
	l.status.Lines = lines
	l.status.Summary = l.summary
	l.do(action{verb: doNote, note: "ended: " + clip(how)})
	for _, r := range append(l.waiting, l.pending...) {
		l.answer(api.Answer{ID: r.ID, Error: "the executor has ended: " + clip(how)})
	}
	l.pending, l.waiting = nil, nil
	l.report()
}
