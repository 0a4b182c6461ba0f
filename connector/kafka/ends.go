package kafka

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/flow"
)

// A split is at its end when the record before its end was read, or one behind that. There may be neither:
// the last records are of a transaction that was aborted, or were compacted away, and all behind them belongs
// to a transaction that is open; or retention has deleted them while others were read. Then nothing is fetched
// any more, and nobody tells. So a partition that has brought nothing for a while is asked.

// rest is since when a partition has brought nothing, and after how long it is asked for the rest.
type rest struct {
	since time.Time
	wait  time.Duration
}

// restWait is the first wait and restMost the longest: each time that there is something left doubles it.
const (
	restWait = time.Second
	restMost = 30 * time.Second
)

// resting gives the partitions that are to be asked, at the offsets that they were fetched to.
func (in *inbox) resting() []position {
	in.mu.Lock()
	defer in.mu.Unlock()
	var ps []position
	for _, q := range in.mu.queues {
		if q.opened.End < 0 || q.paused || q.ended != endedNot || q.bytes > 0 || time.Since(q.rest.since) < q.rest.wait {
			continue
		}
		q.rest = rest{since: time.Now(), wait: min(2*q.rest.wait, restMost)}
		p := q.opened
		p.Next = q.next
		ps = append(ps, p)
	}
	return ps
}

// untouched reports whether nothing was fetched of a partition yet.
func (in *inbox) untouched(p Partition) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	q := in.mu.queues[p]
	return q != nil && q.next == q.opened.Next
}

// endWatch asks for what partitions have left before their ends.
type endWatch struct {
	*sourceOptions
	in     *inbox
	client *kgo.Client
}

// run ends partitions that have nothing left, until ctx ends.
func (w *endWatch) run(ctx context.Context) {
	tick := time.NewTicker(restWait)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if ps := w.in.resting(); len(ps) > 0 {
			w.ask(ctx, ps)
		}
	}
}

// ask asks whether partitions have anything left. One that does not answer is asked again.
func (w *endWatch) ask(ctx context.Context, ps []position) {
	ctx, cancel := context.WithTimeout(ctx, w.contact())
	defer cancel()
	admin := kadm.NewClient(w.client)
	topics := topicsOf(ps)
	there, err := admin.ListTopicsWithInternal(ctx, topics...)
	if err != nil {
		return
	}
	starts, err := admin.ListStartOffsets(ctx, topics...)
	if err != nil {
		return
	}
	// That a partition ends before a record that there was is told only when it is sure (KIP-207).
	ends, err := admin.ListEndOffsets(ctx, topics...)
	if err != nil {
		return
	}
	for _, p := range ps {
		start, ok := starts.Lookup(p.Topic, p.Partition)
		end, too := ends.Lookup(p.Topic, p.Partition)
		t := there[p.Topic]
		if !ok || !too || start.Err != nil || end.Err != nil || t.Err != nil || p.ID != [16]byte{} && p.ID != t.ID {
			continue // another topic may have got the name, which the client finds out
		}
		if p.Next < 0 {
			p.Next = start.Offset
		}
		switch at := p.partition(); {
		case p.Next >= p.End:
			w.in.end(at, endedRest)
		case p.Next < start.Offset:
			// The client finds it out. It fails, or goes on with the first record that there is; only where it
			// has had none yet it heeds LostLatest (franz-go's source.go and consumer.go, OFFSET_OUT_OF_RANGE).
			if w.lost != LostFails && (start.Offset >= p.End || w.lost == LostLatest && w.in.untouched(at)) {
				w.in.skip(at, start.Offset)
				w.in.end(at, endedRest)
			}
		case end.Offset < p.End && w.end.kind != boundOffsets: // which may name records that are to come
			if w.lost == LostFails {
				w.in.fail(lostPosition(at, &flow.Failure{Domain: flow.DomainExternal, Message: "there were records up to " + where(p.Topic, p.Partition, p.End-1)}))
				return
			}
			w.in.log.Warn("kafka: the brokers have lost records that had not been read yet", "partition", at.String(), "from", end.Offset, "to", p.End)
			w.in.end(at, endedRest)
		case end.Offset >= p.End && w.nothing(ctx, p, t):
			w.in.end(at, endedRest)
		}
	}
}

// nothing reports whether there is no record from p.Next to p.End: markers, aborted records and gaps are none.
// It fetches little, as the client may be about to fetch the same.
func (w *endWatch) nothing(ctx context.Context, p position, t kadm.TopicDetail) bool {
	isolation := kgo.ReadCommitted()
	if w.uncommitted {
		isolation = kgo.ReadUncommitted()
	}
	detail, ok := t.Partitions[p.Partition]
	if !ok || detail.Leader < 0 {
		return false
	}
	leader := w.client.Broker(int(detail.Leader))
	for size := int32(1); ; size = 1 << 20 { // a whole batch comes in any case (KIP-74)
		req := kmsg.NewPtrFetchRequest()
		req.MaxBytes = size
		req.IsolationLevel = 1
		if w.uncommitted {
			req.IsolationLevel = 0
		}
		topic := kmsg.NewFetchRequestTopic()
		at := kmsg.NewFetchRequestTopicPartition()
		topic.Topic = p.Topic
		topic.TopicID = t.ID
		at.Partition = p.Partition
		at.FetchOffset = p.Next
		at.PartitionMaxBytes = size
		topic.Partitions = append(topic.Partitions, at)
		req.Topics = append(req.Topics, topic)
		resp, err := req.RequestWith(ctx, leader)
		if err != nil || len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
			return false
		}
		got := &resp.Topics[0].Partitions[0]
		fetched, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{
			Offset: p.Next, IsolationLevel: isolation, Topic: p.Topic, Partition: p.Partition,
		}, got, kgo.DefaultDecompressor(), nil)
		switch {
		case fetched.Err != nil:
			return false
		case len(fetched.Records) > 0:
			return fetched.Records[0].Offset >= p.End
		case next >= p.End:
			return true
		case next == p.Next: // there are no more batches that may be read
			return w.uncommitted || fetched.LastStableOffset >= p.End
		}
		p.Next = next
	}
}
