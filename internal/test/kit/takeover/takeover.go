// Package takeover checks the invariants of internal/base/fencedlog for one of its users.
//
// A writer opens a log, commits and truncates. The suite repeats that life once for each of its requests to the storage and each fault.
// At that request, the writer is paused, or loses the response, or the request arrives late. Meanwhile either its predecessor continues, or
// a successor takes over, and they truncate the log too.
//
// Invariant: the other writers run within the interrupted request, so no outcome depends on timing.
//
// Lives run in parallel, and each [Writer] is used by one goroutine at a time.
package takeover

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/internal/base/fencedlog"
)

// Writer has claimed a log.
type Writer interface {
	// Commit adds the last value of a history. Values have no spaces.
	Commit(ctx context.Context, history []string) error
	// Truncate deletes as much as is possible without losing the history.
	Truncate(ctx context.Context) error
	// Confirm returns an error if the writer has been replaced.
	Confirm(ctx context.Context) error
}

// Subject is a kind of log.
type Subject struct {
	// Open takes over the log in a storage, and returns its history.
	Open func(t *testing.T, st store.Storage) (Writer, []string, error)
	// Fenced is wrapped by the errors of a writer that has been replaced.
	Fenced error
	// Appends makes the storage a [store.Appender].
	Appends bool
	// Requests is the number of requests of a commit.
	Requests int
	// Slow limits each scenario to some of the requests, unless WEIR_TAKEOVER is "all".
	Slow bool
}

// Run runs the suite.
func Run(t *testing.T, s Subject) {
	t.Run("requests", func(t *testing.T) {
		l := newLife(t, s)
		st := &Storage{Storage: l.storage}
		w := l.mustOpen(st)
		l.must(w.commit())
		before := st.Requests()
		l.must(w.commit())
		if got := st.Requests() - before; got != s.Requests {
			t.Errorf("a commit has taken %d requests, want %d", got, s.Requests)
		}
	})
	t.Run("unconditional", func(t *testing.T) {
		if _, _, err := s.Open(t, unconditional{store.NewMem(vfs.Default)}); !errors.Is(err, fencedlog.ErrUnconditional) {
			t.Errorf("a storage that ignores conditions: %v", err)
		}
	})
	for _, fault := range []Fault{Paused, Lost, Late} {
		for turn, rival := range rivals {
			t.Run(fmt.Sprint(fault, ",", rival), func(t *testing.T) {
				t.Parallel()
				s.eachRequest(t, turn, len(rivals), func(t *testing.T, at int) bool { return newLife(t, s).run(fault, rival, at) })
			})
		}
	}
}

// eachRequest calls run with the numbers of requests until it returns false. A slow subject gets only one number in stride.
func (s Subject) eachRequest(t *testing.T, turn, stride int, run func(t *testing.T, at int) bool) {
	if !s.Slow || os.Getenv("WEIR_TAKEOVER") == "all" {
		stride = 1
	}
	reached := true
	for at := 1 + turn%stride; reached; at += stride {
		reached = false
		t.Run(fmt.Sprint(at), func(t *testing.T) { reached = run(t, at) })
	}
}

// rival says who acts during a fault.
type rival string

const (
	predecessor   rival = "predecessor"
	successor     rival = "successor"
	busySuccessor rival = "busy successor"
)

var rivals = []rival{predecessor, successor, busySuccessor}

type life struct {
	Subject
	t       *testing.T
	storage store.Storage
	values  int
	// known is the longest history that was acknowledged or read.
	known   []string
	writers []*writer
}

type writer struct {
	Writer
	life    *life
	history []string
	// failed is set after the error of a commit, and replaced once a writer that began later has opened the log.
	failed, replaced bool
}

func newLife(t *testing.T, s Subject) *life {
	return &life{Subject: s, t: t, storage: store.NewMem(vfs.Default)}
}

func (l *life) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

// observe checks that a history agrees with all others, and is not shorter than required.
func (l *life) observe(history []string, required int) {
	common := min(len(history), len(l.known))
	if len(history) < required || !slices.Equal(history[:common], l.known[:common]) {
		l.t.Errorf("a writer has the history %v, but %v is committed", history, l.known)
	}
	l.known = append(l.known, history[common:]...)
}

func (l *life) open(st *Storage) (_ *writer, err error) {
	var storage store.Storage = st
	if l.Appends {
		storage = appender{st}
	}
	required := len(l.known)
	earlier := l.writers
	w := &writer{life: l}
	if w.Writer, w.history, err = l.Open(l.t, storage); err != nil {
		return nil, err
	}
	l.observe(w.history, required)
	for _, other := range earlier {
		other.replaced = true
	}
	l.writers = append(l.writers, w)
	return w, nil
}

func (l *life) mustOpen(st *Storage) *writer {
	w, err := l.open(st)
	l.must(err)
	return w
}

func (l *life) takeOver() *writer { return l.mustOpen(&Storage{Storage: l.storage}) }

func (w *writer) commit() error {
	l := w.life
	l.values++
	history := append(slices.Clone(w.history), fmt.Sprint(l.values))
	replaced := w.replaced
	if err := w.Commit(l.t.Context(), history); err != nil {
		w.failed = true
		return err
	}
	if replaced {
		l.t.Errorf("a replaced writer has committed %v", history)
	}
	w.history = history
	l.observe(history, 0)
	return nil
}

// work commits twice, and truncates.
func (w *writer) work() error {
	for range 2 {
		if err := w.commit(); err != nil {
			return err
		}
	}
	return w.Truncate(w.life.t.Context())
}

func (w *writer) checkFenced() {
	if l := w.life; w.replaced && w.Confirm(l.t.Context()) == nil {
		l.t.Errorf("a replaced writer with the history %v has confirmed its claim", w.history)
	}
}

// run reports whether the life has had enough requests for the fault.
func (l *life) run(fault Fault, r rival, at int) bool {
	first := l.takeOver()
	l.must(errors.Join(first.work(), first.commit()))
	st := &Storage{Storage: l.storage, Fault: fault, At: at, Meanwhile: func() {
		switch r {
		case predecessor:
			_ = first.work() // It may have been replaced.
		case successor:
			l.takeOver()
		case busySuccessor:
			l.must(l.takeOver().work())
		}
	}}
	if w, err := l.open(st); err == nil && w.work() == nil {
		_ = w.commit() // It may have been replaced.
	}
	reached := st.Disarm()
	last := l.takeOver()
	l.must(last.work())
	st.Deliver()
	for _, w := range l.writers[:len(l.writers)-1] {
		w.checkFenced()
		if w.failed {
			continue
		}
		_ = w.Truncate(l.t.Context()) // It need not notice.
		if err := w.commit(); !errors.Is(err, l.Fenced) {
			l.t.Errorf("the commit of a replaced writer: %v", err)
		}
	}
	l.must(errors.Join(last.Confirm(l.t.Context()), last.commit()))
	if got := l.takeOver().history; !slices.Equal(got, last.history) {
		l.t.Errorf("the final history is %v, want %v", got, last.history)
	}
	return reached
}
