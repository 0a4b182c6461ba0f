package sqllogic

import (
	"cmp"
	"crypto/md5"
	"encoding/hex"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// alike compares rows with the expected result, which has a row in each line, a value in each line, or a hash of all values.
func (r *Record) alike(got [][]string) bool {
	sorted := r.word(2) == "rowsort"
	// Without ORDER BY, any order is correct.
	return r.alikeIn(got, sorted) || !strings.Contains(strings.ToLower(r.Text), "order by") && r.alikeIn(got, true)
}

func (r *Record) alikeIn(got [][]string, sorted bool) bool {
	byValue := r.word(2) == "valuesort"
	types := r.word(1)
	var lines, values []string
	for _, row := range got {
		cells := slices.Clone(row)
		for i, c := range cells {
			if c == "" {
				cells[i] = "(empty)"
			}
		}
		lines = append(lines, strings.Join(cells, "\x00"))
	}
	if sorted {
		slices.Sort(lines)
	}
	for _, l := range lines {
		for i, c := range strings.Split(l, "\x00") {
			f, err := strconv.ParseFloat(c, 64)
			switch {
			case err != nil || i >= len(types):
			case types[i] == 'I':
				c = strconv.FormatInt(int64(f), 10)
			case types[i] == 'R':
				c = strconv.FormatFloat(f, 'f', 3, 64)
			}
			values = append(values, c)
		}
	}
	if byValue {
		slices.Sort(values)
	}
	if len(r.Want) == 1 && strings.Contains(r.Want[0], " values hashing to ") {
		sum := md5.Sum([]byte(strings.Join(values, "\n") + "\n"))
		return r.Want[0] == fmt.Sprintf("%d values hashing to %s", len(values), hex.EncodeToString(sum[:]))
	}
	want := slices.Clone(r.Want)
	if len(want) == len(values) && slices.Equal(want, values) {
		return true
	}
	if sorted {
		slices.Sort(want)
		slices.SortFunc(lines, func(a, b string) int {
			return cmp.Compare(strings.ReplaceAll(a, "\x00", " "), strings.ReplaceAll(b, "\x00", " "))
		})
	}
	return slices.EqualFunc(want, lines, same)
}

// same compares two rows word by word: numbers by their value, and times and booleans as either engine writes them.
func same(want, got string) bool {
	w := strings.Fields(want)
	g := strings.Fields(strings.ReplaceAll(got, "\x00", " "))
	if len(w) != len(g) {
		return false
	}
	for i := range w {
		if w[i] == g[i] || w[i] == "t" && g[i] == "true" || w[i] == "f" && g[i] == "false" || strings.TrimSuffix(w[i], ":00") == g[i] {
			continue
		}
		x, xErr := strconv.ParseFloat(w[i], 64)
		y, yErr := strconv.ParseFloat(g[i], 64)
		if xErr != nil || yErr != nil || math.Abs(x-y) > 1e-9*math.Max(math.Abs(x), math.Abs(y)) {
			return false
		}
	}
	return true
}
