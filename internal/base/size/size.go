// Package size parses and formats sizes as people write them: 512MiB, 1.5 GiB, 64k.
//
// With an i a unit counts by 1024, everywhere. Without one it means what the flag or key has meant since it was
// released, and that differs: see [Decimal] and [Binary]. So texts for people say MiB and GiB.
//
// All functions may be called from any goroutine.
package size

import (
	"fmt"
	"strconv"
	"strings"
)

// Units without an i.
const (
	// Decimal is for what a process may take: --memory of programs, weir beam and weir bench, and WEIR_MEMORY.
	Decimal = 1000
	// Binary is for agents: their keys, variables and flags, and --memory of weir submit.
	Binary = 1024
)

// Parse reads a number of bytes: k, M, G or T, in either case, with or without an i and a B. Without a unit they are bytes. thousand is Decimal or
// Binary.
func Parse(text string, thousand int64) (int64, error) {
	v := strings.TrimSpace(text)
	end := strings.LastIndexAny(v, "0123456789.") + 1
	n, err := strconv.ParseFloat(v[:end], 64)
	if err != nil {
		return 0, fmt.Errorf("%q is not a size such as 512MiB", text)
	}
	unit := strings.TrimSuffix(strings.ToLower(strings.TrimSpace(v[end:])), "b")
	if u, ok := strings.CutSuffix(unit, "i"); ok && u != "" {
		unit = u
		thousand = Binary
	}
	power := strings.Index(" kmgt", unit)
	if unit == "" {
		power = 0
	} else if len(unit) != 1 || power < 1 {
		return 0, fmt.Errorf("%q has an unknown unit: write it as 512MiB", text)
	}
	for range power {
		n *= float64(thousand)
	}
	if !(n >= 0 && n <= 1<<60) {
		return 0, fmt.Errorf("%q is out of range for a size", text)
	}
	return int64(n), nil
}

// Format writes a number of bytes with a binary unit and one decimal place, such as 1.5 GiB.
func Format(n int64) string {
	switch {
	case n >= 1<<30:
		return fmt.Sprintf("%.1f GiB", float64(n)/(1<<30))
	case n >= 1<<20:
		return fmt.Sprintf("%.1f MiB", float64(n)/(1<<20))
	case n >= 1<<10:
		return fmt.Sprintf("%.1f KiB", float64(n)/(1<<10))
	}
	return fmt.Sprintf("%d B", n)
}
