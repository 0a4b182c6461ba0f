package postgres

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/weirflow/weir/operator"
)

// column is what the table takes for a field. The server looks at values when they are copied,
// and that is after their epoch was committed: so what can be known before is looked at here, and
// of the rest the server is asked.
type column struct {
	// oid is the column's type, a domain's base type, and staged that of its values in staged files:
	// where it is another one, the commit casts them.
	oid, staged uint32
	// sql is the column's type as SQL says it, with its modifier.
	sql string
	// kind is how the values' binary form is looked at.
	kind valueKind
	// array says that the values are arrays of such.
	array bool
	// longest is the most characters of a text, or bits; 0 is any number. With exact there are no fewer.
	longest int
	exact   bool
	// digits is how many a numeric has at most, and scale how many of them are behind the point; 0
	// digits are any number.
	digits, scale int
	// labels are those of an enum; none for others.
	labels []string
	// full says that NULL is rejected.
	full bool
	// domain says that the column's type has constraints of its own.
	domain bool
	// utf8 says that the database is in it. Others lack characters: sure is the greatest byte of those, in
	// UTF-8, that this one has.
	utf8 bool
	sure byte
	// parse makes a string what pgx can encode; nil where it takes the field as it is.
	parse func(string) (any, error)
}

type valueKind uint8

const (
	asked valueKind = iota // only the server can tell
	plain                  // each value that pgx encodes is taken
	text
	numeric
	single
	bits
	clock
	jsonText
	jsonBinary
)

var (
	errZero  = errors.New("PostgreSQL text cannot contain the NUL character; remove it, or use a bytea column")
	errLabel = errors.New("the column's enum has no such label")
	errNull  = errors.New("the value is NULL, but the column is NOT NULL")
)

// maxBytes is what a value may have at most: a field holds up to 1 GB (PostgreSQL's docs, "Limits").
const maxBytes = 1<<30 - 1

// maxScale is how many digits a numeric has behind its point at most (PostgreSQL's docs, "Numeric Types").
const maxScale = 16383

// check looks at a value in its binary form. It reports whether the server has to be asked, too.
func (c *column) check(b []byte) (ask bool, err error) {
	if len(b) > maxBytes {
		return false, fmt.Errorf("the value has %d bytes, but PostgreSQL accepts at most 1 GB", len(b))
	}
	if c.array {
		ask, err = c.checkEach(b)
	} else {
		ask, err = c.checkOne(b)
	}
	return ask || c.domain, err
}

func (c *column) checkOne(b []byte) (ask bool, err error) {
	switch c.kind {
	case asked:
		return true, nil
	case text:
		return c.checkText(b)
	case numeric:
		return false, c.checkNumeric(b)
	case bits:
		return false, c.checkBits(int(int32(binary.BigEndian.Uint32(b))))
	case clock:
		if at := int64(binary.BigEndian.Uint64(b)); at < 0 || at > 24*3600e6 {
			return false, errors.New("the value is not a time of day")
		}
	case jsonText:
		return c.checkJSON(b, false)
	case jsonBinary:
		return c.checkJSON(b[1:], true) // behind its version
	}
	return false, nil
}

func (c *column) checkText(b []byte) (ask bool, err error) {
	switch {
	case bytes.IndexByte(b, 0) >= 0:
		return false, errZero
	case !utf8.Valid(b):
		return false, errors.New("the value is not valid UTF-8; convert it, or use a bytea column")
	case len(c.labels) > 0 && !slices.Contains(c.labels, string(b)):
		return false, fmt.Errorf("%w: %q", errLabel, operator.Excerpt(string(b), 60))
	}
	ask = !c.utf8 && beyond(b, c.sure)
	if c.longest == 0 || len(b) <= c.longest {
		return ask, nil
	}
	// Spaces beyond the end are cut off by the server.
	if n := utf8.RuneCount(bytes.TrimRight(b, " ")); n > c.longest {
		return false, fmt.Errorf("the value has %d characters, but the column allows %d", n, c.longest)
	}
	return ask, nil
}

func beyond(b []byte, most byte) bool {
	for _, x := range b {
		if x > most {
			return true
		}
	}
	return false
}

// checkEach looks at an array: dimensions, a flag and the type of the elements; the length and
// the first index of each dimension; the elements behind their lengths, which are -1 for NULL.
func (c *column) checkEach(b []byte) (ask bool, err error) {
	at := 12 + 8*int(binary.BigEndian.Uint32(b))
	for at < len(b) {
		n := int(int32(binary.BigEndian.Uint32(b[at:])))
		at += 4
		if n < 0 {
			continue
		}
		also, err := c.checkOne(b[at : at+n])
		if err != nil {
			return false, err
		}
		ask = ask || also
		at += n
	}
	return ask, nil
}

// checkNumeric looks at a number: how many groups of four digits it has, the first one's power of
// 10000, the sign, the digits to be shown behind the point; the groups.
func (c *column) checkNumeric(b []byte) error {
	if n := binary.BigEndian.Uint16(b[6:]); n > maxScale {
		return fmt.Errorf("the value has %d digits after the decimal point, but PostgreSQL allows %d", n, maxScale)
	}
	if c.digits == 0 {
		return nil
	}
	groups := int(binary.BigEndian.Uint16(b))
	first := int(int16(binary.BigEndian.Uint16(b[2:])))
	digit := func(power int) int { // of 10
		i := first - power>>2
		if i < 0 || i >= groups {
			return 0
		}
		return int(binary.BigEndian.Uint16(b[8+2*i:])) / [4]int{1, 10, 100, 1000}[power&3] % 10
	}
	sign := binary.BigEndian.Uint16(b[4:])
	over := sign == 0xd000 || sign == 0xf000 // infinite
	for p := 4*first + 3; p >= c.digits-c.scale && !over; p-- {
		over = digit(p) != 0
	}
	// The server rounds to the scale, and nines become one digit more.
	p := c.digits - c.scale - 1
	for p >= -c.scale && digit(p) == 9 {
		p--
	}
	if over || p < -c.scale && digit(p) >= 5 {
		return fmt.Errorf("the value is too large: the column allows %d digits, of which %d are after the decimal point", c.digits, c.scale)
	}
	return nil
}

func (c *column) checkBits(n int) error {
	if c.longest == 0 || n == c.longest || n < c.longest && !c.exact {
		return nil
	}
	return fmt.Errorf("the value has %d bits, but the column is %s", n, c.sql)
}
