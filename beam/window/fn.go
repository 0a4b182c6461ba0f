package window

import (
	"errors"
	"fmt"
)

// Fn is a window function.
type Fn struct {
	// URN identifies the function in Beam's model.
	URN string
	// Payload is the function's serialized form, which the SDK needs for a custom function.
	Payload []byte
	// Size is the length of fixed and sliding windows, and the gap of sessions.
	Size Time
	// Period is the time from a sliding window's start to the next one's.
	Period Time
	// Offset shifts the starts of fixed and sliding windows.
	Offset Time

	kind fnKind
}

type fnKind uint8

const (
	global fnKind = iota
	fixed
	sliding
	sessions
	custom
)

// Native reports whether this package can assign and merge the windows without the SDK.
func (f *Fn) Native() bool { return f.kind != custom }

// Assign appends the windows of an element with timestamp t, latest first. f must be native. For sessions it appends
// the element's own window, before merging.
func (f *Fn) Assign(dst []Window, t Time) []Window {
	switch f.kind {
	case global:
		return append(dst, Window{})
	case fixed:
		return append(dst, f.span(floor(t, f.Size, f.Offset)))
	case sliding:
		for s := floor(t, f.Period, f.Offset); s > t-f.Size; s -= f.Period {
			dst = append(dst, f.span(s))
		}
		return dst
	case sessions:
		return append(dst, f.span(t))
	}
	panic("window: windows of " + f.URN + " are assigned by its SDK")
}

// span returns the window that starts at s, clipped to the end of the global window.
func (f *Fn) span(s Time) Window { return Span(s, min(s+f.Size, EndOfGlobal+1)) }

// ErrNoMapping is returned by SideWindow where Beam defines no window.
var ErrNoMapping = errors.New("window: no side input window is defined")

// SideWindow maps a main input window to the window of a side input that is windowed by f: the earliest one that
// contains the main window's maximum timestamp. Custom functions map windows in their SDK (map_windows).
func (f *Fn) SideWindow(main Window) (Window, error) {
	last := main.Last()
	switch {
	case f.kind == global:
		return Window{}, nil
	case main.Kind == Global, f.kind == sessions, f.kind == custom:
		return Window{}, fmt.Errorf("%s for a main window %v: %w", f.URN, main, ErrNoMapping)
	case f.kind == fixed:
		return f.span(floor(last, f.Size, f.Offset)), nil
	}
	s := floor(last-f.Size, f.Period, f.Offset) + f.Period
	if s > last {
		return Window{}, fmt.Errorf("%s has no window at %v: %w", f.URN, last, ErrNoMapping)
	}
	return f.span(s), nil
}
