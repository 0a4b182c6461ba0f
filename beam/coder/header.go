package coder

// Header is the part of a windowed value that precedes the value.
type Header struct {
	Time Millis
	// Windows holds Count concatenated encoded windows, which [Coder.Window] reads. A worker may send an element that
	// is in no window: see [Coder.Windowless].
	Windows []byte
	Count   int
	Pane    Pane
}

// ReadHeader reads the header at the start of b; the value begins at offset n. c must be a windowed value coder. For a
// param_windowed_value it consumes nothing and sets h to the coder's constant header.
func (c *Coder) ReadHeader(b []byte, h *Header) (n int, err error) {
	switch c.kind {
	case WindowedValue:
		return c.parts[1].header(b, h)
	case ParamWindowedValue:
		if c.param == nil {
			return 0, errOpaque
		}
		*h = *c.param
		return 0, nil
	}
	return 0, errWrongKind
}

// AppendHeader appends the header of a windowed value. The caller appends the value.
func AppendHeader(dst []byte, h *Header) []byte {
	dst = AppendInstant(dst, h.Time)
	dst = AppendCount(dst, h.Count)
	dst = append(dst, h.Windows...)
	return AppendPane(dst, &h.Pane)
}

// header reads a header whose window coder is c.
func (c *Coder) header(b []byte, h *Header) (n int, err error) {
	if h.Time, n, err = Instant(b); err != nil {
		return 0, err
	}
	windows, total, l, err := c.windows(b[n:])
	if err != nil {
		return 0, err
	}
	h.Windows = windows
	h.Count = total
	n += l
	if l, err = ReadPane(b[n:], &h.Pane); err != nil {
		return 0, err
	}
	return n + l, nil
}

// Windowless reports whether the element at the start of b, which Skip has validated, is in no window. A window
// function may leave gaps, as sliding windows that are shorter than their period do. Such an element must be dropped,
// as Prism does (PersistBundle in its elementmanager.go).
func (c *Coder) Windowless(b []byte) bool {
	return c.kind == WindowedValue && b[instantSize]|b[instantSize+1]|b[instantSize+2]|b[instantSize+3] == 0
}

// instantSize is the length of the timestamp that precedes the window count.
const instantSize = 8

// windows reads a list of windows whose coder is c.
func (c *Coder) windows(b []byte) (raw []byte, total, n int, err error) {
	if !c.kind.IsWindow() {
		return nil, 0, 0, errOpaque
	}
	if total, err = count(b); err != nil {
		return nil, 0, 0, err
	}
	if total == unknownCount {
		return nil, 0, 0, errCount
	}
	l, err := c.skipMany(b[4:], uint64(total))
	if err != nil {
		return nil, 0, 0, err
	}
	return b[4 : 4+l : 4+l], total, 4 + l, nil
}

// Window is an encoded window.
type Window struct {
	// Raw is the complete encoding, which identifies the window.
	Raw []byte
	// Max is the window's maximum timestamp.
	Max Millis
}

// Window reads the window at the start of b.
func (c *Coder) Window(b []byte) (w Window, n int, err error) {
	switch c.kind {
	case GlobalWindow:
		return Window{Max: GlobalEnd}, 0, nil
	case IntervalWindow, CustomWindow:
		if n, err = c.Skip(b); err != nil {
			return Window{}, 0, err
		}
		m, _, err := Instant(b)
		if err != nil {
			return Window{}, 0, err
		}
		if c.kind == IntervalWindow && m > MinMillis {
			m-- // the end is exclusive
		}
		return Window{Raw: b[:n:n], Max: m}, n, nil
	}
	return Window{}, 0, errWrongKind
}

// Interval decodes the bounds [start, end) of an interval window.
func Interval(b []byte) (start, end Millis, n int, err error) {
	end, n, err = Instant(b)
	if err != nil {
		return 0, 0, 0, err
	}
	span, l, err := Varint(b[n:])
	if err != nil {
		return 0, 0, 0, err
	}
	start = end - Millis(span)
	if span < 0 || start > end {
		return 0, 0, 0, errCount
	}
	return start, end, n + l, nil
}

// AppendInterval is the inverse of [Interval].
func AppendInterval(dst []byte, start, end Millis) []byte {
	return AppendVarint(AppendInstant(dst, end), int64(end-start))
}

// Timer is a timer that a worker sets or the runner fires.
type Timer struct {
	// Key is the encoded user key. Tag is the dynamic timer tag within the timer family.
	Key, Tag []byte
	Windows  []byte
	Count    int
	// Clear deletes the timer. Fire, Hold and Pane are then unused.
	Clear      bool
	Fire, Hold Millis
	Pane       Pane
}

// ReadTimer reads the timer at the start of b.
func (c *Coder) ReadTimer(b []byte, t *Timer) (n int, err error) {
	if c.kind != TimerKind {
		return 0, errWrongKind
	}
	*t = Timer{}
	if n, err = c.parts[0].Skip(b); err != nil {
		return 0, err
	}
	t.Key = b[:n:n]
	var l int
	if t.Tag, l, err = Bytes(b[n:]); err != nil {
		return 0, err
	}
	n += l
	if t.Windows, t.Count, l, err = c.parts[1].windows(b[n:]); err != nil {
		return 0, err
	}
	if t.Count == 0 {
		return 0, errNoWindow
	}
	n += l
	if _, err = skipMark(b[n:], errBool); err != nil {
		return 0, err
	}
	t.Clear = b[n] == 1
	n++
	if t.Clear {
		return n, nil
	}
	if t.Fire, l, err = Instant(b[n:]); err != nil {
		return 0, err
	}
	n += l
	if t.Hold, l, err = Instant(b[n:]); err != nil {
		return 0, err
	}
	n += l
	if l, err = ReadPane(b[n:], &t.Pane); err != nil {
		return 0, err
	}
	return n + l, nil
}

// AppendTimer is the inverse of [Coder.ReadTimer].
func AppendTimer(dst []byte, t *Timer) []byte {
	dst = append(dst, t.Key...)
	dst = AppendBytes(dst, t.Tag)
	dst = AppendCount(dst, t.Count)
	dst = append(dst, t.Windows...)
	if t.Clear {
		return append(dst, 1)
	}
	dst = AppendInstant(append(dst, 0), t.Fire)
	dst = AppendInstant(dst, t.Hold)
	return AppendPane(dst, &t.Pane)
}
