package kafka

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/retry"
)

// Lost is the offset reset policy: it determines what a source does when the records at its position are no longer in
// the log; see [IfLost].
type Lost uint8

const (
	// LostFails fails the job. This is the default.
	LostFails Lost = iota
	// LostEarliest resumes from the earliest available offset.
	LostEarliest
	// LostLatest resumes from the latest offset, and reads only records that are written from now on.
	LostLatest
)

// IfLost sets what happens when records disappear before they are read, because retention deleted them or the brokers
// lost them. It also applies when the brokers have lost records that were already read and have reassigned their
// offsets to other records, which are then read. Skipped offsets are logged. With [LostEarliest] and [LostLatest] a job
// also continues without a topic that was deleted; to read a new topic of the same name, the job must be restarted from
// scratch.
func IfLost(l Lost) SourceOption { return sourceOption(func(o *sourceOptions) { o.lost = l }) }

// reset is what the client does with an offset that is out of range.
func (l Lost) reset() kgo.Offset {
	switch l {
	case LostEarliest:
		return kgo.NewOffset().AtStart()
	case LostLatest:
		return kgo.NewOffset().AtEnd()
	}
	return kgo.NoResetOffset()
}

// checkEvery is the pause between two tries to look at the topics.
const checkEvery = 250 * time.Millisecond

// check looks at partitions before the first record of them is handed on: whether
// they are of the topic that their positions were taken of, and not of one that has
// got its name since; and whether the positions are in the log. It waits out an
// outage, and ends with ctx. A topic is gone when it has been unknown for a while.
func (r *reader[T]) check(ctx context.Context, ps []position) error {
	admin := kadm.NewClient(r.client)
	topics := topicsOf(ps)
	var since time.Time // a topic is unknown
	for {
		err := r.look(ctx, admin, topics, ps, !since.IsZero() && time.Since(since) >= r.contact())
		if err == nil || ctx.Err() != nil {
			return nil
		}
		if !errors.Is(err, kerr.UnknownTopicOrPartition) {
			since = time.Time{}
		} else if since.IsZero() {
			since = time.Now()
		}
		if f := flow.FailureOf(err); f != nil && !f.Retryable {
			return err
		}
		if retry.Sleep(ctx, checkEvery) != nil {
			return nil
		}
	}
}

// topicsOf names the topics of positions, each once.
func topicsOf(ps []position) []string {
	var topics []string
	seen := map[string]bool{}
	for _, p := range ps {
		if !seen[p.Topic] {
			seen[p.Topic] = true
			topics = append(topics, p.Topic)
		}
	}
	return topics
}

// absent reports whether the broker that was asked does not know a topic. Others may know it,
// if it is new or that broker has just started.
func absent(there kadm.TopicDetails, topic string) bool {
	t, ok := there[topic]
	return !ok || errors.Is(t.Err, kerr.UnknownTopicOrPartition)
}

// look is one try. Unless sure is set, a topic that is absent is a reason to try again.
func (r *reader[T]) look(ctx context.Context, admin *kadm.Client, topics []string, ps []position, sure bool) error {
	ctx, cancel := context.WithTimeout(ctx, r.contact())
	defer cancel()
	there, err := admin.ListTopicsWithInternal(ctx, topics...)
	if err != nil {
		return r.failure("looking up topics", err)
	}
	for _, p := range ps {
		if !sure && !p.unknown && absent(there, p.Topic) {
			return r.failure(fmt.Sprintf("looking up topic %q", p.Topic), kerr.UnknownTopicOrPartition)
		}
	}
	starts, err := admin.ListStartOffsets(ctx, topics...)
	if err != nil {
		return r.failure("listing offsets", err)
	}
	for _, p := range ps {
		if d, ok := there[p.Topic].Partitions[p.Partition]; ok && d.Leader >= 0 {
			r.leaders[d.Leader] = true
		}
	}
	r.lookAhead(ctx, admin, topics, ps, starts)
	r.sizing.Lock()
	if size := r.fetchBytes(max(len(r.leaders), 1)); !r.in.hasUnseen() {
		r.client.UpdateFetchMaxBytes(size, min(size, 1<<20))
	}
	r.sizing.Unlock()
	for _, p := range ps {
		t := there[p.Topic]
		if absent(there, p.Topic) {
			if r.lost != LostFails {
				r.ctx.Log.Warn("kafka: a topic was deleted and is no longer read", "partition", p.partition().String())
				r.in.end(p.partition(), endedGone)
				continue
			}
			return fmt.Errorf("kafka: %s no longer exists on the brokers %q; was the topic deleted? %w",
				p.partition(), r.brokers, &flow.Failure{Domain: flow.DomainExternal, Cause: kerr.UnknownTopicOrPartition})
		}
		if t.Err != nil {
			return r.failure(fmt.Sprintf("looking up topic %q", p.Topic), t.Err)
		}
		if none := (kadm.TopicID{}); t.ID != none && p.ID != none && t.ID != p.ID {
			return flow.CodePositionLost.Wrap(fmt.Errorf("kafka: topic %q was deleted and recreated since the job read it: offset %d of "+
				"%s belongs to the old topic (id %s, now %s): %w", p.Topic, p.Next, p.partition(), kadm.TopicID(p.ID), t.ID,
				&flow.Failure{Domain: flow.DomainExternal, Cause: kerr.InconsistentTopicID}),
				flow.StartFresh.Remedy().Suffix(" to read the new topic"))
		}
		start, ok := starts.Lookup(p.Topic, p.Partition)
		if !ok || start.Err != nil {
			return r.failure(fmt.Sprintf("listing the earliest offset of %s", p.partition()), errors.Join(start.Err, kerr.LeaderNotAvailable))
		}
		if p.Earliest || p.Next >= start.Offset {
			if p.End >= 0 && start.Offset >= p.End {
				r.in.end(p.partition(), endedRest) // all that there was is gone
			}
			continue
		}
		if r.lost == LostFails {
			return lostPosition(p.partition(), &flow.Failure{Domain: flow.DomainExternal, Cause: kerr.OffsetOutOfRange})
		}
		r.in.skip(p.partition(), start.Offset)
		if p.End >= 0 && (r.lost == LostLatest || start.Offset >= p.End) {
			r.in.end(p.partition(), endedRest) // no record may come that would tell so
		}
	}
	return nil
}

func lostPosition(p Partition, f *flow.Failure) error {
	return flow.CodePositionLost.Wrap(fmt.Errorf("kafka: reading %s: the offset to resume from is out of range: records were deleted by "+
		"retention before they were read, or lost by the brokers: %w", p, f),
		flow.StartFresh.Remedy().Suffix(" with another start position, increase the topic's retention, or set kafka.IfLost to continue "+
			"without them"))
}

// cutOff is the error of a log that has lost what was read of it, and has other records there by now.
func cutOff(p Partition, cut *kgo.ErrDataLoss, f *flow.Failure) error {
	return flow.CodePositionLost.Wrap(fmt.Errorf("kafka: reading %s: the brokers have lost the records from offset %d onwards, which "+
		"the job had read up to offset %d, for example after a disk failure or an unclean leader election; other records may now have "+
		"these offsets: %w", p, cut.ResetTo, cut.ConsumedTo, f),
		flow.StartFresh.Remedy().Suffix(", or set kafka.IfLost to continue from offset %d", cut.ResetTo))
}
