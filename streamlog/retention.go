package streamlog

import (
	"context"
	"math"
	"slices"
)

// expiry says where retention cuts a partition: at the offset start or, if within is set, at a batch of that span.
type expiry struct {
	start  int64
	within span
	// A batch expires if it was appended before cutoff, or if it is wholly among the span's first excess bytes.
	cutoff, excess int64
	// oldest is at most the append time of the first batch that remains, or 0.
	oldest int64
}

// expiry applies a retention policy to whole spans. As in Kafka, a partition keeps at least retention.bytes.
func (p *partition) expiry(policy policy, now int64) expiry {
	e := expiry{start: p.Start, cutoff: math.MinInt64}
	if policy.retentionMillis >= 0 {
		e.cutoff = now - min(policy.retentionMillis, now)
	}
	if p.AppendTime < e.cutoff {
		return expiry{start: p.End}
	}
	if policy.retentionBytes >= 0 {
		e.excess = -policy.retentionBytes
		for i := range p.spans {
			e.excess += p.spans[i].Bytes
		}
	}
	return e.across(p.spans)
}

// across advances over the spans that expire as a whole.
func (e expiry) across(spans []span) expiry {
	e.within = span{}
	e.oldest = 0
	for _, s := range spans {
		if s.LastAppend >= e.cutoff && s.Bytes > e.excess {
			if s.FirstAppend < e.cutoff || e.excess > 0 {
				e.within = s
			}
			e.oldest = s.FirstAppend
			break
		}
		e.start, e.excess = s.End, max(e.excess, 0)-s.Bytes
	}
	return e
}

// refine returns the new start offset, and the append time of the batch there, or 0. After an error, the offset is that of
// the span that could not be read, which expires later as a whole.
func (e expiry) refine(r *Reader) (start, appendTime int64, _ error) {
	for e.within.isReference() {
		children, err := r.children(e.within, e.start)
		if err != nil {
			return e.start, 0, err
		}
		if e.excess > 0 { // the two totals differ in the deleted batches that they include
			e.excess += referenceTo(e.within.pack, children).Bytes - e.within.Bytes
		}
		e = e.across(children)
	}
	if !e.within.exists() {
		return e.start, e.oldest, nil
	}
	x, err := r.readIndex(e.within)
	for i := range x.len() {
		at := x.at(i)
		if at.appendTime >= e.cutoff && int64(at.size) > e.excess {
			return e.start, at.appendTime, nil
		}
		e.start, e.excess = max(e.start, at.end()), max(e.excess, 0)-int64(at.size)
	}
	return e.start, 0, err
}

// retained is a search of retention that has found nothing to delete. Repeating it would read from the bucket in each run.
type retained struct{ start, excess, appendTime int64 }

func (r retained) answers(e expiry) bool {
	return r.appendTime != 0 && r.start == e.start && r.excess == max(e.excess, 0) && r.appendTime >= e.cutoff
}

// applyRetention advances the start offsets of all partitions.
func (l *Log) applyRetention(ctx context.Context) error {
	type candidate struct {
		trim
		expiry expiry
	}
	var candidates []candidate
	policies := map[uint32]policy{}
	now, _ := l.clock.read()
	l.inspect(func(s *state) {
		for p := range s.streamPartitions() {
			if !p.leads() {
				continue
			}
			policy := s.streams[p.id.Stream].policy
			if e := p.expiry(policy, now); e.start > p.Start || e.within.exists() {
				candidates = append(candidates, candidate{trim{p.id, p.Start, now}, e})
				policies[p.id.Stream] = policy
			}
		}
	})
	r := l.newBackgroundReader()
	defer r.Close()
	var trims []trim
	earlier := l.retained
	l.retained = map[partitionID]retained{}
	for _, c := range candidates {
		if known := earlier[c.Partition]; known.answers(c.expiry) {
			l.retained[c.Partition] = known
			continue
		}
		start, appendTime, err := c.expiry.refine(r)
		if err := r.tolerate(err); err != nil {
			return err
		}
		if start > c.Start {
			trims = append(trims, trim{c.Partition, start, now})
		} else if c.expiry.within.isReference() {
			l.retained[c.Partition] = retained{start, max(c.expiry.excess, 0), appendTime}
		}
	}
	overdue := map[string]string{}
	wanted := false
	err := l.execute(ctx, func(s *state) (*command, error) {
		trims = slices.DeleteFunc(trims, func(t trim) bool {
			st := s.streams[t.Partition.Stream]
			return st == nil || st.policy != policies[st.Number] || !s.partition(t.Partition).leads() // it has just been altered, or moved
		})
		for i, t := range trims {
			p := s.partition(t.Partition)
			held := s.heldFrom(p)
			if p.expired > held { // The previous run has asked for these records.
				overdue[s.streams[p.id.Stream].Name] = s.holdersBefore(p, p.expired)
			}
			p.overdue = p.expired
			p.expired = min(t.Start, s.exportedEnd(p))
			if p.expired > held {
				wanted = true
			}
			trims[i].Start = min(p.expired, held)
		}
		trims = slices.DeleteFunc(trims, func(t trim) bool { return t.Start <= s.partition(t.Partition).Start })
		if len(trims) == 0 {
			return nil, nil
		}
		return &command{Trim: trims}, nil
	})
	if wanted {
		l.wakeHolders(ctx)
	}
	for name, holders := range overdue {
		l.o.Log.Warn("retention waits for the SQL server to copy expired records", "stream", name, "holders", holders)
	}
	return err
}
