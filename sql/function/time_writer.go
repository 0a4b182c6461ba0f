package function

import (
	"slices"
	"time"

	"github.com/weirflow/weir/internal/base/vector"
)

// datePatterns are the common patterns that depend only on the local date. The empty one stands for literal text.
var datePatterns = []string{"", "YYYY", "YY", "IYYY", "Q", "MM", "MON", "MONTH", "WW", "IW", "DDD", "DD", "D", "ID", "DY", "DAY"}

// maxCachedPattern is the length of the longest part of a format whose results are cached.
const maxCachedPattern = 40

// timeWriter formats times for to_char. Most formats begin with a date, which it formats once for each day.
type timeWriter struct {
	date, rest []formatElement
	dates      dayCache[string]
	scratch    []byte
}

func newTimeWriter(format []formatElement) *timeWriter {
	n, size := 0, 0
	for _, f := range format {
		size += len(f.word) + len(f.text)
		if size > maxCachedPattern || !slices.Contains(datePatterns, f.word) {
			break
		}
		n++
	}
	return &timeWriter{date: format[:n], rest: format[n:]}
}

func (w *timeWriter) write(t time.Time, memory *vector.Arena) string {
	const secondsPerDay = day / second
	_, offset := t.Zone()
	local := t.Unix() + int64(offset)
	days := FloorDiv(local, secondsPerDay)
	clock := local - days*secondsPerDay
	date := w.dates.get(days, func(int64) string { return string(appendElements(w.scratch[:0], w.date, t, clock)) })
	if len(w.rest) == 0 {
		return date
	}
	w.scratch = appendElements(append(w.scratch[:0], date...), w.rest, t, clock)
	return memory.Clone(vector.String(w.scratch))
}

// appendElements formats t, whose local time of day is clock seconds.
func appendElements(b []byte, format []formatElement, t time.Time, clock int64) []byte {
	for i := range format {
		f := &format[i]
		switch padded := !f.fillMode && !f.ordinal; {
		case padded && f.word == "HH24":
			b = appendTwoDigits(b, clock/3600)
		case padded && f.word == "MI":
			b = appendTwoDigits(b, clock/60%60)
		case padded && f.word == "SS":
			b = appendTwoDigits(b, clock%60)
		default:
			b = append(b, f.write(t)...)
		}
	}
	return b
}
