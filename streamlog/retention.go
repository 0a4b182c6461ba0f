package streamlog

import (
	"context"
	"errors"
	"math"
	"slices"
)

// expiry says where retention cuts a partition: at the offset start or, if within is set, at a batch of that span.
type expiry struct {
	start  int64
	within span
	// A batch expires if it was appended before cutoff, or if it is wholly among the span's first excess bytes.
	cutoff, excess int64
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
			e.excess += int64(p.spans[i].Bytes)
		}
	}
	for _, s := range p.spans {
		if s.LastAppend >= e.cutoff && int64(s.Bytes) > e.excess {
			if s.FirstAppend < e.cutoff || e.excess > 0 {
				e.within = s
			}
			break
		}
		e.start, e.excess = s.End, max(e.excess, 0)-int64(s.Bytes)
	}
	return e
}

// refine returns the new start offset, given the index of the span within.
func (e expiry) refine(x index) int64 {
	for i := range x.len() {
		at := x.at(i)
		if at.appendTime >= e.cutoff && int64(at.size) > e.excess {
			break
		}
		e.start, e.excess = max(e.start, at.end()), max(e.excess, 0)-int64(at.size)
	}
	return e.start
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
		for p := range s.allPartitions() {
			policy := s.streams[p.id.Stream].policy
			if e := p.expiry(policy, now); e.start > p.Start || e.within.file != nil {
				candidates = append(candidates, candidate{trim{p.id, p.Start, now}, e})
				policies[p.id.Stream] = policy
			}
		}
	})
	r := l.NewReader()
	defer r.Close()
	var trims []trim
	for _, c := range candidates {
		var x index
		if c.expiry.within.file != nil {
			var err error
			if x, err = r.readIndex(c.expiry.within); err != nil && !errors.Is(err, ErrCorrupt) && !errors.Is(err, ErrBucket) {
				return err // a span whose index is unreadable expires later, as a whole
			}
		}
		if start := c.expiry.refine(x); start > c.Start {
			trims = append(trims, trim{c.Partition, start, now})
		}
	}
	return l.execute(ctx, func(s *state) (*command, error) {
		trims = slices.DeleteFunc(trims, func(t trim) bool {
			st := s.streams[t.Partition.Stream]
			return st == nil || st.policy != policies[st.Number] // a user has just changed the retention
		})
		for i, t := range trims {
			p := s.partition(t.Partition)
			p.expired = min(t.Start, s.exportedEnd(p))
			trims[i].Start = p.expired
		}
		trims = slices.DeleteFunc(trims, func(t trim) bool { return t.Start <= s.partition(t.Partition).Start })
		if len(trims) == 0 {
			return nil, nil
		}
		return &command{Trim: trims}, nil
	})
}
