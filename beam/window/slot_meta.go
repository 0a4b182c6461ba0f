package window

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// ErrCorrupt is wrapped by errors about stored state that cannot be decoded.
var ErrCorrupt = errors.New("window: corrupt state")

// phase says which event-time timer of a slot is set.
type phase uint8

const (
	noTimer     phase = iota
	endTimer          // at the window's end
	expiryTimer       // at the window's expiry
)

// slotMeta is a slot's state apart from its bag. docs/format/beam-window.md calls its encoding a note.
type slotMeta struct {
	found  bool // it exists in the state; not encoded
	dirty  bool // an element has arrived since the last pane
	closed bool // the trigger has finished
	phase  phase

	hasPane bool // a pane has been emitted
	pane    Pane // the last pane, without First and Last

	held bool
	hold Time

	timerSet [2]bool // which processing-time timers are set, indexed by domain - 1
	timerAt  [2]Time

	trig triggerState
}

func (n *slotMeta) reset(triggers int) {
	trig := n.trig
	*n = slotMeta{trig: trig}
	n.trig.reset(triggers)
}

// The flags in the first two bytes of encoded metadata.
const (
	flagDirty   = 1 << 0
	flagClosed  = 1 << 1
	flagHasPane = 1 << 2
	flagHeld    = 1 << 3
	shiftPhase  = 4 // two bits
	shiftTime   = 6 // two bits: the last pane's timing

	flagTimer0 = 1 << 0
	flagTimer1 = 1 << 1
	flagTrig   = 1 << 2
)

// append encodes the metadata:
//
//	flags, flags
//	if hasPane:   index uvarint, non-speculative index varint
//	if held:      hold varint
//	if timerSet:  time varint, for each domain
//	if trig:      finished bits, eight in a byte; then each value as uvarint
//
// The strategy determines the number and kinds of the triggers: see [Strategy.StateForm]. The upper five bits of the
// second byte are the format version, which is 0.
func (n *slotMeta) append(b []byte) []byte {
	f0 := byte(n.phase)<<shiftPhase | byte(n.pane.Timing)<<shiftTime
	var f1 byte
	set := func(f *byte, on bool, bit byte) {
		if on {
			*f |= bit
		}
	}
	set(&f0, n.dirty, flagDirty)
	set(&f0, n.closed, flagClosed)
	set(&f0, n.hasPane, flagHasPane)
	set(&f0, n.held, flagHeld)
	set(&f1, n.timerSet[0], flagTimer0)
	set(&f1, n.timerSet[1], flagTimer1)
	trig := !n.trig.zero()
	set(&f1, trig, flagTrig)
	b = append(b, f0, f1)
	if n.hasPane {
		b = binary.AppendUvarint(b, uint64(n.pane.Index))
		b = binary.AppendVarint(b, n.pane.NonSpeculative)
	}
	if n.held {
		b = binary.AppendVarint(b, int64(n.hold))
	}
	for d, on := range n.timerSet {
		if on {
			b = binary.AppendVarint(b, int64(n.timerAt[d]))
		}
	}
	if !trig {
		return b
	}
	for i := 0; i < len(n.trig.finished); i += 8 {
		var bits byte
		for k, on := range n.trig.finished[i:min(i+8, len(n.trig.finished))] {
			set(&bits, on, 1<<k)
		}
		b = append(b, bits)
	}
	for _, v := range n.trig.val {
		b = binary.AppendUvarint(b, uint64(v))
	}
	return b
}

// parse decodes what append wrote for the same trigger nodes.
func (n *slotMeta) parse(b []byte, nodes []node) error {
	n.reset(len(nodes))
	r := reader{b: b}
	f0, f1 := r.byte(), r.byte()
	n.found = true
	n.dirty = f0&flagDirty != 0
	n.closed = f0&flagClosed != 0
	n.hasPane = f0&flagHasPane != 0
	n.held = f0&flagHeld != 0
	n.phase = phase(f0 >> shiftPhase & 3)
	n.pane.Timing = Timing(f0 >> shiftTime)
	n.timerSet = [2]bool{f1&flagTimer0 != 0, f1&flagTimer1 != 0}
	if n.phase > expiryTimer || f1 > flagTimer0|flagTimer1|flagTrig {
		r.bad = true
	}
	if n.hasPane {
		n.pane.Index, n.pane.NonSpeculative = int64(r.uvarint()), r.varint()
		if n.pane.Index < 0 || n.pane.NonSpeculative < -1 || n.pane.NonSpeculative > n.pane.Index {
			r.bad = true
		}
	}
	if n.held {
		n.hold = r.time()
	}
	for d, on := range n.timerSet {
		if on {
			n.timerAt[d] = r.time()
		}
	}
	if f1&flagTrig != 0 {
		n.parseTriggers(&r, nodes)
	}
	if r.bad || len(r.b) > 0 {
		return fmt.Errorf("trigger state of %d bytes for %d triggers: %w", len(b), len(nodes), ErrCorrupt)
	}
	return nil
}

func (n *slotMeta) parseTriggers(r *reader, nodes []node) {
	for i := 0; i < len(nodes); i += 8 {
		bits := r.byte()
		for k := range n.trig.finished[i:min(i+8, len(nodes))] {
			n.trig.finished[i+k] = bits>>k&1 != 0
		}
	}
	for i := range nodes {
		v := int64(r.uvarint())
		switch nodes[i].op {
		case elementCount:
			r.bad = r.bad || v < 0
		case afterProcessingTime, afterSynchronized:
			r.bad = r.bad || v != 0 && !validTime(v)
		default:
			r.bad = r.bad || v != 0
		}
		n.trig.val[i] = v
	}
}

// reader decodes consecutive fields, and records whether any was missing or invalid.
type reader struct {
	b   []byte
	bad bool
}

func (r *reader) byte() byte {
	if len(r.b) == 0 {
		r.bad = true
		return 0
	}
	v := r.b[0]
	r.b = r.b[1:]
	return v
}

func (r *reader) uvarint() uint64 {
	v, n := binary.Uvarint(r.b)
	if n <= 0 {
		r.bad = true
		r.b = nil
		return 0
	}
	r.b = r.b[n:]
	return v
}

func (r *reader) varint() int64 {
	v, n := binary.Varint(r.b)
	if n <= 0 {
		r.bad = true
		r.b = nil
		return 0
	}
	r.b = r.b[n:]
	return v
}

// time reads a timestamp and checks its range.
func (r *reader) time() Time {
	t := Time(r.varint())
	if t < MinTime || t > MaxTime {
		r.bad = true
	}
	return t
}

func (r *reader) bytes(n uint64) []byte {
	if n > uint64(len(r.b)) {
		r.bad = true
		r.b = nil
		return nil
	}
	v := r.b[:n]
	r.b = r.b[n:]
	return v
}
