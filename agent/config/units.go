package config

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/weirflow/weir/internal/base/size"
)

// Size is a number of bytes, written with a unit: 64MB and 64MiB are the same, 2^26.
type Size int64

// ParseSize parses a size. It rejects a number without a unit, other than 0, because that is ambiguous.
func ParseSize(s string) (Size, error) {
	text := strings.TrimSpace(s)
	if n, err := size.Parse(text, size.Binary); err == nil && (text == "0" || !strings.ContainsAny(text[len(text)-1:], "0123456789.")) {
		return Size(n), nil
	}
	return 0, fmt.Errorf("%q must be a size with its unit, such as 512MiB or 2GiB", s)
}

// String formats the size for ParseSize.
func (s Size) String() string {
	if s == 0 {
		return "0"
	}
	n, unit := int64(s), 0
	for unit < 4 && n%size.Binary == 0 {
		n = n / size.Binary
		unit++
	}
	return strconv.FormatInt(n, 10) + []string{"B", "KiB", "MiB", "GiB", "TiB"}[unit]
}

// Duration is a length of time, written with a unit: 150ms, 3s.
type Duration time.Duration

// ParseDuration parses a duration.
func ParseDuration(s string) (Duration, error) {
	d, err := time.ParseDuration(strings.TrimSpace(s))
	if err != nil {
		return 0, fmt.Errorf("%q must be a time with its unit, such as 150ms or 3s", s)
	}
	return Duration(d), nil
}

// String formats the duration for ParseDuration.
func (d Duration) String() string { return time.Duration(d).String() }
