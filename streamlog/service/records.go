package service

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/streamlog/batch"
)

const (
	// fetchBytes is the size of the records at which a response ends.
	fetchBytes = 1 << 20
	// maxRecordBytes is the size of the largest record in a response. JSON may expand a byte to six.
	maxRecordBytes = 8 << 20
)

// Produce appends records atomically, and returns their positions.
func (s *Service) Produce(ctx context.Context, name string, request streams.Produce) (streams.Positions, error) {
	st, err := s.find(name, request.ID)
	if err != nil {
		return streams.Positions{}, err
	}
	out := streams.Positions{ID: idOf(st), Items: make([]streams.Position, len(request.Records))}
	byPartition := map[int32][]batch.Record{}
	now := time.Now().UnixMilli()
	elements := 0
	partitioner := kgo.StickyKeyPartitioner(nil).ForTopic(name)
	keyed := new(kgo.Record)
	for i := range request.Records {
		from := &request.Records[i]
		elements += 1 + len(from.Headers)
		if elements > streams.MaxRecords {
			return out, api.Errorf(api.CodeTooLarge, "the request has more than %d records and headers", streams.MaxRecords).WithHint("split it")
		}
		if err := from.Validate(); err != nil {
			return out, api.Errorf(api.CodeInvalid, "record %d: %v", i+1, err)
		}
		r := batch.Record{
			Timestamp: *cmp.Or(from.Timestamp, &now), Key: streams.Decode(from.Key, from.KeyBase64), Value: streams.Decode(from.Value, from.ValueBase64),
		}
		for _, h := range from.Headers {
			r.Headers = r.Headers.With(h.Key, streams.Decode(h.Value, h.ValueBase64))
		}
		keyed.Key = r.Key
		p := int32(partitioner.Partition(keyed, int(st.Partitions)))
		if from.Partition != nil {
			p = *from.Partition
		}
		out.Items[i], byPartition[p] = streams.Position{Partition: p, Offset: int64(len(byPartition[p]))}, append(byPartition[p], r)
	}
	first, err := s.Log.AppendRecords(ctx, st, byPartition)
	for i := range out.Items {
		out.Items[i].Offset += first[out.Items[i].Partition]
	}
	return out, apiError(err)
}

// Fetch reads records without waiting. If there are any, an error or an offline partition is left for the next request.
func (s *Service) Fetch(name string, request streams.Fetch) (streams.Fetched, error) {
	out := streams.Fetched{Records: []streams.Record{}}
	partitions, err := s.partitionsAt(name, streams.Positions{ID: request.ID, Items: request.From})
	if err != nil {
		return out, err
	}
	statuses := s.offsetsOf(context.Background(), partitions)
	offline, err := checkOffsets(name, request.From, statuses)
	if err != nil {
		return out, err
	}
	reader := s.Log.NewReader()
	defer reader.Close()
	next := slices.Clone(request.From)
	reached := 0
	size := 0
	elements := 0
	room := func() bool {
		return len(out.Records) < request.Limit && size < fetchBytes && elements < streams.MaxRecords
	}
	for ; reached < len(next) && room(); reached++ {
		at := &next[reached]
		if statuses[reached].Err != nil || caughtUp(statuses[reached], at.Offset) {
			continue
		}
		p := partitions[reached]
		var tooLarge error
		passed, err := reader.Records(p, at.Offset, func(r batch.Record) bool {
			record, ok := encodeRecord(p.Index, r)
			if !ok {
				tooLarge = api.Errorf(api.CodeTooLarge, "the record at offset %d of %s has more than %d bytes or %d headers",
					r.Offset, p, maxRecordBytes, streams.MaxRecords).WithHint("read it with a Kafka client")
				return false
			}
			out.Records, at.Offset, size, elements = append(out.Records, record), r.Offset+1, size+r.Size(), elements+1+len(record.Headers)
			return room()
		})
		at.Offset = max(at.Offset, passed)
		if err = cmp.Or(err, tooLarge); err != nil && len(out.Records) == 0 {
			return out, apiError(err)
		} else if err != nil {
			break
		}
	}
	if offline != nil && len(out.Records) == 0 {
		return out, offline
	}
	out.Next = slices.Concat(next[reached:], next[:reached])
	_, err = s.find(name, request.ID) // the stream may have been replaced during the read
	return out, err
}

// encodeRecord fails if the record is too large for a response.
func encodeRecord(partition int32, r batch.Record) (out streams.Record, ok bool) {
	if r.Size() > maxRecordBytes {
		return out, false
	}
	out.Partition = &partition
	out.Offset = new(r.Offset)
	out.Timestamp = new(r.Timestamp)
	out.Key, out.KeyBase64 = streams.Encode(r.Key)
	out.Value, out.ValueBase64 = streams.Encode(r.Value)
	for key, value := range r.Headers.All {
		h := streams.Header{Key: string(key)}
		h.Value, h.ValueBase64 = streams.Encode(value)
		if out.Headers = append(out.Headers, h); len(out.Headers) > streams.MaxRecords {
			return out, false
		}
	}
	return out, true
}
