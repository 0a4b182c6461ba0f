package kafka

import (
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/batch"
	"github.com/weirflow/weir/streamlog/share"
)

const (
	// maxShareFetch is the size of the records in one response, unless its first batch is larger.
	maxShareFetch = 1<<20 - 32<<10
	// lockPoll is how often a waiting request looks for expired locks.
	lockPoll = time.Second
)

// shareFetch acquires records for a request.
type shareFetch struct {
	*shareRequest
	readers readers
	// unbegun has the partitions in which the group has no position yet.
	unbegun []shareSource
	// wanted is the number of records that may still be acquired. Unless exact is set, the last batch may exceed it.
	wanted int64
	exact  bool
	// done means that the response has records or an error.
	done bool
	// records has room for maxBytes, and is nil until the memory is reserved.
	records  *buffer
	maxBytes int
	used     int
	reserved reservation
}

// shareSource is a partition that has available records.
type shareSource struct {
	*sharePartition
	id     sharePartitionID
	name   streamlog.Partition
	stable int64
	at     *Server
}

func (r *request) shareFetch(req *kmsg.ShareFetchRequest) kmsg.Response {
	s, err := r.newShareRequest(req.GroupID, req.MemberID)
	if err != nil {
		return &kmsg.ShareFetchResponse{ErrorCode: code(err), ErrorMessage: message(err)}
	}
	f := &shareFetch{shareRequest: s, wanted: int64(req.MaxRecords), exact: req.ShareAcquireMode == 1,
		maxBytes: r.fetchLimit(min(int(req.MaxBytes), maxShareFetch))}
	defer f.release()
	if err = s.update(req, true); err == nil && len(s.partitions) > 0 && f.wanted > 0 && !req.IsRenewAck {
		err = f.await(min(time.Duration(req.MaxWaitMillis)*time.Millisecond, maxFetchWait))
	}
	topics, err := s.finish(err)
	out := newBuffer(f.used + 64*len(s.results))
	defer out.release()
	resp := &kmsg.ShareFetchResponse{ErrorCode: code(err), ErrorMessage: message(err), Topics: topics,
		ThrottleMillis: r.throttle(consumerRate, f.used), AcquisitionLockTimeoutMillis: int32(s.lockDuration.Milliseconds())}
	for _, b := range s.hints.named {
		resp.NodeEndpoints = append(resp.NodeEndpoints, kmsg.ShareFetchResponseNodeEndpoint(b))
	}
	r.write(r.encode(out.bytes, resp), r.memory, f.reserved)
	return nil
}

func (f *shareFetch) release() {
	f.readers.close()
	f.reserved.release()
	if f.records != nil {
		f.records.release()
		f.records = nil
	}
}

// await acquires records, and waits for up to some time while there are none.
func (f *shareFetch) await(patience time.Duration) error {
	var watching watchers
	for deadline := time.Now().Add(patience); f.ctx.Err() == nil; {
		names, sources, changed, err := f.findSources()
		if err == nil && len(f.unbegun) > 0 {
			if err := f.begin(); err != nil {
				return err
			}
			names, sources, changed, err = f.findSources()
		}
		for i, first := 0, rand.IntN(len(sources)+1); i < len(sources) && f.wanted > 0 && err == nil; i++ {
			err = f.read(sources[(first+i)%len(sources)])
		}
		if err != nil || f.done || time.Until(deadline) <= 0 || f.memory.wanted() {
			return err
		}
		f.release()
		if watching == nil {
			watching = f.shards.watch(names)
			defer watching.close()
		} else if len(sources) == 0 {
			select {
			case <-f.shards.replaced:
				return nil
			case <-watching.changed():
			case <-changed:
			case <-time.After(min(time.Until(deadline), lockPoll)):
			case <-f.ctx.Done():
			}
		}
	}
	return f.ctx.Err()
}

func (f *shareFetch) fail(id sharePartitionID, err error) {
	out := f.result(id)
	out.ErrorCode = code(err)
	out.ErrorMessage = message(err)
	f.done = true
}

// begin gives the group its missing positions. If another shard does not answer, the other partitions are still served.
func (f *shareFetch) begin() error {
	tried := seen{}
	for _, s := range f.unbegun {
		if tried.again([2]any{s.at, s.id.topic}) {
			continue
		}
		err := beginSharingAt(f.ctx, s.at, sharedTopic{f.group, s.id.topic})
		if err != nil && f.spread && kindOf(err).Retriable {
			f.warn("a share group cannot begin to consume a topic yet", "group", f.group, "stream", s.name.Stream, "err", err)
			return nil
		} else if err != nil {
			return err
		}
	}
	return nil
}

// findSources returns the session's partitions, those that have available records, and a channel that reports released ones.
func (f *shareFetch) findSources() (names []streamlog.Partition, sources []shareSource, changed <-chan struct{}, err error) {
	f.shares.mu.Lock()
	defer f.shares.mu.Unlock()
	now := time.Now()
	f.unbegun = nil
	for _, id := range f.partitions {
		var offsets streamlog.Range
		s := shareSource{id: id}
		s.name, s.at, err = f.resolve(id)
		if err == nil {
			offsets, s.stable, err = s.at.log.LocalRange(s.name)
		}
		if err != nil {
			f.fail(id, err)
			continue
		}
		names = append(names, s.name)
		s.at.shares.followLocked() // The partition may just have arrived.
		s.sharePartition = s.at.shares.partitionLocked(f.group, id)
		if s.sharePartition == nil {
			f.unbegun = append(f.unbegun, s)
			continue
		}
		s.Release("", now, f.deliveryLimit)
		s.Skip(0, offsets.Start)
		if s.Next() < s.stable {
			sources = append(sources, s)
		}
	}
	for _, at := range f.shards.servers {
		if _, _, err := at.shares.storeLocked(f.ctx, f.group, f.partitions); err != nil && !at.hasEnded() {
			return nil, nil, nil, err
		}
		if g := at.shares.groups[f.group]; g != nil {
			changed = g.changed // Releases in a broker's other shards are noticed after lockPoll.
		}
	}
	return names, sources, changed, nil
}

func (f *shareFetch) next(s shareSource) int64 {
	f.shares.mu.Lock()
	defer f.shares.mu.Unlock()
	return min(s.Next(), s.stable)
}

// reserve gets the memory for the records and for the encoded response, with room for the first batch of a source.
func (f *shareFetch) reserve(s shareSource) (err error) {
	e, _ := f.readers.of(s.at).Measure(s.name, f.next(s), 0) // Reading reports the error.
	var ok bool
	if f.reserved, ok = f.responses.tryReserve(2 * bufferSize(max(f.maxBytes, e.NextBytes))); !ok {
		f.maxBytes = min(f.maxBytes, smallFetch)
		from := f.smallFetches
		if e.NextBytes > smallFetch {
			from = f.responses
		}
		f.reserved, err = from.reserve(f.ctx, 2*bufferSize(max(f.maxBytes, e.NextBytes)))
	}
	f.maxBytes = max(f.maxBytes, e.NextBytes)
	f.records = newBuffer(f.maxBytes)
	return err
}

// read acquires records of one partition.
func (f *shareFetch) read(s shareSource) error {
	if f.records == nil {
		if err := f.reserve(s); err != nil {
			return err
		}
	}
	s.reading.Lock()
	defer s.reading.Unlock()
	var data []byte
	next := f.next(s)
	e, err := f.readers.of(s.at).Measure(s.name, next, f.maxBytes-f.used)
	if err == nil && e.Bytes > 0 && next < s.stable {
		data, err = f.readers.of(s.at).ReadRange(f.records.bytes[f.used:f.used], s.name, streamlog.Range{Start: next, End: min(next+f.wanted, s.stable)}, e.Bytes)
	}
	if err == nil && s.at.log.Catalog().ByName[s.name.Stream].ID != s.id.topic {
		err = streamlog.ErrNotFound
	}
	if err == nil {
		f.acquire(s, data)
	} else if !errors.Is(err, streamlog.ErrOutOfRange) { // findSources skips deleted records
		f.fail(s.id, s.at.readError(err))
	}
	return nil
}

// acquire locks the available records of some batches, and adds the batches that have any to the response.
func (f *shareFetch) acquire(s shareSource, data []byte) {
	f.shares.mu.Lock()
	defer f.shares.mu.Unlock()
	var deliveries []share.Delivery
	kept, lease := data[:0], f.lease()
	for len(data) > 0 && f.wanted > 0 {
		b := batch.First(data)
		data = data[len(b):]
		if b.Control() || b.Count() == 0 {
			s.Skip(b.Offset(), b.End())
			continue
		}
		limit := int64(math.MaxInt64)
		if f.exact {
			limit = f.wanted
		}
		acquired, n, alone := s.Acquire(lease, b.Offset(), b.End(), limit, !f.done)
		f.wanted -= n
		if alone {
			f.wanted = 0
		}
		if n > 0 {
			deliveries = append(deliveries, acquired...)
			kept = append(kept, b...)
			f.done = true
		}
	}
	if len(deliveries) == 0 {
		return
	}
	out := f.result(s.id)
	out.Records = slices.Clip(kept)
	f.used = min(f.used+len(kept), f.maxBytes)
	for i, d := range deliveries {
		if i == 0 || deliveries[i-1].End != d.Start || deliveries[i-1].Count != d.Count {
			out.AcquiredRecords = append(out.AcquiredRecords, kmsg.ShareFetchResponseTopicPartitionAcquiredRecord{FirstOffset: d.Start, DeliveryCount: d.Count})
		}
		out.AcquiredRecords[len(out.AcquiredRecords)-1].LastOffset = d.End - 1
	}
}
