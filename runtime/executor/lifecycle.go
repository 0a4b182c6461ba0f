package executor

import (
	"fmt"
	"slices"
	"time"

	"github.com/weirflow/weir/api"
)

// Limits on the messages of one executor.
const (
	maxRequests = 16       // unanswered requests, and cached answers
	maxReason   = 16 << 10 // bytes of a reason, or of a savepoint's result
	maxAddress  = 256
)

// phase is the state of an executor's process.
type phase uint8

const (
	preparing phase = iota // the program is being fetched and started
	started
	ended
)

// stopStage is how far the shutdown of an executor has escalated.
type stopStage uint8

const (
	notStopping stopStage = iota
	inputClosed
	terminated
	killed
)

// limits are the timeouts of a lifecycle.
type limits struct {
	start  time.Duration // from the start until the executor must be ready
	stop   time.Duration // from closing its input to SIGTERM
	term   time.Duration // from SIGTERM to SIGKILL, and between two SIGKILLs
	report time.Duration // the minimum time between two reports, unless the state changes
}

// lifecycle is the state machine of one executor, from its start to its exit. It has no goroutine, clock or I/O: alloc
// passes in events with their times, and then takes the resulting actions.
//
// It guarantees that an executor cannot resist being stopped: a stop request or a missed start timeout escalates on
// deadlines to SIGKILL, which is repeated until the process exits. The final status is reported once, after the exit,
// so the leader never reuses the slots of a live process. Every pending request is answered by then. At most one line
// is in flight to the executor, so one that does not read its input cannot block the agent.
type lifecycle struct {
	summary string // reported with the final status

	o     limits
	a     api.Assignment // the latest assignment
	now   time.Duration
	phase phase
	stage stopStage
	due   time.Duration // the deadline of the next stage, or of becoming ready; 0: none
	why   string        // the reason for stopping it
	fault bool          // the stop counts as a failure, whatever the exit code

	status     api.AllocStatus
	dirty      bool // status has unreported changes
	reported   bool // a status has been reported
	reportedAt time.Duration
	lastSent   sentState
	writing    bool // a line is in flight
	renewal    bool // new certificates are due
	pending    []api.Request
	waiting    []api.Request // sent, but not yet answered
	answers    []api.Answer
	todo       []action
}

// sentState is the part of the assignment that has been sent to the executor.
type sentState struct {
	coordinator string
	term        uint64
	wish        api.Wish
	savepoint   string
	parallelism int
}

// actionKind is an operation that alloc performs for the lifecycle.
type actionKind string

const (
	doSpawn        actionKind = "spawn"        // fetch the program and start it
	doCancelSpawn  actionKind = "give up"      // cancel doSpawn, which then fails
	doConfig       actionKind = "send config"  // the first line
	doCommand      actionKind = "send command" // any later line
	doCertificates actionKind = "send certificates"
	doClose        actionKind = "close input"
	doTerm         actionKind = "SIGTERM"
	doKill         actionKind = "SIGKILL" // the process group
	doReport       actionKind = "report"
	doAnswer       actionKind = "answer"
	doNote         actionKind = "note" // write a line to the executor's log
)

// action is an operation with its argument.
type action struct {
	verb    actionKind
	config  api.ExecutorConfig // only the fields that come from the assignment
	command api.ExecutorCommand
	status  api.AllocStatus
	answer  api.Answer
	note    string
}

// newLifecycle returns a lifecycle whose first action is to spawn the process.
func newLifecycle(o limits, now time.Duration, a api.Assignment) *lifecycle {
	l := &lifecycle{o: o, a: a, now: now}
	l.status = api.AllocStatus{Alloc: a.Alloc.ID, State: api.AllocPending}
	l.dirty = true
	l.do(action{verb: doSpawn})
	l.flush()
	return l
}

func (l *lifecycle) do(a action) { l.todo = append(l.todo, a) }

// take returns the pending actions in order, and clears them.
func (l *lifecycle) take() []action {
	l.flush()
	todo := l.todo
	l.todo = nil
	return todo
}

// flush reports a changed status, subject to the rate limit.
func (l *lifecycle) flush() {
	if l.dirty && (!l.reported || l.now-l.reportedAt >= l.o.report) {
		l.report()
	}
}

func (l *lifecycle) report() {
	l.dirty = false
	l.reported = true
	l.reportedAt = l.now
	l.do(action{verb: doReport, status: l.status})
}

// next returns when tick must be called, unless an event comes first.
func (l *lifecycle) next() (at time.Duration, ok bool) {
	if l.phase == ended {
		return 0, false
	}
	if l.due > 0 {
		at = l.due
		ok = true
	}
	if s := l.reportedAt + l.o.report; l.dirty && (!ok || s < at) {
		at = s
		ok = true
	}
	return at, ok
}

// tick advances the time, and escalates if a deadline has passed.
func (l *lifecycle) tick(now time.Duration) {
	l.now = max(l.now, now)
	if l.phase == ended || l.due == 0 || l.now < l.due {
		return
	}
	switch {
	case l.stage == notStopping:
		l.beginStop(fmt.Sprintf("it did not become ready within %v", l.o.start), true)
	case l.phase == preparing: // the spawn is already cancelled, and will report back
		l.due = 0
	case l.stage == inputClosed:
		l.stage = terminated
		l.due = l.now + l.o.term
		l.do(action{verb: doTerm})
	default:
		l.stage = killed
		l.due = l.now + l.o.term
		l.do(action{verb: doKill})
	}
}

// assign applies a newer assignment, which may ask for the executor to stop.
func (l *lifecycle) assign(now time.Duration, a api.Assignment) {
	l.tick(now)
	if a.Alloc.Stop {
		l.stop(now, "stopped by the scheduler")
		return
	}
	if term(a) < term(l.a) { // the assignment names an older coordinator
		a.Coordinator = l.a.Coordinator
		a.Term = l.a.Term
	}
	l.a.Coordinator = a.Coordinator
	l.a.Term = a.Term
	l.a.Wish = a.Wish
	l.a.Savepoint = a.Savepoint
	l.a.Save = a.Save
	l.a.Job.Parallelism = a.Job.Parallelism
	l.sendNext()
}

// term returns the term of the assignment's coordinator.
func term(a api.Assignment) uint64 {
	if a.Term == 0 {
		return a.Alloc.Term
	}
	return a.Term
}

// wish returns the desired state of the assignment's job.
func wish(a api.Assignment) api.Wish {
	if a.Wish == "" {
		return api.WishRun
	}
	return a.Wish
}

// ask queues a request. A repeated request gets the cached answer, if there still is one. Savepoint requests are
// accepted only while the job is meant to keep running; other requests are accepted until the executor is being
// stopped.
func (l *lifecycle) ask(now time.Duration, r api.Request) {
	l.tick(now)
	if indexOfRequest(l.waiting, r.ID) >= 0 || indexOfRequest(l.pending, r.ID) >= 0 {
		return
	}
	refuse := ""
	switch i := slices.IndexFunc(l.answers, func(a api.Answer) bool { return a.ID == r.ID }); {
	case i >= 0:
		l.do(action{verb: doAnswer, answer: l.answers[i]})
		return
	case l.phase == ended || l.stage != notStopping || r.Ask == "" && wish(l.a) != api.WishRun:
		refuse = "the executor is shutting down"
	case len(l.pending)+len(l.waiting) < maxRequests:
	case !l.evictRequest():
		refuse = fmt.Sprintf("%d requests are already waiting for a response", maxRequests)
	}
	if refuse != "" {
		l.do(action{verb: doAnswer, answer: api.Answer{ID: r.ID, Error: refuse}})
		return
	}
	l.pending = append(l.pending, r)
	l.sendNext()
}

// indexOfRequest returns the index of a request in rs, or -1.
func indexOfRequest(rs []api.Request, id uint64) int {
	return slices.IndexFunc(rs, func(r api.Request) bool { return r.ID == id })
}

// evictRequest fails the oldest request that is not for a savepoint, and reports whether there was one. Such requests
// are answered immediately, except by programs of a release that does not know them.
func (l *lifecycle) evictRequest() bool {
	for _, rs := range []*[]api.Request{&l.waiting, &l.pending} {
		if i := slices.IndexFunc(*rs, func(r api.Request) bool { return r.Ask != "" }); i >= 0 {
			r := (*rs)[i]
			*rs = slices.Delete(*rs, i, i+1)
			l.answer(api.Answer{ID: r.ID, Error: fmt.Sprintf("the executor did not respond to the %.32s request: its program may be built with an older release", r.Ask)})
			return true
		}
	}
	return false
}

// renew schedules new certificates for the executor.
func (l *lifecycle) renew(now time.Duration) {
	l.tick(now)
	l.renewal = true
	l.sendNext()
}

// sendNext sends the next line, if there is a change to send and no line is in flight.
func (l *lifecycle) sendNext() {
	if l.phase != started || l.stage != notStopping || l.writing {
		return
	}
	if l.renewal {
		l.renewal, l.writing = false, true
		l.do(action{verb: doCertificates})
		return
	}
	var c api.ExecutorCommand
	// A coordinator is told only about a successor, which ends its own term.
	if t := term(l.a); l.a.Coordinator != "" && (l.a.Coordinator != l.lastSent.coordinator || t != l.lastSent.term) &&
		(!l.a.Alloc.Coordinator || t > l.lastSent.term) {
		c.Coordinator = l.a.Coordinator
		c.Term = t
		l.lastSent.coordinator = c.Coordinator
		l.lastSent.term = t
	}
	if p := l.a.Job.Parallelism; l.a.Alloc.Coordinator && p != l.lastSent.parallelism {
		c.Parallelism, l.lastSent.parallelism = p, p
	}
	w := wish(l.a)
	next := slices.IndexFunc(l.pending, func(r api.Request) bool { return r.Ask != "" || w == api.WishRun })
	switch {
	case w != l.lastSent.wish || w == api.WishSave && l.a.Savepoint != l.lastSent.savepoint:
		c.Wish = w
		c.Savepoint = l.a.Savepoint
		l.lastSent.wish = w
		l.lastSent.savepoint = l.a.Savepoint
		if w == api.WishSave && l.a.Save != 0 && indexOfRequest(l.waiting, l.a.Save) < 0 && (len(l.pending)+len(l.waiting) < maxRequests || l.evictRequest()) {
			c.Request = l.a.Save
			l.waiting = append(l.waiting, api.Request{ID: l.a.Save, Alloc: l.a.Alloc.ID, Savepoint: l.a.Savepoint})
		}
	case next >= 0:
		r := l.pending[next]
		l.pending = slices.Delete(l.pending, next, next+1)
		l.waiting = append(l.waiting, r)
		c.Request = r.ID
		c.Ask = r.Ask
		if r.Ask == "" {
			c.Wish = w
			c.Savepoint = r.Savepoint
		}
	}
	if c != (api.ExecutorCommand{}) {
		l.writing = true
		l.do(action{verb: doCommand, command: c})
	}
}

// sent records the result of writing a line. After a failure, the process is exiting or has closed its input, so
// nothing more is sent.
func (l *lifecycle) sent(now time.Duration, ok bool) {
	l.tick(now)
	l.writing = !ok
	if ok {
		l.sendNext()
	}
}

// spawned records that the process has started.
func (l *lifecycle) spawned(now time.Duration, pid int) {
	l.now = max(l.now, now)
	l.phase = started
	l.status.PID = pid
	l.dirty = true
	if l.stage != notStopping { // the spawn was cancelled too late; the process has done no work yet
		l.stage = killed
		l.due = l.now + l.o.term
		l.do(action{verb: doClose})
		l.do(action{verb: doKill})
		return
	}
	l.due = l.now + l.o.start
	l.lastSent = sentState{coordinator: l.a.Coordinator, term: l.a.Alloc.Term, wish: api.WishRun, parallelism: l.a.Job.Parallelism}
	c := api.ExecutorConfig{Alloc: l.a.Alloc, Job: l.a.Job}
	if !l.a.Alloc.Coordinator {
		c.Coordinator = l.a.Coordinator
	}
	l.writing, l.renewal = true, false // the configuration has new certificates
	l.do(action{verb: doConfig, config: c})
}

// spawnFailed records that the process could not be started.
func (l *lifecycle) spawnFailed(now time.Duration, err error) {
	l.now = max(l.now, now)
	how := "not started: " + err.Error()
	if l.stage != notStopping {
		how = "not started: " + l.why
	}
	l.finish(api.AllocFailed, -1, how, nil)
}

// stop stops the executor gracefully.
func (l *lifecycle) stop(now time.Duration, why string) {
	l.tick(now)
	if l.stage == notStopping && l.phase != ended {
		l.beginStop(why, false)
	}
}

// beginStop closes the executor's input, or cancels its spawn.
func (l *lifecycle) beginStop(why string, fault bool) {
	l.why = why
	l.fault = fault
	l.stage = inputClosed
	l.due = l.now + l.o.stop
	l.do(action{verb: doNote, note: "being stopped: " + why})
	if l.phase == preparing {
		l.do(action{verb: doCancelSpawn})
		return
	}
	l.do(action{verb: doClose})
}

// kill kills the executor immediately.
func (l *lifecycle) kill(now time.Duration, why string) {
	l.tick(now)
	if l.phase == ended || l.stage == killed {
		return
	}
	if l.phase == started { // first: an executor that sees its input close may exit normally before the signal arrives
		l.do(action{verb: doKill})
	}
	if l.stage == notStopping {
		l.beginStop(why, false)
	}
	l.stage = killed
	l.due = l.now + l.o.term
}
