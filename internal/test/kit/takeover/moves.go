package takeover

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/api/moves"
	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/checkpoint/store/move"
)

// RunMoves interrupts a move of a log at each of its requests to either storage, while the log's writer continues.
func RunMoves(t *testing.T, s Subject, data move.Data) {
	for _, c := range []struct {
		name      string
		fault     Fault
		meanwhile func(*movingLife)
		end       func(*movingLife)
	}{
		{"killed", Killed, nil, (*movingLife).finish},
		{"killed and cancelled", Killed, nil, (*movingLife).cancel},
		{"busy writer", Paused, (*movingLife).write, (*movingLife).finish},
		{"overtaken", Paused, (*movingLife).finish, (*movingLife).finish},
		{"cancelled meanwhile", Paused, (*movingLife).cancel, (*movingLife).cancel},
		{"lost", Lost, (*movingLife).write, (*movingLife).finish},
		{"late", Late, (*movingLife).write, (*movingLife).finish},
	} {
		for side, name := range []string{"source", "destination"} {
			t.Run(c.name+","+name, func(t *testing.T) {
				t.Parallel()
				s.eachRequest(t, len(c.name), slowMoveStride, func(t *testing.T, at int) bool {
					l := newMovingLife(t, s, data)
					m := l.move()
					faulty := []*move.Location{&m.From, &m.To}[side]
					st := &Storage{Storage: faulty.Storage, Fault: c.fault, At: at, Meanwhile: func() { c.meanwhile(l) }}
					faulty.Storage = st
					_ = m.Run(t.Context()) // What it leaves is checked.
					reached := st.Disarm()
					l.write()
					l.checkExclusive()
					c.end(l)
					if c.fault == Late {
						st.Deliver()
						c.end(l)
					}
					return reached
				})
			})
		}
	}
	t.Run("there and back", func(t *testing.T) { newMovingLife(t, s, data).thereAndBack() })
}

const slowMoveStride = 11

type movingLife struct {
	*life
	data     move.Data
	from, to move.Location
}

func newMovingLife(t *testing.T, s Subject, data move.Data) *movingLife {
	l := &movingLife{life: newLife(t, s), data: data, to: move.Location{Storage: store.NewMem(vfs.Default), Name: "new"}}
	l.from = move.Location{Storage: l.storage, Name: "old"}
	first := l.takeOver()
	l.must(errors.Join(first.work(), first.commit()))
	return l
}

func (l *movingLife) move() *move.Move {
	return &move.Move{Data: l.data, From: l.from, To: l.to, Retry: store.RetryPolicy{Pause: 1}}
}

// write lets all writers continue, of which most have been replaced.
func (l *movingLife) write() {
	for _, w := range l.writers {
		if !w.failed {
			_ = w.work() // It checks what is acknowledged.
		}
	}
}

// usable reports whether a location has data and no mark. It checks that a marked one cannot be opened.
func (l *movingLife) usable(at move.Location) bool {
	objects, err := l.data.List(l.t.Context(), at)
	l.must(err)
	mark, err := l.data.Mark(l.t.Context(), at)
	l.must(err)
	if mark != nil {
		_, _, err := l.Open(l.t, at)
		if _, ok := errors.AsType[*store.MovedError](err); !ok {
			l.t.Errorf("opening %s, which is marked: %v", at.Name, err)
		}
	}
	return mark == nil && len(objects) > 0
}

func (l *movingLife) checkExclusive() {
	if l.usable(l.to) && l.usable(l.from) {
		l.t.Error("both locations can be used")
	}
}

func (l *movingLife) resumeAt(at move.Location) {
	l.storage = at.Storage
	l.must(l.takeOver().commit())
	l.write()
}

func (l *movingLife) finish() {
	l.must(l.move().Run(l.t.Context()))
	if l.usable(l.from) {
		l.t.Error("the source can still be used")
	}
	l.resumeAt(l.to)
}

func (l *movingLife) cancel() {
	p, err := l.move().Cancel(l.t.Context())
	l.must(err)
	if p.Phase == moves.Done {
		l.resumeAt(l.to)
	} else {
		l.resumeAt(l.from)
	}
}

func (l *movingLife) size(at move.Location) (size int64) {
	objects, err := l.data.List(l.t.Context(), at)
	l.must(err)
	for key, n := range objects {
		if l.data.Immutable(key, n) {
			size += n
		}
	}
	return size
}

func (l *movingLife) thereAndBack() {
	ctx := l.t.Context()
	l.checkRefusals(ctx)
	for round := range 4 {
		var phases []moves.Phase
		m := l.move()
		m.Progress = func(p moves.Progress) { phases = slices.Compact(append(phases, p.Phase)) }
		l.must(m.Run(ctx))
		if got := fmt.Sprint(phases); got != "[copying finishing]" {
			l.t.Errorf("the phases are %s", got)
		}
		if round >= 2 {
			l.must(m.DeleteSource(ctx))
			if left := l.size(l.from); left > 0 {
				l.t.Errorf("the source still has %d bytes", left)
			}
		}
		l.finish()
		l.from, l.to = l.to, l.from
	}
}

func (l *movingLife) checkRefusals(ctx context.Context) {
	for want, m := range map[error]*move.Move{
		move.ErrOccupied: {Data: l.data, From: l.from, To: move.Location{Storage: l.from.Storage, Name: "alias"}},
		move.ErrNoData:   {Data: l.data, From: l.to, To: l.from},
	} {
		if err := m.Run(ctx); !errors.Is(err, want) {
			l.t.Errorf("got %v, want %v", err, want)
		}
	}
}
