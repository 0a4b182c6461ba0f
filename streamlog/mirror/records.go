package mirror

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/batch"
)

const (
	// fetchBytes and partitionBytes limit a response of Kafka, and requestBytes a request to Weir, apart from one large batch.
	fetchBytes     = 8 << 20
	partitionBytes = 2 << 20
	requestBytes   = 8 << 20
	batchBytes     = 512 << 10
	// idleMillis is how long a round of fetches waits for records.
	idleMillis = 500
)

// copyRecords fetches once from each broker. It sends the requests itself, because a consumer does not report how far it
// has advanced over compacted and aborted records.
func (m *mirror) copyRecords(ctx context.Context) error {
	requests := map[int32]*kmsg.FetchRequest{}
	m.rotation++
	for _, t := range rotated(m.topics, m.rotation) {
		byLeader := map[int32][]kmsg.FetchRequestTopicPartition{}
		for i, p := range t.partitions {
			if m.Follow || p.next < p.stable {
				from := kmsg.NewFetchRequestTopicPartition()
				from.Partition = int32(i)
				from.FetchOffset = p.next
				from.PartitionMaxBytes = partitionBytes
				byLeader[p.leader] = append(byLeader[p.leader], from)
			}
		}
		for leader, partitions := range byLeader {
			if leader < 0 {
				return fmt.Errorf("topic %q: %w", t.name, kerr.LeaderNotAvailable)
			} else if requests[leader] == nil {
				requests[leader] = kmsg.NewPtrFetchRequest()
			}
			requests[leader].Topics = append(requests[leader].Topics,
				kmsg.FetchRequestTopic{Topic: t.name, TopicID: t.id, Partitions: rotated(partitions, m.rotation/len(m.topics))})
		}
	}
	wait := int32(idleMillis / len(requests))
	before := m.records
	if m.busy {
		wait = 0
	}
	for leader, r := range requests {
		r.IsolationLevel = 1
		r.MaxBytes = fetchBytes
		r.MinBytes = 1
		r.MaxWaitMillis = wait
		response, err := r.RequestWith(ctx, m.Kafka.Broker(int(leader)))
		if err == nil {
			err = kerr.ErrorForCode(response.ErrorCode)
		}
		if err != nil {
			return fmt.Errorf("fetching from broker %d: %w", leader, err)
		}
		for i := range response.Topics {
			if err := m.copyFetched(ctx, &response.Topics[i]); err != nil {
				return err
			}
		}
	}
	m.busy = m.records > before
	return nil
}

// rotated lets each element be the first in turn, since a broker fills its response in the order of the request.
func rotated[T any](all []T, by int) []T { return slices.Concat(all[by%len(all):], all[:by%len(all)]) }

func (m *mirror) copyFetched(ctx context.Context, fetched *kmsg.FetchResponseTopic) error {
	at := slices.IndexFunc(m.topics, func(t *topic) bool { return t.name == fetched.Topic || fetched.Topic == "" && t.id == fetched.TopicID })
	if at < 0 {
		return errors.New("a broker has returned a topic that was not requested")
	}
	t := m.topics[at]
	w := &writer{mirror: m, to: t}
	for i := range fetched.Partitions {
		p := &fetched.Partitions[i]
		if p.Partition < 0 || int(p.Partition) >= len(t.partitions) {
			return errors.New("a broker has returned a partition that was not requested")
		}
		known := t.partitions[p.Partition]
		read, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{
			Offset: known.next, IsolationLevel: kgo.ReadCommitted(), Topic: t.name, Partition: p.Partition,
		}, p, kgo.DefaultDecompressor(), nil)
		err := read.Err
		if errors.Is(err, kerr.OffsetOutOfRange) {
			err = m.outOfRange(ctx, t, p.Partition)
		}
		if err == nil {
			err = m.schemas.syncFor(ctx, read.Records)
		}
		if err == nil {
			err = w.add(ctx, p.Partition, read.Records, next)
		}
		if err != nil {
			return fmt.Errorf("partition %d of topic %q: %w", p.Partition, t.name, err)
		}
	}
	return w.flush(ctx)
}

func (m *mirror) outOfRange(ctx context.Context, t *topic, i int32) error {
	ends, err := listed(m.admin.ListEndOffsets(ctx, t.name))
	if end := ends[t.name][i].Offset; err == nil && end < t.partitions[i].next {
		return fmt.Errorf("it ends at offset %d, but the stream ends at %d, so Kafka has lost records; delete the stream to copy the topic again",
			end, t.partitions[i].next)
	}
	return fmt.Errorf("%w: its start offset has advanced", kerr.OffsetNotAvailable) // The next pass follows it.
}

// writer appends to one stream.
type writer struct {
	*mirror
	to      *topic
	batches map[int32][]byte
	ends    map[int32]int64 // after the batches
	size    int
	count   int64
}

// add queues the records of a partition, and advances it to the offset next.
func (w *writer) add(ctx context.Context, partition int32, records []*kgo.Record, next int64) error {
	end := w.to.partitions[partition].next
	for len(records) > 0 {
		b, n, err := w.build(records)
		if err != nil {
			return err
		}
		if err := w.queue(ctx, partition, b); err != nil {
			return err
		}
		w.count += int64(n)
		end = b.End()
		records = records[n:]
	}
	if next > end {
		return w.queue(ctx, partition, batch.AppendEmpty(nil, next-1, 1))
	}
	return nil
}

// build returns a batch of the first n records, in the codec of the first.
func (m *mirror) build(records []*kgo.Record) (b batch.Batch, n int, err error) {
	first := records[0]
	var headers batch.Headers
	for ; n < len(records) && records[n].Offset-first.Offset < batch.MaxSparseOffsets; n++ {
		from := records[n]
		headers = headers[:0]
		for _, h := range from.Headers {
			headers = headers.With(h.Key, h.Value)
		}
		r := batch.Record{Timestamp: max(from.Timestamp.UnixMilli(), -1), Key: from.Key, Value: from.Value, Headers: headers}
		if !m.builder.Fits(&r, batchBytes) {
			break
		} else if n > 0 {
			m.builder.Skip(int32(from.Offset - records[n-1].Offset - 1))
		}
		m.builder.Add(&r)
	}
	if b, err = m.rewriter.Compress(m.builder.Finish(batch.NoProducer), first.Attrs.CompressionType()); err != nil {
		return nil, 0, err
	} else if len(b) > streamlog.MaxBatch {
		return nil, 0, fmt.Errorf("the record at offset %d exceeds the limit of %d bytes; leave the topic out, or delete the record in Kafka",
			first.Offset, streamlog.MaxBatch)
	}
	b.Assign(first.Offset, streamlog.LeaderEpoch)
	return b, n, nil
}

func (w *writer) queue(ctx context.Context, partition int32, b batch.Batch) error {
	if w.size+len(b) > requestBytes {
		if err := w.flush(ctx); err != nil {
			return err
		}
	}
	if w.batches == nil {
		w.batches = map[int32][]byte{}
		w.ends = map[int32]int64{}
	}
	w.batches[partition] = append(w.batches[partition], b...)
	w.ends[partition] = b.End()
	w.size += len(b)
	return nil
}

func (w *writer) flush(ctx context.Context) error {
	if w.size == 0 {
		return nil
	}
	request := streams.Mirror{ID: w.to.streamID}
	frames := make([]byte, 0, w.size+len(w.batches)*streams.FrameHeaderSize)
	for _, i := range slices.Sorted(maps.Keys(w.batches)) {
		request.Ends = append(request.Ends, streams.Position{Partition: i, Offset: w.to.partitions[i].next})
		frames = append(streams.AppendFrameHeader(frames, int(i), len(w.batches[i])), w.batches[i]...)
	}
	if err := w.Weir.MirrorBatches(ctx, w.to.name, request, frames); hasCode(err, api.CodeConflict) {
		return fmt.Errorf("%w: %s", errRaced, err.Error())
	} else if err != nil {
		return fmt.Errorf("writing to stream %q: %w", w.to.name, err)
	}
	for i, end := range w.ends {
		w.to.partitions[i].next = end
	}
	w.records += w.count
	w.batches = nil
	w.size = 0
	w.count = 0
	return nil
}
