package service

import (
	"context"
	"errors"
	"io"
	"slices"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/streamlog"
)

const (
	maxSinkName = 512
	maxCommit   = 1 << 40
)

// Version resolves and pins a version of a stream.
func (s *Service) Version(ctx context.Context, name string, request streams.VersionRequest) (streams.Version, error) {
	st, err := s.find(name, "")
	if err != nil {
		return streams.Version{}, err
	}
	if request.TimeMillis != 0 && request.Checkpoint != 0 || request.Job != "" && request.Checkpoint == 0 {
		return streams.Version{}, api.Errorf(api.CodeInvalid, "a version has either a time, or a checkpoint and optionally its job")
	}
	v, err := s.Log.Version(ctx, st, streamlog.AsOf{Time: request.TimeMillis, Checkpoint: request.Checkpoint, Job: request.Job})
	out := streams.Version{ID: idOf(st), Pin: v.Pin, Splits: []streams.Split{}}
	for partition, ranges := range v.Splits {
		for _, r := range ranges {
			out.Splits = append(out.Splits, streams.Split{Partition: int32(partition), Start: r.Start, End: r.End})
		}
	}
	return out, apiError(err)
}

// Commit executes writes atomically, with the batches in frames.
func (s *Service) Commit(ctx context.Context, request []streams.Write, frames io.Reader) error {
	var writes []streamlog.Write
	var size int64
	for _, w := range request {
		st, err := s.find(w.Stream, w.ID)
		if err != nil {
			return err
		}
		if w.Sink == "" || w.Next.Run == "" || len(w.Sink)+len(w.Next.Run) > maxSinkName || w.Bytes < 0 || w.Bytes > maxCommit {
			return api.Errorf(api.CodeInvalid, "a write needs a sink and a run of up to %d bytes together, and a valid size", maxSinkName)
		}
		writes = append(writes, streamlog.Write{Stream: st, Sink: w.Sink, Expected: streamlog.Marker(w.Expected), Next: streamlog.Marker(w.Next)})
		size += w.Bytes
	}
	t, err := s.Log.Begin(writes, size)
	if err != nil {
		return apiError(err)
	}
	defer t.Close()
	for i, w := range request {
		if err := readFrames(&io.LimitedReader{R: frames, N: w.Bytes}, func(p int32, data []byte) error { return addFrame(t, i, p, data) }); err != nil {
			return apiError(err)
		}
	}
	if _, err := io.ReadFull(frames, make([]byte, 1)); !errors.Is(err, io.EOF) {
		return api.Errorf(api.CodeInvalid, "the request does not end after the frames of its writes")
	}
	err = t.Commit(ctx)
	s.relayed.Add(t.Relayed())
	return apiError(err)
}

// addFrame adds a batch, or the upload that a frame names, to one write of a transaction.
func addFrame(t *streamlog.Transaction, write int, index int32, data []byte) error {
	if index != streams.UploadIndex {
		return t.Add(write, index, data)
	}
	name, batches, ok := streams.ParseUploadFrame(data)
	if !ok {
		return api.Errorf(api.CodeInvalid, "the frame of an upload needs a positive number of batches, and a name")
	}
	return t.AddUpload(write, name, batches)
}

// readFrames passes each frame to add, with its index. The data is valid during the call.
func readFrames(frames *io.LimitedReader, add func(index int32, data []byte) error) error {
	var data []byte
	read := func(n int64) error {
		if n > min(frames.N, streamlog.MaxBatch) {
			return api.Errorf(api.CodeInvalid, "a frame exceeds its write, or the limit of %d bytes", streamlog.MaxBatch)
		}
		data = slices.Grow(data[:0], int(n))[:n]
		if _, err := io.ReadFull(frames, data); err != nil {
			return api.Errorf(api.CodeUnavailable, "receiving the records: %v", err)
		}
		return nil
	}
	for frames.N > 0 {
		if err := read(streams.FrameHeaderSize); err != nil {
			return err
		}
		partition, size := streams.ParseFrameHeader(data)
		if err := read(size); err != nil {
			return err
		}
		if err := add(int32(partition), data); err != nil {
			return err
		}
	}
	return nil
}

// Mirror appends batches with their own offsets atomically. frames has the given size.
func (s *Service) Mirror(ctx context.Context, name string, request streams.Mirror, frames io.Reader, size int64) error {
	st, err := s.find(name, request.ID)
	if err != nil {
		return err
	}
	ends := map[int32]int64{}
	for _, at := range request.Ends {
		ends[at.Partition] = at.Offset
	}
	copies := map[int32]streamlog.Copy{}
	err = readFrames(&io.LimitedReader{R: frames, N: size}, func(partition int32, data []byte) error {
		end, ok := ends[partition]
		if !ok {
			return api.Errorf(api.CodeInvalid, "partition %d has no end offset, or two frames", partition)
		}
		delete(ends, partition)
		copies[partition] = streamlog.Copy{After: end, Batches: slices.Clone(data)}
		return nil
	})
	if err != nil {
		return err
	}
	return apiError(s.Log.AppendCopies(ctx, st, copies))
}
