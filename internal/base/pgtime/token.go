package pgtime

import (
	"strings"
	"sync"
	"time"
)

type tokenKind uint8

const (
	endToken      tokenKind = iota
	invalidToken            // a character that no date has
	numberToken             // 5, 20240105, 2024.005
	clockToken              // 10:20:30.5
	compoundToken           // 1/5/2024, Jan-05-2024, 102030-08, America/New_York
	offsetToken             // +05:30
	wordToken               // Jan, PM, EST
)

func isDigit(c byte) bool  { return c-'0' <= 9 }
func isLetter(c byte) bool { return (c|0x20)-'a' < 26 }
func isAlnum(c byte) bool  { return isDigit(c) || isLetter(c) }

// skip returns the first index from i on whose byte is neither in a class nor among some others.
func skip(s string, i int, class func(byte) bool, others string) int {
	for i < len(s) && (class(s[i]) || strings.IndexByte(others, s[i]) >= 0) {
		i++
	}
	return i
}

// at returns a byte of s, or 0 after its end.
func at(s string, i int) byte {
	if i < len(s) {
		return s[i]
	}
	return 0
}

func isSeparator(c byte) bool {
	return c >= '\t' && c <= '\r' || c >= ' ' && c <= '~' && !isAlnum(c) && c != '+' && c != '-' && c != '.'
}

func joinsDate(c byte) bool { return c == '-' || c == '/' || c == '.' }

// nextToken cuts the first token from s.
func nextToken(s string) (kind tokenKind, token, rest string) {
	s = s[skip(s, 0, isSeparator, ""):]
	end := 0
	switch c := at(s, 0); {
	case s == "":
	case isDigit(c):
		kind, end = numericToken(s)
	case isLetter(c):
		kind = wordToken
		end = skip(s, 0, isLetter, "")
		if next := at(s, end); joinsDate(next) || (next == '+' || isDigit(next)) && lookup(keywords(), s[:end]).kind == 0 {
			kind = compoundToken
			end = skip(s, end, isAlnum, "+-/_.:")
		}
	case c == '-' && isLetter(at(s, 1)): // -infinity
		kind = wordToken
		end = skip(s, 1, isLetter, "")
	case c == '+' || c == '-':
		kind = offsetToken
		end = skip(s, len(s)-len(strings.TrimLeft(s[1:], " ")), isDigit, ":.-")
	default:
		kind = invalidToken
	}
	return kind, s[:end], s[end:]
}

// numericToken returns the kind and the length of a token that begins with a digit.
func numericToken(s string) (tokenKind, int) {
	end := skip(s, 0, isDigit, "")
	if at(s, end) == ':' {
		return clockToken, skip(s, end, isDigit, ":.")
	} else if !joinsDate(at(s, end)) {
		return numberToken, end
	}
	joint := s[end : end+1]
	if !isDigit(at(s, end+1)) {
		return compoundToken, skip(s, end, isAlnum, joint)
	}
	end = skip(s, end, isDigit, joint)
	if strings.Count(s[:end], ".") == 1 {
		return numberToken, end
	}
	return compoundToken, end
}

// integer returns the value of one to nine digits, or -1.
func integer(s string) (n int) {
	if s == "" || len(s) > 9 || skip(s, 0, isDigit, "") < len(s) {
		return -1
	}
	for _, c := range []byte(s) {
		n = 10*n + int(c-'0')
	}
	return n
}

type wordKind uint8

const (
	monthWord wordKind = iota + 1
	weekdayWord
	noiseWord
	meridiemWord
	eraWord
	clockPrefix
	julianPrefix
	daylightWord
	midnightWord
	epochWord
	nowWord
	relativeDayWord
	unsupportedWord
)

type keyword struct {
	kind  wordKind
	value int
}

var keywords = sync.OnceValue(func() map[string]keyword {
	all := map[string]keyword{
		"sept": {monthWord, 9}, "tues": {kind: weekdayWord}, "weds": {kind: weekdayWord}, "thur": {kind: weekdayWord}, "thurs": {kind: weekdayWord},
		"at": {kind: noiseWord}, "on": {kind: noiseWord}, "am": {meridiemWord, 0}, "pm": {meridiemWord, 12}, "ad": {kind: eraWord},
		"t": {kind: clockPrefix}, "j": {kind: julianPrefix}, "jd": {kind: julianPrefix}, "julian": {kind: julianPrefix},
		"dst": {kind: daylightWord}, "allballs": {kind: midnightWord}, "epoch": {kind: epochWord}, "now": {kind: nowWord},
		"yesterday": {relativeDayWord, -1}, "today": {relativeDayWord, 0}, "tomorrow": {relativeDayWord, 1},
		"bc": {kind: unsupportedWord}, "infinity": {kind: unsupportedWord}, "-infinity": {kind: unsupportedWord},
	}
	add := func(name string, k keyword) {
		all[strings.ToLower(name)] = k
		all[strings.ToLower(name[:3])] = k
	}
	for m := time.January; m <= time.December; m++ {
		add(m.String(), keyword{monthWord, int(m)})
	}
	for d := time.Sunday; d <= time.Saturday; d++ {
		add(d.String(), keyword{kind: weekdayWord})
	}
	return all
})

// lookup finds a word regardless of its case, and without allocating.
func lookup[T any](in map[string]T, word string) (none T) {
	var lower [10]byte
	if len(word) > len(lower) {
		return none
	}
	for i := range len(word) {
		lower[i] = word[i] | 0x20
	}
	return in[string(lower[:len(word)])]
}
