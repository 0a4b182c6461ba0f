package join

import "math/rand/v2"

// duplicateSampler chooses the rows of an append-only input for which a side looks for an equal row. That search costs
// many times as much as an append, and most inputs have no duplicates. The side therefore checks a sample of the rows,
// and all of them for as long as it keeps finding duplicates.
//
// Rows are skipped only after a check that has added an entry. That happens once for each distinct row and maxPlain times
// for each key, so the state stays bounded however often rows are repeated.
type duplicateSampler struct {
	checks int // the number of rows to check before the next gap
	gap    int // the number of rows to skip
	// random varies the gaps, so that they cannot fall into step with a periodic input.
	random rand.PCG
}

const (
	initialChecks      = 256
	checksPerDuplicate = 128
	maxChecks          = 16 << 10
	maxGap             = 256
)

func newDuplicateSampler() duplicateSampler { return duplicateSampler{checks: initialChecks} }

// skip returns how many of the next n rows are not checked. If it returns 0, the caller checks a row and calls record.
func (d *duplicateSampler) skip(n int) int {
	n = min(n, d.gap)
	d.gap -= n
	return n
}

// record takes the result of a check.
func (d *duplicateSampler) record(duplicate bool) {
	switch {
	case duplicate:
		d.checks = min(d.checks+checksPerDuplicate, maxChecks)
	case d.checks > 0:
		d.checks--
	default:
		d.gap = int(d.random.Uint64() % maxGap)
	}
}
