package window

import (
	"fmt"
	"reflect"
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state"
)

// maxRooms is how many windows have a room at a time. Far more are open where times jump, and then few
// records are in each.
const maxRooms = 8

// room is the table of one window: accumulators by key. What a record touches lies close together then, and the
// window is emptied as it lies, without a list of its keys.
//
// It is only for windows that nobody goes on from and that take no late records, for in a snapshot no table of a
// window could be found again, and after a result there is more to be known of a key.
type room struct {
	*state.Untyped
	window int64
	span   Window
}

// rooms are the tables for open windows.
type rooms struct {
	most int     // 0 where all windows are in the cells
	made []*room // those with a window first, in the order of their ends
	used int
	// full are the open windows that found no room. They stay in the cells.
	full map[int64]struct{}
}

// roomOf is the room of the window in hand, if it has one.
func (o *aligned) roomOf(j int64, span Window) (*room, error) {
	r := &o.rooms
	if r.most == 0 {
		return nil, nil
	}
	at := r.used
	for at > 0 && r.made[at-1].window >= j {
		at--
	}
	if at < r.used && r.made[at].window == j {
		return r.made[at], nil
	}
	if _, ok := r.full[j]; ok || r.used == r.most {
		if r.full == nil {
			r.full = map[int64]struct{}{}
		}
		r.full[j] = struct{}{}
		return nil, nil
	}
	if r.used == len(r.made) {
		c, err := state.NewUntyped(o.State, o.state(fmt.Sprint("room", r.used)), o.key, reflect.TypeFor[struct{}](), o.acc)
		if err != nil {
			return nil, err
		}
		r.made = append(r.made, &room{Untyped: c})
	}
	free := r.made[r.used]
	copy(r.made[at+1:r.used+1], r.made[at:r.used])
	r.made[at] = free
	free.window = j
	free.span = span
	r.used++
	return free, nil
}

// leave gives the results of the windows in rooms that are complete at a time.
func (o *aligned) leave(at flow.Time) {
	r := &o.rooms
	for r.used > 0 && r.made[0].span.Last() <= at {
		first := r.made[0]
		// The memory serves the next window, if there can be one.
		first.Empty(o.grid.kind != KindGlobal, func(_ flow.Hash, k, _, acc unsafe.Pointer) {
			o.result(k, first.span, Pane{Timing: OnTime, Last: true}, acc)
		})
		r.used--
		copy(r.made, r.made[1:r.used+1])
		r.made[r.used] = first
	}
}
