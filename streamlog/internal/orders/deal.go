package orders

import (
	"cmp"
	"slices"
)

// Candidate is a shard that may receive new partitions.
type Candidate struct {
	Shard Shard
	// Load is in bytes per second.
	Load float64
	// Partitions is the number of partitions that it leads, and OfStream that of the stream in question.
	Partitions, OfStream int
}

// minExpectedLoad keeps a trickle of requests from outweighing the numbers of partitions.
const minExpectedLoad = 16 << 10

// Deal chooses the shards of n new partitions of one stream. There must be a candidate.
//
// The stream is spread as evenly as possible, and the remainder goes to the shards with the least load. Each partition
// also counts with the mean load, or else all streams that are created before their producers start would go to one shard.
func Deal(candidates []Candidate, n int) []Shard {
	var load, partitions float64
	for _, c := range candidates {
		load += c.Load
		partitions += float64(c.Partitions)
	}
	expected := max(load/max(partitions, 1), minExpectedLoad)
	weight := func(c Candidate) float64 { return c.Load + expected*float64(c.Partitions) }
	candidates = slices.Clone(candidates)
	dealt := make([]Shard, 0, n)
	for len(dealt) < n {
		slices.SortFunc(candidates, func(a, b Candidate) int {
			return cmp.Or(cmp.Compare(a.OfStream, b.OfStream), cmp.Compare(weight(a), weight(b)), cmp.Compare(a.Shard, b.Shard))
		})
		fewest := candidates[0].OfStream
		for i := 0; i < len(candidates) && candidates[i].OfStream == fewest && len(dealt) < n; i++ {
			dealt = append(dealt, candidates[i].Shard)
			candidates[i].OfStream++
			candidates[i].Partitions++
		}
	}
	return dealt
}
