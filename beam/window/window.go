package window

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// Kind is the kind of a Window.
type Kind uint8

const (
	// Global is the global window, and the zero Window.
	Global Kind = iota
	// Interval is a half-open span of time.
	Interval
	// Opaque is a window of a custom window function in an SDK.
	Opaque
	// slotKind is the state namespace of a merging window: see slotName.
	slotKind
)

// Window is a window. Windows are comparable with ==.
type Window struct {
	// Start is an interval's inclusive start.
	Start Time
	// End is the exclusive end. It is not set for the global window.
	End Time
	// Data is an opaque window's encoding by its SDK.
	Data string
	// Kind determines which fields are used.
	Kind Kind
}

// ErrBadWindow is wrapped by errors about malformed window encodings.
var ErrBadWindow = errors.New("window: bad encoding of a window")

// Span returns the interval window [start, end).
func Span(start, end Time) Window { return Window{Start: start, End: end, Kind: Interval} }

// Custom returns the opaque window with the given SDK encoding and maximum timestamp.
func Custom(data string, last Time) Window {
	return Window{End: min(last, MaxTime) + 1, Data: data, Kind: Opaque}
}

// slotName returns state namespace n, which stays the same while its window grows.
func slotName(n int64) Window { return Window{Start: Time(n), Kind: slotKind} }

// Last returns the window's maximum timestamp.
func (w Window) Last() Time {
	if w.Kind == Global {
		return EndOfGlobal
	}
	return w.End - 1
}

// String returns [1,11), global, or the quoted encoding with its maximum timestamp.
func (w Window) String() string {
	switch w.Kind {
	case Global:
		return "global"
	case Interval:
		return fmt.Sprintf("[%v,%v)", w.Start, w.End)
	case slotKind:
		return fmt.Sprintf("slot %d", int64(w.Start))
	}
	return fmt.Sprintf("%q@%v", w.Data, w.Last())
}

// AppendKey appends a unique encoding of a window or slot, for use in state keys. Intervals sort by their end.
func (w Window) AppendKey(b []byte) []byte {
	b = append(b, byte(w.Kind))
	switch w.Kind {
	case Interval:
		b = binary.BigEndian.AppendUint64(b, uint64(w.End)^1<<63)
		b = binary.BigEndian.AppendUint64(b, uint64(w.Start)^1<<63)
	case Opaque:
		b = binary.BigEndian.AppendUint64(b, uint64(w.End)^1<<63)
		b = append(b, w.Data...)
	case slotKind:
		b = binary.BigEndian.AppendUint64(b, uint64(w.Start)^1<<63)
	}
	return b
}

// ParseKey is the inverse of AppendKey. Its error wraps ErrBadWindow.
func ParseKey(b []byte) (Window, error) {
	if len(b) == 0 {
		return Window{}, fmt.Errorf("empty: %w", ErrBadWindow)
	}
	w, rest := Window{Kind: Kind(b[0])}, b[1:]
	at := func(i int) Time { return Time(binary.BigEndian.Uint64(rest[i:]) ^ 1<<63) }
	switch {
	case w.Kind == Global && len(rest) == 0:
	case w.Kind == Interval && len(rest) == 16:
		w.End, w.Start = at(0), at(8)
	case w.Kind == Opaque && len(rest) >= 8:
		w.End = at(0)
		w.Data = string(rest[8:])
	case w.Kind == slotKind && len(rest) == 8:
		w.Start = at(0)
	default:
		return Window{}, fmt.Errorf("%d bytes of kind %d: %w", len(b), w.Kind, ErrBadWindow)
	}
	return w, nil
}
