package api

import "math"

// JobHistory is a time series of a job's metrics, as collected by the leader.
type JobHistory struct {
	Job string `json:"job"`
	// Every is the usual interval between two points, in microseconds.
	Every int64 `json:"every"`
	// Points covers the last hour, oldest first.
	Points []JobPoint `json:"points"`
}

// JobPoint holds a job's metrics for the interval that ends at Time.
type JobPoint struct {
	// Time is in microseconds since 1970.
	Time    int64  `json:"time"`
	Attempt uint64 `json:"attempt"`
	Epoch   uint64 `json:"epoch"`
	// Restarts counts the restarts of the job's current version after failures. Upgrades and rescales are not included.
	Restarts int `json:"restarts,omitempty"`
	// RateIn is the number of records per second that the sources emitted, and RateOut the number that the sinks
	// received.
	RateIn  float64 `json:"rate_in"`
	RateOut float64 `json:"rate_out"`
	// Lag is the event-time lag of the slowest sink, in microseconds: the wall-clock time minus its watermark. It is
	// absent without event time and after the end of all input.
	Lag *int64 `json:"lag,omitempty"`
	// Busiest is the fraction of time that the busiest subtask was busy, and Backpressured is the highest fraction of
	// time that tasks were backpressured.
	Busiest       float64 `json:"busiest"`
	Backpressured float64 `json:"backpressured"`
	StateBytes    int64   `json:"state_bytes"`
	// LateRecords is the number of late records of all operators since the attempt began.
	LateRecords int64 `json:"late_records,omitempty"`
	// BadRecords is the number of bad records of all operators since the attempt began.
	BadRecords int64 `json:"bad_records,omitempty"`
	// BacklogRecords is the total backlog of the sources that measure it in records. It is absent if none does.
	BacklogRecords *int64 `json:"backlog_records,omitempty"`
	// BacklogBytes is the total backlog of the sources that measure it in bytes. It is absent if none does.
	BacklogBytes *int64 `json:"backlog_bytes,omitempty"`
	// CDCLag is the highest replication lag of the CDC sources, in microseconds. It is absent if there is none.
	CDCLag *int64 `json:"cdc_lag,omitempty"`
	// RetainedWALBytes is the most WAL that a source's replication slot retains. It is absent if no source has a slot.
	RetainedWALBytes *int64 `json:"retained_wal_bytes,omitempty"`
}

// endOfTime is the watermark at the end of all input.
const endOfTime = math.MaxInt64

// PointOf computes a point from a job's current metrics and the previous ones, which are nil for the first point.
func PointOf(g *JobGraph, s, before *JobStats) JobPoint {
	p := JobPoint{Time: s.Time, Attempt: s.Attempt, Epoch: s.Epoch}
	fed, feeds := map[string]bool{}, map[string]bool{}
	for _, x := range g.Exchanges {
		fed[x.To], feeds[x.From] = true, true
	}
	for _, c := range g.Chains {
		for _, o := range c.Operators {
			fed[o.ID] = fed[o.ID] || o.From != ""
			feeds[o.From] = true
		}
	}
	was := map[string]*OperatorStats{}
	if before != nil && before.Attempt == s.Attempt && before.Time < s.Time {
		for i := range before.Operators {
			was[before.Operators[i].ID] = &before.Operators[i]
		}
	}
	rate := func(o *OperatorStats, now func(*OperatorStats) int64, told float64) float64 {
		if b := was[o.ID]; b != nil && now(o) >= now(b) {
			return float64(now(o)-now(b)) / (float64(s.Time-before.Time) / 1e6)
		}
		return told
	}
	for i := range s.Operators {
		o := &s.Operators[i]
		p.Busiest = max(p.Busiest, o.Busiest)
		p.Backpressured = max(p.Backpressured, o.Backpressured)
		p.StateBytes += o.StateBytes
		p.LateRecords += o.LateRecords
		p.BadRecords += o.BadRecords
		p.BacklogRecords = sumKnown(p.BacklogRecords, o.BacklogRecords)
		p.BacklogBytes = sumKnown(p.BacklogBytes, o.BacklogBytes)
		if o.CDC != nil { // The slots of one server retain the same WAL, so a sum would overstate it.
			p.CDCLag = maxKnown(p.CDCLag, new(o.CDC.Lag))
			p.RetainedWALBytes = maxKnown(p.RetainedWALBytes, o.CDC.RetainedWALBytes)
		}
		if !fed[o.ID] {
			p.RateIn += rate(o, func(o *OperatorStats) int64 { return o.RecordsOut }, o.RateOut)
		}
		if feeds[o.ID] {
			continue
		}
		p.RateOut += rate(o, func(o *OperatorStats) int64 { return o.RecordsIn }, o.RateIn)
		if w := o.Watermark; w != nil && *w > 0 && *w != endOfTime {
			if lag := s.Time - *w; p.Lag == nil || lag > *p.Lag {
				p.Lag = &lag
			}
		}
	}
	return p
}
