package lsm

import "fmt"

// weight watches what a state writes, for what people don't see coming: a value is written whole
// whenever any of it has changed. So large values that change a little cost more with each epoch in
// which they grow, and one that is nearly as large as the memory takes a multiple of it while it is
// written.
type weight struct {
	now, last written // of this epoch, and of the one before
	alike     int     // epochs in a row in which about the same was written
	told      int64   // bytes of an epoch when that was told last
	toldOne   int64   // bytes of the largest value that was told
}

// written is what a state has written in an epoch.
type written struct{ bytes, values, largest int64 }

const (
	// heavy is from how many bytes in an epoch on it matters, and large from how many of a value.
	heavy, large = 4 << 20, 16 << 10
	// alikeFor is how many epochs must be alike.
	alikeFor = 10
	// shareOfOne is the part of the memory that one value may have without a word.
	shareOfOne = 16
)

func (w *weight) add(value int) {
	w.now.bytes += int64(value)
	w.now.values++
	w.now.largest = max(w.now.largest, int64(value))
}

// end ends an epoch. It returns what people should know, if that is news.
func (w *weight) end(memory int64) (news []string) {
	n := w.now
	if n.largest > memory/shareOfOne && n.largest >= 2*w.toldOne {
		w.toldOne = n.largest
		news = append(news, fmt.Sprintf("it has a value of %s, which needs about five times as much memory while it is written, and the memory for state is %s: "+
			"store its parts under separate keys, or increase the memory (--memory)", megabytes(n.largest), megabytes(memory)))
	}
	if n.bytes >= heavy && n.bytes >= large*n.values && 10*max(n.bytes-w.last.bytes, w.last.bytes-n.bytes) <= n.bytes {
		w.alike++
	} else {
		w.alike = 0
	}
	if w.alike >= alikeFor && n.bytes >= 2*w.told {
		w.told = n.bytes
		news = append(news, fmt.Sprintf("it writes %s in each checkpoint, for %d values that hardly change: a value is rewritten completely when any part of it changes. "+
			"Limit the size of the values, or store the additions in a map state, which writes only the entries that have changed", megabytes(n.bytes), n.values))
	}
	w.last, w.now = n, written{}
	return news
}

func megabytes(n int64) string { return fmt.Sprintf("%.1f MB", float64(n)/(1<<20)) }
