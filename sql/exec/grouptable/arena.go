package grouptable

import "github.com/weirflow/weir/internal/base/vector"

// arena stores strings in pages that never move.
type arena struct {
	pages [][]byte
	used  int // the number of pages in use
	end   int // the number of bytes in use in the last of these
	// places has the page of each string in its upper half, and the offset in its lower half.
	places []uint64
	bytes  int64
	sink   byte // keeps the loads of warm from being optimised away
}

// Pages double in size from minPage, maxPageDoublings times.
const (
	minPage          = 256
	maxPageDoublings = 10
)

func (a *arena) append(texts []string) {
	places := extend(&a.places, len(texts))
	for i, s := range texts {
		places[i] = a.store(s)
		a.bytes += int64(len(s))
	}
}

func (a *arena) store(s string) (place uint64) {
	if a.used == 0 || a.end+len(s) > len(a.pages[a.used-1]) {
		a.turnPage(len(s))
	}
	place = uint64(a.used-1)<<32 | uint64(a.end)
	a.end += copy(a.pages[a.used-1][a.end:], s)
	return place
}

func (a *arena) turnPage(need int) {
	if a.used == len(a.pages) {
		a.pages = append(a.pages, nil)
	}
	if size := max(need, minPage<<min(a.used, maxPageDoublings)); len(a.pages[a.used]) < size {
		a.pages[a.used] = make([]byte, size)
	}
	a.used++
	a.end = 0
}

func (a *arena) text(i int, length int64) string {
	place := a.places[i]
	return vector.String(a.pages[place>>32][uint32(place):][:length])
}

// warm loads the first two cache lines of some strings of a large arena. Unlike those of comparisons, these cache misses
// overlap.
func (a *arena) warm(ids []int32) {
	const cachedBytes, line = 512 << 10, 64
	if a.bytes <= cachedBytes {
		return
	}
	var sum byte
	for _, id := range ids {
		place := a.places[id]
		page := a.pages[place>>32]
		offset := int(uint32(place))
		sum += page[min(offset, len(page)-1)] + page[min(offset+line, len(page)-1)]
	}
	a.sink = sum
}

// reset keeps the pages, except those of very long strings.
func (a *arena) reset() {
	for i, page := range a.pages[:a.used] {
		if len(page) > minPage<<maxPageDoublings {
			a.pages[i] = nil
		}
	}
	*a = arena{pages: a.pages, places: a.places[:0]}
}
