package service

import (
	"cmp"
	"context"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/streamlog"
)

const (
	// readBytes is the size of a response to Read, unless its first batch is larger. minShare is the least of it that
	// one split is offered.
	readBytes = 8 << 20
	minShare  = 64 << 10
)

func (s *Service) newReader() *streamlog.Reader {
	reader := s.Log.NewReader()
	reader.Local = s.local
	return reader
}

// caughtUp reports whether an offset is valid, and no committed record can be read from it yet.
func caughtUp(p streamlog.PartitionStatus, offset int64) bool {
	return p.Err == nil && offset >= p.Stable && offset <= p.End
}

// Await returns when a fetch can return its first record at once, or when its time to wait has passed. It holds no
// records, so any number of requests may wait for a producer or for the bucket. It fails instead of waiting while a partition is offline.
func (s *Service) Await(ctx context.Context, name string, request streams.Fetch) error {
	partitions, err := s.partitionsAt(name, streams.Positions{ID: request.ID, Items: request.From})
	if err != nil || s.awaitRemotely(ctx, partitions, request) {
		return err
	}
	watch := s.Log.Watch
	if s.local {
		watch = s.Log.WatchLocal
	}
	watcher := watch(partitions)
	defer watcher.Close()
	timeout := time.After(time.Duration(request.WaitMillis) * time.Millisecond)
	for {
		if ready, err := s.prefetchFirst(ctx, partitions, request.From); ready || err != nil {
			return err
		}
		select {
		case <-watcher.Changed():
			if !s.local && s.Log.Spread() && !watcher.Outdated() {
				continue // Another shard first reports the records that it already had.
			}
		case <-timeout:
		case <-s.Log.Closed():
		case <-ctx.Done():
		}
		return ctx.Err()
	}
}

// prefetchFirst reports whether a partition has records, and waits until the first of them can be read at once.
func (s *Service) prefetchFirst(ctx context.Context, partitions []streamlog.Partition, from []streams.Position) (ready bool, _ error) {
	statuses := s.offsetsOf(ctx, partitions)
	offline, err := checkOffsets(partitions[0].Stream, from, statuses)
	if err != nil || offline != nil && s.local { // A broker's client must learn of a move at once.
		return false, cmp.Or(err, offline)
	}
	for i, at := range from {
		if statuses[i].Err == nil && !caughtUp(statuses[i], at.Offset) {
			return true, s.prefetch(partitions[i], at.Offset)
		}
	}
	return false, offline
}

func (s *Service) prefetch(p streamlog.Partition, offset int64) error {
	reader := s.newReader()
	defer reader.Close()
	return apiError(reader.Prefetch(p, offset))
}

// shardRead is the part of a read that concerns one leader.
type shardRead struct {
	Stream, ID string
	// Indexes has the position of each split in the request.
	Splits  []streams.Split
	Indexes []int
	// Room is the size at which the part ends, and Share that at which a split does.
	Room, Share int
	shard       streamlog.Shard
}

// Read appends frames of batches to dst, without waiting for records. If there are any, an error is left for the next request.
func (s *Service) Read(ctx context.Context, dst []byte, name string, request streams.Read) ([]byte, error) {
	st, err := s.find(name, request.ID)
	if err != nil {
		return dst, err
	}
	if request.Pin != "" {
		renewing, cancel := context.WithTimeout(ctx, partialTimeout)
		_ = s.Log.RenewPin(renewing, st, request.Pin) // reads continue while the log cannot write, and so cannot apply retention
		cancel()
	}
	room := readBytes
	var offline error
	for _, part := range s.divide(st, request) {
		part.Room = room
		read, err := s.readPart(ctx, dst, part)
		if err != nil && room == readBytes && !isUnavailable(err) {
			return dst, err
		}
		offline = cmp.Or(offline, err)
		dst = read.Frames
		room -= read.Bytes
	}
	if offline != nil && room == readBytes {
		return dst, offline
	}
	_, err = s.find(name, request.ID) // the stream may have been replaced during the read
	return dst, err
}

// divide groups the splits by their leaders, in the order of the request.
func (s *Service) divide(st streamlog.Stream, request streams.Read) (parts []*shardRead) {
	share := max(readBytes/max(len(request.Splits), 1), minShare)
	if request.SplitBytes > 0 {
		share = request.SplitBytes
	}
	byShard := map[streamlog.Shard]*shardRead{}
	for i, split := range request.Splits {
		shard := s.shardOf(streamlog.Partition{Stream: st.Name, Index: split.Partition})
		part := byShard[shard]
		if part == nil {
			part = &shardRead{Stream: st.Name, ID: idOf(st), Share: share, shard: shard}
			byShard[shard] = part
			parts = append(parts, part)
		}
		part.Splits = append(part.Splits, split)
		part.Indexes = append(part.Indexes, i)
	}
	return parts
}

// readResult has frames, and the size of the batches in those that a read has appended.
type readResult struct {
	Frames []byte
	Bytes  int
}

// readSplits appends the frames of a part. After an error before the first batch, it returns that error, with empty frames.
func (s *Service) readSplits(ctx context.Context, dst []byte, part *shardRead) (read readResult, failure error) {
	partitions := make([]streamlog.Partition, len(part.Splits))
	for i, split := range part.Splits {
		partitions[i] = streamlog.Partition{Stream: part.Stream, Index: split.Partition}
	}
	reader := s.newReader()
	defer reader.Close()
	for i, status := range s.offsetsOf(ctx, partitions) {
		split := part.Splits[i]
		if split.End < 0 && caughtUp(status, split.Start) {
			continue
		}
		header := len(dst)
		dst = streams.AppendFrameHeader(dst, part.Indexes[i], 0)
		if read.Bytes >= part.Room || failure != nil {
			continue
		}
		err := status.Err
		if err == nil {
			dst, err = readSplit(reader, dst, partitions[i], split, min(part.Room-read.Bytes, part.Share))
		}
		if read.Bytes == 0 {
			failure = apiError(err)
		}
		size := len(dst) - header - streams.FrameHeaderSize
		streams.AppendFrameHeader(dst[:header], part.Indexes[i], size)
		read.Bytes += size
	}
	read.Frames = dst
	return read, failure
}

func readSplit(reader *streamlog.Reader, dst []byte, p streamlog.Partition, split streams.Split, size int) ([]byte, error) {
	if split.Previous != 0 {
		if diverges, err := reader.Diverges(p, split.Start-1, split.Previous); err != nil {
			return dst, err
		} else if diverges {
			return dst, api.Errorf(api.CodeConflict, "%s has another record at offset %d than was read before, as after a restore from a backup", p, split.Start-1)
		}
	}
	return reader.ReadRange(dst, p, streamlog.Range{Start: split.Start, End: split.End}, size)
}
