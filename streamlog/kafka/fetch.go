package kafka

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/streamlog"
)

const (
	// maxFetch is the size of the records in one response, unless its first batch is larger.
	maxFetch = 4<<20 - 128<<10
	// smallFetch replaces maxFetch when memory is short. A Java consumer does not read its socket while it processes
	// records, so a large response can occupy memory for long; a small one fits in the socket's buffer.
	smallFetch    = 60 << 10
	maxFetchWait  = 30 * time.Second
	readCommitted = 1
)

// fetch is a fetch request in progress. It first measures the available batches by their index, then reserves memory,
// and then reads them.
type fetch struct {
	reader *streamlog.Reader
	parts  []fetchPart
	// bytes is the size of the measured batches. urgent means that waiting for more is pointless.
	bytes  int
	urgent bool
}

type fetchPart struct {
	name     streamlog.Partition
	offset   int64
	maxBytes int
	extract  streamlog.Extract
	err      error
}

// fetch declines to create a fetch session (KIP-227), so clients name all their partitions in every request.
func (r *request) fetch(req *kmsg.FetchRequest) kmsg.Response {
	if req.SessionID != 0 && req.SessionEpoch > 0 {
		return &kmsg.FetchResponse{ErrorCode: kerr.FetchSessionIDNotFound.Code}
	}
	r.releaseFrame()
	f := fetch{reader: r.log.NewReader()}
	f.reader.Committed = req.IsolationLevel == readCommitted
	envelope := 32
	for _, t := range req.Topics {
		err := r.authorise(Consume, t.Topic)
		envelope += 16 + len(t.Topic) + 48*len(t.Partitions)
		for _, p := range t.Partitions {
			name := streamlog.Partition{Stream: t.Topic, Index: p.Partition}
			f.parts = append(f.parts, fetchPart{name: name, offset: p.FetchOffset, maxBytes: int(p.PartitionMaxBytes),
				err: cmp.Or(err, r.checkEpoch(p.CurrentLeaderEpoch))})
		}
	}
	limit := r.fetchLimit(min(int(req.MaxBytes), maxFetch))
	r.awaitRecords(&f, req, limit)
	if slices.ContainsFunc(f.parts, func(p fetchPart) bool { return errors.Is(p.err, streamlog.ErrOutOfRange) }) {
		if err := r.log.Confirm(r.ctx); err != nil { // the consumer may be ahead of a former leader, and would reset its offset
			r.close(err)
			return nil
		}
	}

	// The records are in memory twice: as they were read, and in the encoded response.
	memory, ok := r.responses.tryReserve(2 * bufferSize(f.bytes+envelope))
	if !ok {
		f.measure(min(limit, smallFetch))
		var err error
		if memory, err = r.fetchBudget(f.bytes).reserve(r.ctx, 2*bufferSize(f.bytes+envelope)); err != nil {
			return nil // the connection is closed
		}
	}
	defer memory.release()
	records, out := newBuffer(f.bytes), newBuffer(f.bytes+envelope)
	defer out.release()
	defer records.release()
	r.write(r.encode(out.bytes, r.readRecords(&f, req, records.bytes)), r.memory, memory)
	return nil
}

// fetchBudget returns the budget for which a fetch waits after it has been reduced. Its first batch may still be large.
func (s *Server) fetchBudget(size int) *budget {
	if size > smallFetch {
		return s.responses
	}
	return s.smallFetches
}

// awaitRecords measures until there are enough records, the client's time is up, or others need the request's memory.
func (r *request) awaitRecords(f *fetch, req *kmsg.FetchRequest, limit int) {
	ready := func() bool {
		f.measure(limit)
		return f.urgent || f.bytes >= int(req.MinBytes)
	}
	if ready() || req.MaxWaitMillis <= 0 {
		return
	}
	names := make([]streamlog.Partition, len(f.parts))
	for i := range f.parts {
		names[i] = f.parts[i].name
	}
	watcher := r.log.Watch(names)
	defer watcher.Close()
	timeout := time.NewTimer(min(time.Duration(req.MaxWaitMillis)*time.Millisecond, maxFetchWait))
	defer timeout.Stop()
	var contention <-chan time.Time
	if r.memory.from != nil {
		ticker := time.NewTicker(contentionInterval)
		defer ticker.Stop()
		contention = ticker.C
	}
	for done := ready(); !done; {
		select {
		case <-watcher.Changed():
			done = ready()
		case <-contention:
			done = r.memory.wanted()
		case <-timeout.C:
			return
		case <-r.ctx.Done():
			return
		}
	}
}

// measure divides the limit among the partitions in the client's order. The first batch is included even if it exceeds
// the limits, so that the consumer makes progress (KIP-74).
func (f *fetch) measure(limit int) {
	defer f.reader.Close()
	f.bytes = 0
	f.urgent = false
	for i := range f.parts {
		p := &f.parts[i]
		if p.err == nil {
			p.extract, p.err = f.reader.Measure(p.name, p.offset, min(p.maxBytes, limit-f.bytes))
		}
		if f.bytes == 0 && p.extract.Bytes == 0 {
			p.extract.Bytes = p.extract.NextBytes
		}
		f.bytes += p.extract.Bytes
		f.urgent = f.urgent || p.err != nil || p.extract.NextBytes > 0
	}
}

func (r *request) readRecords(f *fetch, req *kmsg.FetchRequest, records []byte) *kmsg.FetchResponse {
	defer f.reader.Close()
	resp, parts := kmsg.NewPtrFetchResponse(), f.parts
	for _, t := range req.Topics {
		topic := kmsg.FetchResponseTopic{Topic: t.Topic, Partitions: make([]kmsg.FetchResponseTopicPartition, len(t.Partitions))}
		for i := range t.Partitions {
			p := &parts[i]
			out := &topic.Partitions[i]
			start := len(records)
			if p.extract.Bytes > 0 {
				records, p.extract, p.err = f.reader.Read(records, p.name, p.offset, p.extract.Bytes)
			}
			if p.err != nil && !errors.Is(p.err, streamlog.ErrOutOfRange) {
				p.extract.Range = streamlog.Range{Start: -1, End: -1}
				p.extract.Stable = -1
				r.warn("cannot serve a fetch", "client", r.socket.RemoteAddr(), "err", p.err) // the response has no message
			}
			out.Default()
			out.Partition, out.ErrorCode, out.RecordBatches = p.name.Index, code(p.err), records[start:]
			out.LogStartOffset = p.extract.Start
			out.HighWatermark = p.extract.End
			out.LastStableOffset = p.extract.Stable
			if f.reader.Committed {
				out.AbortedTransactions = make([]kmsg.FetchResponseTopicPartitionAbortedTransaction, len(p.extract.Aborted))
			}
			for j, a := range p.extract.Aborted {
				out.AbortedTransactions[j].ProducerID = a.Producer
				out.AbortedTransactions[j].FirstOffset = a.First
			}
		}
		resp.Topics = append(resp.Topics, topic)
		parts = parts[len(t.Partitions):]
	}
	resp.ThrottleMillis = r.throttle(consumerRate, len(records))
	return resp
}
