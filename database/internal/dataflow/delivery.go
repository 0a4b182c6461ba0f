package dataflow

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/database/internal/zset"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/unpack"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/rowenc"
)

// Delivery is what a job has emitted for a relation between two of its checkpoints.
type Delivery struct {
	Changes *zset.Changes
	// Parts are those of a [PartWriter]. They follow the changes.
	Parts     []zset.Part
	Watermark flow.Time
	Events
	// failing is set for a view.
	failing FailingRows
}

// committable is the stored form of a [Delivery]. Its blocks, each after its length, are either inline or in a staged file.
type committable struct {
	Inline    []byte           `msgpack:"inline,omitempty"`
	File      *checkpoint.File `msgpack:"file,omitempty"`
	Parts     []zset.Part      `msgpack:"parts,omitempty"`
	Watermark int64            `msgpack:"watermark,omitempty"`
	Complete  bool             `msgpack:"complete,omitempty"`
	Events    *Events          `msgpack:"events,omitempty"`
	Failing   *FailingRows     `msgpack:"failing,omitempty"`
}

// inlineBytes is the size up to which changes are part of the manifest, which saves the fsync calls of a file.
const inlineBytes = 256 << 10

func encodeDelivery(ctx *operator.WriterContext, d *Delivery) ([]byte, error) {
	c := committable{Parts: d.Parts, Watermark: int64(d.Watermark), Complete: d.Complete()}
	if d.Events != (Events{}) {
		c.Events = &d.Events
	}
	if d.failing.Count != 0 {
		c.Failing = &d.failing
	}
	write := func(to io.Writer) error {
		var framed []byte
		return d.Changes.Blocks(func(block string) error {
			framed = rowenc.AppendText(framed[:0], block)
			_, err := to.Write(framed)
			return err
		})
	}
	if d.Changes.Empty() || d.Changes.Bytes <= inlineBytes {
		var inline bytes.Buffer
		if err := write(&inline); err != nil {
			return nil, err
		}
		c.Inline = inline.Bytes()
		return msgpack.Marshal(&c)
	}
	staged, err := ctx.Staging.Create(ctx.Context, "changes")
	if err != nil {
		return nil, err
	}
	defer staged.Abort()
	if err := write(staged); err != nil {
		return nil, err
	}
	file, err := staged.Commit()
	c.File = &file
	if err != nil {
		return nil, err
	}
	return msgpack.Marshal(&c)
}

// stagedFiles reads the files that committables refer to.
type stagedFiles interface {
	Open(ctx context.Context, f checkpoint.File) (io.ReadCloser, error)
}

// decode adds a committable to the delivery.
func (d *Delivery) decode(ctx context.Context, staging stagedFiles, data []byte, kept keptChunks) (err error) {
	var c committable
	if err := unpack.Unmarshal(data, &c); err != nil {
		return fmt.Errorf("decoding the changes in a checkpoint: %w", err)
	}
	d.Watermark = max(d.Watermark, flow.Time(c.Watermark))
	if c.Events == nil {
		c.Events = &Events{Begun: c.Complete, Ended: c.Complete}
	}
	d.add(*c.Events)
	if c.Events.Begun {
		d.Changes.Reset()
		d.Parts = nil
	}
	kept.attach(c.Parts)
	d.Parts = append(d.Parts, c.Parts...)
	if c.Failing != nil {
		d.failing = *c.Failing
	}
	from := io.NopCloser(bytes.NewReader(c.Inline))
	size := int64(len(c.Inline))
	if c.File != nil {
		if from, err = staging.Open(ctx, *c.File); err != nil {
			return err
		}
		size = c.File.Size
	}
	defer func() { err = errors.Join(err, from.Close()) }()
	defer func() { // The checksum of a file is verified only at its end.
		if recover() != nil {
			err = errors.New("the changes in a checkpoint are corrupt")
		}
	}()
	r := bufio.NewReader(from)
	for {
		n, err := binary.ReadUvarint(r)
		if errors.Is(err, io.EOF) {
			return d.Changes.Finish()
		}
		block := make([]byte, min(n, uint64(size)))
		if err == nil {
			_, err = io.ReadFull(r, block)
		}
		if err == nil {
			err = d.Changes.AddBlock(rowenc.Lent(block))
		}
		if err != nil {
			return err
		}
	}
}
