package sourcetest

import (
	"maps"
	"slices"
)

// Values returns the values that were read, in order.
func (j *Job[T]) Values() []T {
	var vs []T
	for _, r := range j.Records {
		vs = append(vs, r.Value)
	}
	return vs
}

// BySplit returns the values that were read from each split, in order.
func (j *Job[T]) BySplit() map[string][]T {
	m := map[string][]T{}
	for _, r := range j.Records {
		m[r.Split] = append(m[r.Split], r.Value)
	}
	return m
}

// unfinished are the splits that were dealt and not read to their ends.
func (j *Job[T]) unfinished() []string {
	var ids []string
	for _, r := range j.readers {
		ids = append(ids, slices.Sorted(maps.Keys(r.splits))...)
	}
	return ids
}
