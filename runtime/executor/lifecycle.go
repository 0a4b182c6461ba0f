package executor

import (
	"fmt"
	"slices"
	"time"

	"github.com/weirflow/weir/api"
)

// Limits of what one executor may say.
const (
	maxRequests = 16       // that wait for an answer, and answers that are remembered
	maxReason   = 16 << 10 // bytes of a reason or of what is said of a savepoint
	maxAddress  = 256
)

// phase is how far an executor's process is.
type phase uint8

const (
	preparing phase = iota // the program is looked for and started
	living
	ended
)

// stage is how far its end is.
type stage uint8

const (
	wanted stage = iota
	asked        // its input is closed
	terminated
	killed
)

// limits are the times of a life.
type limits struct {
	start  time.Duration // until it must be ready
	stop   time.Duration // from the end of its input to SIGTERM
	term   time.Duration // from there to SIGKILL, and from one SIGKILL to the next
	report time.Duration // between two reports, but for those of a new state
}

// lifecycle decides what to do about one executor, from its start to its end. It is told what has
// happened; what is to be done is taken from it afterwards.
type lifecycle struct {
	summary string // reported with the final status

	o     limits
	a     api.Assignment // as it was wanted last
	now   time.Duration
	phase phase
	stage stage
	due   time.Duration // of the next stage, or of being ready; 0: nothing
	why   string        // it is being ended
	fault bool          // why is a failure, whatever the exit code

	status  api.AllocStatus
	dirty   bool // status was not reported
	spoke   bool // anything was reported
	spoken  time.Duration
	told    executorStatus
	writing bool // a line is on its way
	renewal bool // it is to get new certificates
	pending []api.Request
	waiting []api.Request // that were sent
	answers []api.Answer
	todo    []action
}

// executorStatus is what the executor knows.
type executorStatus struct {
	coordinator string
	term        uint64
	wish        api.Wish
	savepoint   string
	parallelism int
}

// actionKind is what the shell does.
type actionKind string

const (
	doSpawn   actionKind = "spawn"        // prepare the program and start it
	doGiveUp  actionKind = "give up"      // the preparation, which then fails
	doConfig  actionKind = "send config"  // the first line
	doCommand actionKind = "send command" // a line
	doTrust   actionKind = "send certificates"
	doClose   actionKind = "close input"
	doTerm    actionKind = "SIGTERM"
	doKill    actionKind = "SIGKILL" // the process group
	doReport  actionKind = "report"
	doAnswer  actionKind = "answer"
	doNote    actionKind = "note" // into the log
)

// action is one of them.
type action struct {
	verb    actionKind
	config  api.ExecutorConfig // what the assignment says of it
	command api.ExecutorCommand
	status  api.AllocStatus
	answer  api.Answer
	note    string
}

// newLife begins with the wish to spawn.
func newLife(o limits, now time.Duration, a api.Assignment) *lifecycle {
	l := &lifecycle{o: o, a: a, now: now}
	l.status = api.AllocStatus{Alloc: a.Alloc.ID, State: api.AllocPending}
	l.dirty = true
	l.do(action{verb: doSpawn})
	l.flush()
	return l
}

func (l *lifecycle) do(a action) { l.todo = append(l.todo, a) }

// take is what is to be done, in this order.
func (l *lifecycle) take() []action {
	l.flush()
	todo := l.todo
	l.todo = nil
	return todo
}

// flush reports what is new, if it is time.
func (l *lifecycle) flush() {
	if l.dirty && (!l.spoke || l.now-l.spoken >= l.o.report) {
		l.report()
	}
}

func (l *lifecycle) report() {
	l.dirty = false
	l.spoke = true
	l.spoken = l.now
	l.do(action{verb: doReport, status: l.status})
}

// next is when tick is wanted, if nothing happens before.
func (l *lifecycle) next() (at time.Duration, ok bool) {
	if l.phase == ended {
		return 0, false
	}
	if l.due > 0 {
		at = l.due
		ok = true
	}
	if s := l.spoken + l.o.report; l.dirty && (!ok || s < at) {
		at = s
		ok = true
	}
	return at, ok
}

// tick lets time pass.
func (l *lifecycle) tick(now time.Duration) {
	l.now = max(l.now, now)
	if l.phase == ended || l.due == 0 || l.now < l.due {
		return
	}
	switch {
	case l.stage == wanted:
		l.end(fmt.Sprintf("it did not become ready within %v", l.o.start), true)
	case l.phase == preparing: // whoever prepares sees that it is given up
		l.due = 0
	case l.stage == asked:
		l.stage = terminated
		l.due = l.now + l.o.term
		l.do(action{verb: doTerm})
	default:
		l.stage = killed
		l.due = l.now + l.o.term
		l.do(action{verb: doKill})
	}
}

// want takes a newer assignment. One that is not to run any more is stopped.
func (l *lifecycle) want(now time.Duration, a api.Assignment) {
	l.tick(now)
	if a.Alloc.Stop {
		l.stop(now, "stopped by the scheduler")
		return
	}
	if term(a) < term(l.a) { // of an older coordinator
		a.Coordinator = l.a.Coordinator
		a.Term = l.a.Term
	}
	l.a.Coordinator = a.Coordinator
	l.a.Term = a.Term
	l.a.Wish = a.Wish
	l.a.Savepoint = a.Savepoint
	l.a.Save = a.Save
	l.a.Job.Parallelism = a.Job.Parallelism
	l.say()
}

// term is that of the coordinator that a names.
func term(a api.Assignment) uint64 {
	if a.Term == 0 {
		return a.Alloc.Term
	}
	return a.Term
}

// wish is what an assignment wants of its job.
func wish(a api.Assignment) api.Wish {
	if a.Wish == "" {
		return api.WishRun
	}
	return a.Wish
}

// ask takes a request. A repeat of one that was answered gets the same answer, if that is
// remembered. Savepoints are taken of jobs that are to go on; other things may be asked for as
// long as the executor hears.
func (l *lifecycle) ask(now time.Duration, r api.Request) {
	l.tick(now)
	if number(l.waiting, r.ID) >= 0 || number(l.pending, r.ID) >= 0 {
		return
	}
	refuse := ""
	switch i := slices.IndexFunc(l.answers, func(a api.Answer) bool { return a.ID == r.ID }); {
	case i >= 0:
		l.do(action{verb: doAnswer, answer: l.answers[i]})
		return
	case l.phase == ended || l.stage != wanted || r.Ask == "" && wish(l.a) != api.WishRun:
		refuse = "the executor is shutting down"
	case len(l.pending)+len(l.waiting) < maxRequests:
	case !l.giveUp():
		refuse = fmt.Sprintf("%d requests are already waiting for a response", maxRequests)
	}
	if refuse != "" {
		l.do(action{verb: doAnswer, answer: api.Answer{ID: r.ID, Error: refuse}})
		return
	}
	l.pending = append(l.pending, r)
	l.say()
}

// number is where in rs the request is, -1 if it is not.
func number(rs []api.Request, id uint64) int {
	return slices.IndexFunc(rs, func(r api.Request) bool { return r.ID == id })
}

// giveUp makes room for a request, by one that is not for a savepoint, if there is such a one.
// Those are answered at once, but by programs of a release that does not know what is asked.
func (l *lifecycle) giveUp() bool {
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

// renew has the executor get new certificates.
func (l *lifecycle) renew(now time.Duration) {
	l.tick(now)
	l.renewal = true
	l.say()
}

// say sends the next line, if there is something new and the last one is written.
func (l *lifecycle) say() {
	if l.phase != living || l.stage != wanted || l.writing {
		return
	}
	if l.renewal {
		l.renewal, l.writing = false, true
		l.do(action{verb: doTrust})
		return
	}
	var c api.ExecutorCommand
	// A coordinator hears of those that come after it only: then its own term is over.
	if t := term(l.a); l.a.Coordinator != "" && (l.a.Coordinator != l.told.coordinator || t != l.told.term) &&
		(!l.a.Alloc.Coordinator || t > l.told.term) {
		c.Coordinator = l.a.Coordinator
		c.Term = t
		l.told.coordinator = c.Coordinator
		l.told.term = t
	}
	if p := l.a.Job.Parallelism; l.a.Alloc.Coordinator && p != l.told.parallelism {
		c.Parallelism, l.told.parallelism = p, p
	}
	w := wish(l.a)
	next := slices.IndexFunc(l.pending, func(r api.Request) bool { return r.Ask != "" || w == api.WishRun })
	switch {
	case w != l.told.wish || w == api.WishSave && l.a.Savepoint != l.told.savepoint:
		c.Wish = w
		c.Savepoint = l.a.Savepoint
		l.told.wish = w
		l.told.savepoint = l.a.Savepoint
		if w == api.WishSave && l.a.Save != 0 && number(l.waiting, l.a.Save) < 0 && (len(l.pending)+len(l.waiting) < maxRequests || l.giveUp()) {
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

// sent says that a line was written, or that it could not be: then the process ends, or
// has closed its input, and hears nothing more.
func (l *lifecycle) sent(now time.Duration, ok bool) {
	l.tick(now)
	l.writing = !ok
	if ok {
		l.say()
	}
}

// spawned says that the process lives.
func (l *lifecycle) spawned(now time.Duration, pid int) {
	l.now = max(l.now, now)
	l.phase = living
	l.status.PID = pid
	l.dirty = true
	if l.stage != wanted { // it was given up too late, and has done nothing yet
		l.stage = killed
		l.due = l.now + l.o.term
		l.do(action{verb: doClose})
		l.do(action{verb: doKill})
		return
	}
	l.due = l.now + l.o.start
	l.told = executorStatus{coordinator: l.a.Coordinator, term: l.a.Alloc.Term, wish: api.WishRun, parallelism: l.a.Job.Parallelism}
	c := api.ExecutorConfig{Alloc: l.a.Alloc, Job: l.a.Job}
	if !l.a.Alloc.Coordinator {
		c.Coordinator = l.a.Coordinator
	}
	l.writing, l.renewal = true, false // the config has new ones
	l.do(action{verb: doConfig, config: c})
}

// unspawned says that there will be no process.
func (l *lifecycle) unspawned(now time.Duration, err error) {
	l.now = max(l.now, now)
	how := "not started: " + err.Error()
	if l.stage != wanted {
		how = "not started: " + l.why
	}
	l.over(api.AllocFailed, -1, how, nil)
}

// stop ends the executor with its graces.
func (l *lifecycle) stop(now time.Duration, why string) {
	l.tick(now)
	if l.stage == wanted && l.phase != ended {
		l.end(why, false)
	}
}

// end asks the executor to end.
func (l *lifecycle) end(why string, fault bool) {
	l.why = why
	l.fault = fault
	l.stage = asked
	l.due = l.now + l.o.stop
	l.do(action{verb: doNote, note: "being stopped: " + why})
	if l.phase == preparing {
		l.do(action{verb: doGiveUp})
		return
	}
	l.do(action{verb: doClose})
}

// kill ends the executor immediately.
func (l *lifecycle) kill(now time.Duration, why string) {
	l.tick(now)
	if l.phase == ended || l.stage == killed {
		return
	}
	if l.phase == living { // first: an executor that sees its input close may exit normally before the signal arrives
		l.do(action{verb: doKill})
	}
	if l.stage == wanted {
		l.end(why, false)
	}
	l.stage = killed
	l.due = l.now + l.o.term
}
