package window

import "github.com/weirflow/weir/beam/coder"

// Time is a Beam timestamp or duration, in milliseconds.
type Time = coder.Millis

const (
	// MinTime is Beam's minimum timestamp: the initial watermark.
	MinTime = coder.MinMillis
	// MaxTime is Beam's maximum timestamp: the watermark of an input that has ended.
	MaxTime = coder.MaxMillis
	// EndOfGlobal is the maximum timestamp of the global window. No window ends or expires later.
	EndOfGlobal = coder.GlobalEnd
)

// floor is the largest multiple of size, shifted by offset, that is not after t.
func floor(t, size, offset Time) Time {
	r := (t - offset) % size
	if r < 0 {
		r += size
	}
	return t - r
}
