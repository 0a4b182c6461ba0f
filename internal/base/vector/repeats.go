package vector

import (
	"unsafe"

	"github.com/weirflow/weir/table"
)

// LongTexts is the size of the strings of one vector beyond which they must not be copied row by row. A join or a
// set-returning function may repeat a long string in every row, which takes no memory until then.
const LongTexts = 2 << 20

// Deduplicate returns the strings that do not share their bytes with an earlier one, and the index of each string among
// them. It does not read the bytes.
func Deduplicate(all []string) (distinct []string, codes []int32) {
	type place struct {
		start  *byte
		length int
	}
	known := map[place]int32{}
	codes = make([]int32, len(all))
	for i, s := range all {
		at := place{unsafe.StringData(s), len(s)}
		code, found := known[at]
		if !found {
			code = int32(len(distinct))
			known[at] = code
			distinct = append(distinct, s)
		}
		codes[i] = code
	}
	return distinct, codes
}

func areLong(all []string) bool {
	var size int64
	for _, s := range all {
		size += int64(len(s))
	}
	return size > LongTexts
}

// OwnTexts is like [table.Own], but long strings that share their bytes also share their copy.
func OwnTexts(all []string) {
	if !areLong(all) {
		table.Own(all)
		return
	}
	distinct, codes := Deduplicate(all)
	table.Own(distinct)
	for i, code := range codes {
		all[i] = distinct[code]
	}
}
