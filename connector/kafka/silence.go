package kafka

import (
	"context"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// asking is whether the brokers are being asked for records. While the inbox is full they are not, and
// nobody knows what partitions have.
type asking struct {
	since time.Time // the client has had nothing since then, and asks; zero: it is not waited for
	last  time.Time // when it last had nothing more
	polls int       // that took all that the client had
	left  bool      // the last poll did not
	// interrupt ends the current poll, so that a new partition is checked even if no record arrives.
	interrupt context.CancelFunc
}

// there is what a partition had when reading began.
type there struct {
	known bool
	end   int64 // the offset behind the last record
	polls int   // asking.polls at that time
}

// endPolls and endWait are how long a partition is believed to have records up to the end that it had
// when reading began. The last ones may be gone, by compaction say, so that nothing is fetched of them.
const (
	endPolls = 100
	endWait  = 10 * time.Second
)

// ask notes that the client is asked for records.
func (in *inbox) ask(interrupt context.CancelFunc) {
	in.mu.Lock()
	in.mu.interrupt = interrupt
	if len(in.mu.fresh) > 0 {
		interrupt()
	}
	if !in.mu.left {
		in.mu.since = time.Now()
	}
	in.mu.Unlock()
}

// asked notes that what it gave has been put; all says that it has nothing more.
func (in *inbox) asked(all bool) {
	in.mu.Lock()
	in.mu.since = (time.Time{})
	in.mu.left = !all
	if all {
		in.mu.last = time.Now()
		in.mu.polls++
	}
	in.mu.Unlock()
}

// lookAhead notes where partitions end now. One that does not tell is believed to have more, see endPolls.
func (r *reader[T]) lookAhead(ctx context.Context, admin *kadm.Client, topics []string, ps []position, starts kadm.ListedOffsets) {
	list := admin.ListCommittedOffsets
	if r.uncommitted {
		list = admin.ListEndOffsets
	}
	ends, _ := list(ctx, topics...)
	r.in.mu.Lock()
	defer r.in.mu.Unlock()
	for _, p := range ps {
		q := r.in.mu.queues[p.partition()]
		if q == nil {
			continue
		}
		q.there = there{known: true, polls: r.in.mu.polls}
		start, _ := starts.Lookup(p.Topic, p.Partition)
		end, ok := ends.Lookup(p.Topic, p.Partition)
		switch {
		case !ok || end.Err != nil:
			q.there.end = math.MaxInt64
		case end.Offset > start.Offset:
			q.there.end = end.Offset
		}
	}
}

// Empty reports for how long nobody has looked whether a partition has more records than were read;
// see operator.FetchReader.
func (r *reader[T]) Empty(split string) (unseen time.Duration, ok bool) {
	for _, o := range r.open {
		if o.id == split {
			return r.in.empty(o.partition(), o.Next, o.at < len(o.chunk.records))
		}
	}
	return 0, true
}

func (in *inbox) empty(p Partition, next int64, inHand bool) (unseen time.Duration, ok bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	q := in.mu.queues[p]
	switch {
	case q == nil:
		return 0, true // it is at its end
	case inHand || len(q.chunks) > 0 || !q.there.known:
		return 0, false
	case next < q.there.end && in.mu.polls-q.there.polls < endPolls && (in.mu.since.IsZero() || time.Since(in.mu.since) < endWait):
		return 0, false
	case !q.since.IsZero():
		return time.Since(q.since), true // its broker refuses
	case !in.mu.since.IsZero():
		return 0, true
	}
	return time.Since(in.mu.last), true
}
