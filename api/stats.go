package api

import (
	"cmp"
	"slices"
)

// JobStats holds the current metrics of a job.
type JobStats struct {
	Job string `json:"job"`
	// Time is when the metrics were collected, in microseconds since 1970.
	Time      int64           `json:"time"`
	Attempt   uint64          `json:"attempt"`
	Epoch     uint64          `json:"epoch"`
	Operators []OperatorStats `json:"operators"`
	// Final is true for an ended job. Only the record counts are set then, and Time is when the job ended.
	Final bool `json:"final,omitempty"`
	// Mode is streaming or batch.
	Mode string `json:"mode,omitempty"`
	// CheckpointPending is the age of the oldest pending checkpoint, in microseconds.
	CheckpointPending int64 `json:"checkpoint_pending,omitempty"`
	// Counters are the user-defined counters by name, summed over the job's current executors. Each executor counts
	// from its start.
	Counters map[string]uint64 `json:"counters,omitempty"`
}

// OperatorStats holds the metrics of one operator, aggregated over its subtasks.
type OperatorStats struct {
	ID          string `json:"id"`
	Name        string `json:"name"`
	Parallelism int    `json:"parallelism"`
	// RecordsIn and RecordsOut are counted from the start of the attempt.
	RecordsIn  int64 `json:"records_in"`
	RecordsOut int64 `json:"records_out"`
	// RateIn and RateOut are in records per second since the metrics were last requested or, for the first request,
	// since the attempt started.
	RateIn  float64 `json:"rate_in"`
	RateOut float64 `json:"rate_out"`
	// Busy, Idle and Backpressured are the fractions of the same interval, from 0 to 1, spent processing, waiting for
	// input, and waiting for downstream tasks. They are measured per task, so all operators of a chain have the same
	// values.
	Busy          float64 `json:"busy"`
	Idle          float64 `json:"idle"`
	Backpressured float64 `json:"backpressured"`
	// Busiest is the highest Busy value of any subtask.
	Busiest float64 `json:"busiest"`
	// SelfBusy is the share of time spent in this operator without the rest of its chain, over at least the last 5
	// seconds. Programs built with older releases do not report it.
	SelfBusy float64 `json:"self_busy,omitempty"`
	// InCall is the longest time that a subtask has spent in its current call of this operator, in microseconds, if that
	// is a second or more.
	InCall int64 `json:"in_call,omitempty"`
	// Watermark is the minimum watermark of all subtasks, in microseconds since 1970. It is absent while the watermark
	// of any subtask is unknown, and 9223372036854775807 after the end of all input.
	Watermark *int64 `json:"watermark,omitempty"`
	// StateBytes is the size of the operator's keyed state at the last barrier, in memory plus on local disk. Data that
	// is in both is counted twice.
	StateBytes int64 `json:"state_bytes"`
	// LateRecords counts the records that arrived after the watermark and any allowed lateness, since the attempt began.
	LateRecords int64 `json:"late_records,omitempty"`
	// BadRecords counts the records that were skipped or sent to the dead-letter output, since the attempt began.
	BadRecords int64 `json:"bad_records,omitempty"`
	// BacklogRecords is the number of records that a source has not processed yet, such as Kafka's consumer lag. It is
	// absent if the source does not measure its backlog in records.
	BacklogRecords *int64 `json:"backlog_records,omitempty"`
	// BacklogBytes is the number of bytes that a source has not processed yet, such as PostgreSQL's replication slot
	// lag. It is absent if the source does not measure its backlog in bytes.
	BacklogBytes *int64 `json:"backlog_bytes,omitempty"`
	// CDC is present for a source of change data capture.
	CDC *CDCStats `json:"cdc,omitempty"`
	// Partitions is present for an unbounded source with watermarks.
	Partitions *PartitionWatermarks `json:"partitions,omitempty"`
	// Kind is the type of the operator, and Chain is the id of the chain that contains it.
	Kind  string `json:"kind,omitempty"`
	Chain string `json:"chain,omitempty"`
	// Bottleneck reports that the operator limits the job's throughput: its chain is saturated or causes backpressure,
	// and this operator uses most of the chain's time.
	Bottleneck bool `json:"bottleneck,omitempty"`
	// HeldBy is the id of the upstream source with the lowest watermark, which holds back this operator's watermark. It
	// is empty if the job has only one source.
	HeldBy string `json:"held_by,omitempty"`
}

// MergeStats combines the JobStats of a job's executors, given in any order. Counts, rates, parallelism and sizes are
// summed, time fractions are weighted by parallelism, watermarks take the minimum, and Busiest takes the maximum. An
// executor that is still on an older attempt is ignored, because it has none of the latest attempt's tasks.
//
// Operators are in the order of the executor that lists the most. A coordinator lists all.
func MergeStats(of []JobStats) JobStats {
	var m JobStats
	for i := range of {
		m.Attempt = max(m.Attempt, of[i].Attempt)
	}
	var newest []*JobStats
	for i := range of {
		if of[i].Attempt == m.Attempt {
			newest = append(newest, &of[i])
		}
	}
	slices.SortStableFunc(newest, func(a, b *JobStats) int { return len(b.Operators) - len(a.Operators) })
	m.Operators = []OperatorStats{}
	at := map[string]int{}
	for _, s := range newest {
		m.Job = s.Job
		m.Time = max(m.Time, s.Time)
		m.Epoch = max(m.Epoch, s.Epoch)
		m.CheckpointPending = max(m.CheckpointPending, s.CheckpointPending)
		for name, n := range s.Counters {
			if m.Counters == nil {
				m.Counters = map[string]uint64{}
			}
			m.Counters[name] += n
		}
		for i := range s.Operators {
			o := &s.Operators[i]
			k, known := at[o.ID]
			if !known {
				k = len(m.Operators)
				at[o.ID] = k
				m.Operators = append(m.Operators, OperatorStats{ID: o.ID, Name: o.Name})
			}
			m.Operators[k].add(o)
		}
	}
	return m
}

// add takes further subtasks in.
func (s *OperatorStats) add(o *OperatorStats) {
	if o.Parallelism == 0 {
		return // none: its watermark is not unknown, there is none to know
	}
	switch {
	case s.Parallelism == 0 && o.Watermark != nil:
		w := *o.Watermark
		s.Watermark = &w
	case o.Watermark == nil:
		s.Watermark = nil
	case s.Watermark != nil:
		*s.Watermark = min(*s.Watermark, *o.Watermark)
	}
	a, b := float64(s.Parallelism), float64(o.Parallelism)
	mean := func(x *float64, y float64) { *x = (*x*a + y*b) / (a + b) }
	mean(&s.Busy, o.Busy)
	mean(&s.Idle, o.Idle)
	mean(&s.Backpressured, o.Backpressured)
	mean(&s.SelfBusy, o.SelfBusy)
	s.Busiest = max(s.Busiest, o.Busiest)
	s.InCall = max(s.InCall, o.InCall)
	s.Parallelism += o.Parallelism
	s.RecordsIn += o.RecordsIn
	s.RecordsOut += o.RecordsOut
	s.RateIn += o.RateIn
	s.RateOut += o.RateOut
	s.StateBytes += o.StateBytes
	s.LateRecords += o.LateRecords
	s.BadRecords += o.BadRecords
	s.BacklogRecords = sumKnown(s.BacklogRecords, o.BacklogRecords)
	s.BacklogBytes = sumKnown(s.BacklogBytes, o.BacklogBytes)
	s.CDC = MergeCDCStats(s.CDC, o.CDC)
	s.Partitions = MergePartitionWatermarks(s.Partitions, o.Partitions)
}

// sumKnown returns the sum of those values that are not nil, or nil if both are nil. It changes neither.
func sumKnown(a, b *int64) *int64 {
	if a == nil || b == nil {
		return cmp.Or(a, b)
	}
	return new(*a + *b)
}
