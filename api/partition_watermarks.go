package api

import (
	"cmp"
	"fmt"
)

// PartitionWatermarks is the range of the watermarks of a source's partitions that are not idle.
type PartitionWatermarks struct {
	// Slowest names the partition with the lowest watermark.
	Slowest string `json:"slowest"`
	// Lowest is the watermark of that partition, in microseconds since 1970. It is absent if the partition has had no record.
	Lowest *int64 `json:"lowest,omitempty"`
	// Highest is the highest watermark. It is absent if no partition has had a record.
	Highest *int64 `json:"highest,omitempty"`
}

// MergePartitionWatermarks combines the ranges of two subtasks, either of which may be nil. It changes neither.
func MergePartitionWatermarks(a, b *PartitionWatermarks) *PartitionWatermarks {
	if a == nil || b == nil {
		return cmp.Or(a, b)
	}
	before := func(x, y *int64) bool { return y != nil && (x == nil || *x < *y) }
	merged := *a
	if before(b.Lowest, a.Lowest) {
		merged.Slowest = b.Slowest
		merged.Lowest = b.Lowest
	}
	if before(a.Highest, b.Highest) {
		merged.Highest = b.Highest
	}
	return &merged
}

const idleTimeoutHint = "give the source an idle timeout: 'scan.watermark.idle-timeout' in SQL, or WithIdle in Go."

// Finding reports a partition that holds back the watermark of a source. It returns nil if there is none, or if p is nil.
func (p *PartitionWatermarks) Finding(source string) *Finding {
	if p == nil || p.Highest == nil || p.Lowest != nil && *p.Highest-*p.Lowest < heldBack {
		return nil
	}
	reason := "it has had no record"
	if p.Lowest != nil {
		reason = fmt.Sprintf("its event time is %s behind that of other partitions", span(*p.Highest-*p.Lowest))
	}
	return &Finding{Kind: "held", Text: fmt.Sprintf("Partition %s holds back the watermark of source %s: %s.", p.Slowest, source, reason),
		Hint: "If a partition can be idle, " + idleTimeoutHint}
}

// heldByPartition returns the first such finding of a job.
func heldByPartition(s *JobStats) *Finding {
	for i := range s.Operators {
		o := &s.Operators[i]
		if f := o.Partitions.Finding(o.Name); f != nil {
			f.Operator = o.ID
			return f
		}
	}
	return nil
}
