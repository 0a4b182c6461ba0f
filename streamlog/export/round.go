package export

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"time"
	"unsafe"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/iceberg"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/batch"
	"github.com/weirflow/weir/table"
)

// roundBytes is the memory for the records of one commit. The last record may exceed it.
const roundBytes = 64 << 20

// export is the state of one stream's goroutine.
type export struct {
	*Exporter
	stream      streamlog.Stream
	expireAfter time.Duration
	logger      *slog.Logger

	archive       *iceberg.Archive       // nil until the first round, and after a failure
	schemas       map[string]*rowDecoder // by the header of their values
	latestColumns []table.Column
	// first is the partition at which the next round begins, so that each has its turn during a backlog.
	first int32
	// healthy means that the root has been told of a success, and of no failure since.
	healthy bool
}

func (x *export) close() {
	if x.archive != nil {
		_ = x.archive.Close() // Whatever was not committed is exported again.
	}
	x.archive = nil
	x.schemas = nil
}

func (x *export) keyed() bool { return x.stream.Config.HasPolicy("compact") }

func (x *export) roundInTurn(ctx context.Context) (more bool, err error) {
	select {
	case x.turn <- struct{}{}:
		defer func() { <-x.turn }()
	case <-ctx.Done():
		return false, ctx.Err()
	}
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	return x.round(ctx)
}

func (x *export) open(ctx context.Context) (err error) {
	if err := x.log.CatchUp(ctx); err != nil {
		return err
	}
	location := x.stream.Config[streamlog.IcebergLocation]
	known := x.recordOf(idOf(x.stream))
	x.schemas = map[string]*rowDecoder{}
	x.archive, err = iceberg.OpenArchive(ctx, location, metadataColumns, iceberg.ArchiveOptions{
		Source: idOf(x.stream), Keyed: x.keyed(), MustExist: known.Location == location, ExpireAfter: x.expireAfter, Log: x.logger})
	if err == nil && x.archive.Serial() > known.Serial { // The previous exporter may just have committed.
		err = x.log.CatchUp(ctx)
		known = x.recordOf(idOf(x.stream))
	}
	switch {
	case err != nil:
		return err
	case x.archive.Serial() > known.Serial:
		return diverged("the table is newer than the stream, as after a restore from a backup")
	case known.Location != location:
		_, err = x.claim(ctx, 0)
	}
	return err
}

// diverged returns the error for a log that does not continue its table.
func diverged(format string, args ...any) error {
	return fmt.Errorf("%w: %s; set %s to a new directory, which starts a table with the records that the stream still has",
		streamlog.ErrConflict, fmt.Sprintf(format, args...), streamlog.IcebergLocation)
}

// round commits the next records, and reports whether some did not fit.
func (x *export) round(ctx context.Context) (more bool, err error) {
	defer func() { clear(x.schemas) }() // Their requests to the registry use ctx.
	if x.archive == nil {
		if err := x.open(ctx); err != nil {
			return false, err
		}
	}
	in := records{next: map[int32]int64{}}
	if err := x.read(ctx, &in); err != nil {
		return false, err
	}
	if !maps.Equal(in.next, x.archive.Offsets()) {
		var keys map[string]int
		if x.keyed() {
			keys = in.keepLatest()
		}
		// The records of other shards may have schemas that this one has yet to copy.
		if err := cmp.Or(x.log.CatchUp(ctx), x.registry.Refresh()); err != nil {
			return false, err
		}
		if err := x.write(ctx, in.messages); err != nil {
			return false, err
		}
		serial, err := x.claim(ctx, 1)
		if err != nil {
			return false, err
		}
		if err := x.archive.Commit(ctx, serial, in.next, keys); err != nil {
			return false, err
		}
	}
	ends := make([]int64, x.stream.Partitions)
	for i := range ends {
		ends[i] = in.next[int32(i)]
	}
	return in.more, x.log.SetExported(ctx, x.stream, ends)
}

// records are those of one round.
type records struct {
	messages []connector.Message
	next     map[int32]int64
	more     bool
	bytes    int
	arena    []byte
}

func (x *export) read(ctx context.Context, in *records) error {
	statuses := x.log.DescribeStream(ctx, x.stream)
	start, n := x.first, x.stream.Partitions
	for i := range n {
		p := streamlog.Partition{Stream: x.stream.Name, Index: (start + i) % n}
		status := statuses[p.Index]
		if status.Err != nil {
			return status.Err
		}
		stable := streamlog.Range{Start: status.Start, End: status.Stable}
		from, begun := x.archive.Offsets()[p.Index]
		switch {
		case !begun:
			from = stable.Start
		case from < stable.Start:
			return diverged("the table has %s up to offset %d, but the records before offset %d have been deleted", p, from, stable.Start)
		case from > stable.End:
			return diverged("the table has %s up to offset %d, but the stream ends at offset %d", p, from, stable.End)
		}
		in.next[p.Index] = from
		if from < stable.End && in.bytes < roundBytes {
			if err := in.readPartition(x.log, p, stable.End); err != nil {
				return err
			}
			x.first = (p.Index + 1) % n
		}
		in.more = in.more || in.next[p.Index] < stable.End
	}
	if now, err := x.log.Stream(x.stream.Name); err != nil || now.ID != x.stream.ID {
		return fmt.Errorf("stream %q has been deleted", x.stream.Name)
	}
	return nil
}

func (in *records) readPartition(log *streamlog.Log, p streamlog.Partition, end int64) error {
	reader := log.NewReader()
	defer reader.Close()
	from, stopped := in.next[p.Index], int64(-1)
	if err := reader.Prefetch(p, from); err != nil {
		return err
	}
	next, err := reader.Records(p, from, func(r batch.Record) bool {
		if in.bytes >= roundBytes || r.Offset >= end {
			stopped = r.Offset
			return false
		}
		in.add(p, &r)
		return true
	})
	in.next[p.Index] = next
	if stopped >= 0 {
		in.next[p.Index] = stopped
	}
	return err
}

func (in *records) add(p streamlog.Partition, r *batch.Record) {
	m := connector.Message{Key: in.copy(r.Key), Value: in.copy(r.Value), Time: flow.MinTime, Topic: p.Stream, Partition: p.Index, Offset: r.Offset}
	if r.Timestamp >= 0 && r.Timestamp <= math.MaxInt64/1000 {
		m.Time = flow.Time(r.Timestamp * 1000)
	}
	for key, value := range batch.Headers(in.copy(r.Headers)).All {
		m.Headers = append(m.Headers, connector.Header{Key: string(key), Value: value})
	}
	in.messages = append(in.messages, m)
	in.bytes += int(unsafe.Sizeof(m)) + r.Size() + len(m.Headers)*int(unsafe.Sizeof(connector.Header{}))
}

// copy preserves the difference between null and empty.
func (in *records) copy(b []byte) []byte {
	const arenaSize = 256 << 10
	if b == nil {
		return nil
	}
	if len(b) >= cap(in.arena)-len(in.arena) {
		in.arena = make([]byte, 0, max(len(b), arenaSize))
	}
	at := len(in.arena)
	in.arena = append(in.arena, b...)
	return in.arena[at:len(in.arena):len(in.arena)]
}

// keepLatest turns the records that later ones replace into tombstones, which have no row, and returns all keys. So it does
// with a record without a key, which compaction removes.
func (in *records) keepLatest() map[string]int {
	latest := map[string]int{}
	for i := range in.messages {
		m := &in.messages[i]
		if m.Key == nil {
			m.Value = nil
			continue
		}
		key := unsafe.String(unsafe.SliceData(m.Key), len(m.Key))
		if before, ok := latest[key]; ok {
			in.messages[before].Value = nil
		}
		latest[key] = i
	}
	return latest
}
