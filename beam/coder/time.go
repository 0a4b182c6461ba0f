package coder

import (
	"encoding/binary"
	"math"
	"strconv"

	"github.com/weirflow/weir/flow"
)

// Millis is a Beam timestamp: milliseconds since the Unix epoch.
type Millis int64

// Beam's timestamp range is that of the Java SDK: 64-bit microseconds divided by 1000.
const (
	MinMillis Millis = math.MinInt64 / 1000
	MaxMillis Millis = math.MaxInt64 / 1000
	// GlobalEnd is the maximum timestamp of the global window. It is one day before MaxMillis, so that timers set for
	// the end of the window can still fire.
	GlobalEnd = MaxMillis - 24*60*60*1000
)

// Time converts m to the engine's time. Values at or beyond Beam's bounds map to the engine's bounds.
func (m Millis) Time() flow.Time {
	switch {
	case m <= MinMillis:
		return flow.MinTime
	case m >= MaxMillis:
		return flow.MaxTime
	}
	return flow.Time(m) * 1000
}

// MillisOf is the inverse of [Millis.Time]. It rounds down.
func MillisOf(t flow.Time) Millis {
	switch m := Millis(t.FloorTo(1000, 0) / 1000); {
	case t == flow.MinTime || m <= MinMillis:
		return MinMillis
	case t == flow.MaxTime || m >= MaxMillis:
		return MaxMillis
	default:
		return m
	}
}

// Plus returns m+d, saturating at the timestamp bounds. MinMillis and MaxMillis act as infinities.
func (m Millis) Plus(d Millis) Millis {
	if m <= MinMillis || m >= MaxMillis {
		return min(max(m, MinMillis), MaxMillis)
	}
	d = min(max(d, 2*MinMillis), 2*MaxMillis)
	return min(max(m+d, MinMillis), MaxMillis)
}

// String returns the number of milliseconds, or "min", "max" or "global" for the bounds.
func (m Millis) String() string {
	switch m {
	case MinMillis:
		return "min"
	case MaxMillis:
		return "max"
	case GlobalEnd:
		return "global"
	}
	return strconv.FormatInt(int64(m), 10)
}

// signBit is flipped so that encoded timestamps sort bytewise.
const signBit = 1 << 63

// Instant reads an eight-byte timestamp.
func Instant(b []byte) (Millis, int, error) {
	if len(b) < 8 {
		return 0, 0, errShort
	}
	return Millis(binary.BigEndian.Uint64(b) ^ signBit), 8, nil
}

// AppendInstant is the inverse of [Instant].
func AppendInstant(dst []byte, m Millis) []byte {
	return binary.BigEndian.AppendUint64(dst, uint64(m)^signBit)
}
