package stream

import (
	"context"
	"errors"
	"fmt"
	"sort"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/streamlog/batch"
)

// CopyRowsOption is the option with which a source of a database stores its rows instead of their offsets.
const CopyRowsOption = "copy-rows"

// ErrGone is wrapped by the errors of a [Holder] if a stream, or a record of it, does not exist.
var ErrGone = errors.New("the records are gone")

// Holder is the client with which a database keeps records in streams, and reads them again by their offsets. It retries through
// outages, and is safe for concurrent use.
type Holder struct{ session *session }

// NewHolder returns a client of the streams of a cluster.
func NewHolder(c Connection) (*Holder, error) {
	s, err := c.open()
	return &Holder{s}, err
}

// Close closes the idle connections.
func (h *Holder) Close() error { return h.session.Close() }

func holderRequest[T any](ctx context.Context, h *Holder, send func(context.Context, *client.Client) (T, error)) (out T, err error) {
	err = h.session.retry(ctx, nil, requestTimeout, func(ctx context.Context, c *client.Client) (err error) {
		out, err = send(ctx, c)
		return err
	})
	if hasCode(err, api.CodeNotFound, api.CodeConflict) {
		err = fmt.Errorf("%w: %s", ErrGone, withoutHint(err))
	} else if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return out, err
}

// Describe returns a stream with its holds.
func (h *Holder) Describe(ctx context.Context, name string) (streams.Info, error) {
	return holderRequest(ctx, h, func(ctx context.Context, c *client.Client) (streams.Info, error) { return c.Stream(ctx, name) })
}

// Hold changes a hold, and returns the stream with its holds.
func (h *Holder) Hold(ctx context.Context, name string, r streams.HoldRequest) (streams.Info, error) {
	return holderRequest(ctx, h, func(ctx context.Context, c *client.Client) (streams.Info, error) { return c.HoldStream(ctx, name, r) })
}

// Holds returns the holds of all streams. It first waits for a while if they still have the version after.
func (h *Holder) Holds(ctx context.Context, after string) (streams.HoldList, error) {
	return holderRequest(ctx, h, func(ctx context.Context, c *client.Client) (streams.HoldList, error) {
		return c.StreamHolds(ctx, after)
	})
}

const (
	// The requests of a [Cursor] for one partition double in size, from minReadAhead to maxReadAhead.
	minReadAhead = 16 << 10
	maxReadAhead = 2 << 20
	// cursorBytes limits what a cursor keeps for all partitions, apart from its latest response.
	cursorBytes = 16 << 20
	// recordBytes is the size of a [batch.Record].
	recordBytes = 96
)

// Cursor reads records by their offsets. It reads ahead, so the offsets of each partition should ascend. It belongs to one goroutine.
type Cursor struct {
	holder     *Holder
	name, id   string
	decoder    batch.Decoder
	partitions map[int32]*readAhead
	bytes      int
}

// readAhead has the records of a partition from the offset start on: some decoded ones, and the batches after them.
type readAhead struct {
	start   int64
	records []batch.Record
	batches []batch.Batch
	// decoded is the memory of records.
	decoded                     []batch.Record
	responseBytes, decodedBytes int
}

// Cursor returns a cursor of the stream with a name and an ID.
func (h *Holder) Cursor(name, id string) *Cursor {
	return &Cursor{holder: h, name: name, id: id, partitions: map[int32]*readAhead{}}
}

// Append appends the committed records with the offsets from start to end, excluding end. Each of them must exist.
func (c *Cursor) Append(ctx context.Context, to []connector.Message, partition int32, start, end int64, headers bool) ([]connector.Message, error) {
	if c.bytes > cursorBytes && len(c.partitions) > 1 {
		clear(c.partitions)
		c.bytes = 0
	}
	p := c.partitions[partition]
	if p == nil {
		p = &readAhead{}
		c.partitions[partition] = p
	} else if start < p.start {
		p.records = nil
		p.batches = nil
	}
	p.start = end
	p.skipTo(start)
	convert := messages(c.name, headers)
	for offset := start; offset < end; offset++ {
		if len(p.records) == 0 {
			if err := c.decodeBatch(ctx, p, partition, offset); err != nil {
				return to, err
			}
		}
		if len(p.records) == 0 || p.records[0].Offset != offset {
			return to, fmt.Errorf("%w: partition %d of stream %q has no committed record at offset %d", ErrGone, partition, c.name, offset)
		}
		m, _ := convert(recordOf(partition, &p.records[0])) // It cannot fail.
		to = append(to, m)
		p.records = p.records[1:]
	}
	return to, nil
}

func (p *readAhead) skipTo(offset int64) {
	p.records = p.records[sort.Search(len(p.records), func(i int) bool { return p.records[i].Offset >= offset }):]
}

// decodeBatch sets the records to those from an offset to the end of its batch, if there is one.
func (c *Cursor) decodeBatch(ctx context.Context, p *readAhead, partition int32, offset int64) error {
	for len(p.batches) > 0 && p.batches[0].End() <= offset {
		p.batches = p.batches[1:]
	}
	if len(p.batches) == 0 {
		if err := c.fetch(ctx, p, partition, offset); err != nil || len(p.batches) == 0 {
			return err
		}
	}
	clear(p.decoded)
	p.decoded = p.decoded[:0]
	size := 0
	err := c.decoder.Records(p.batches[0], func(r batch.Record) {
		p.decoded = append(p.decoded, r)
		size += recordBytes + r.Size()
	})
	c.decoder.Detach()
	if err != nil {
		return permanent("stream %q, partition %d, offset %d: %w", c.name, partition, offset, err)
	}
	c.bytes += size - p.decodedBytes
	p.decodedBytes = size
	p.batches = p.batches[1:]
	p.records = p.decoded
	p.skipTo(offset)
	return nil
}

func (c *Cursor) fetch(ctx context.Context, p *readAhead, partition int32, offset int64) (err error) {
	request := streams.Read{ID: c.id, Splits: []streams.Split{{Partition: partition, Start: offset, End: -1}},
		SplitBytes: min(max(2*p.responseBytes, minReadAhead), maxReadAhead, cursorBytes/4/len(c.partitions))}
	p.batches, err = holderRequest(ctx, c.holder, func(ctx context.Context, cl *client.Client) ([]batch.Batch, error) {
		frames, err := c.holder.session.routerOf(c.name, nil).read(ctx, cl, request)
		if err == nil && len(frames) == 0 { // A broker that has been replaced lacks the latest records.
			frames, err = cl.ReadBatches(ctx, c.name, request)
		}
		if err != nil {
			return nil, err
		}
		c.bytes += len(frames) - p.responseBytes
		p.responseBytes = len(frames)
		batches, err := parseFrames(frames, request.Splits)
		return batches[0], err
	})
	return err
}
