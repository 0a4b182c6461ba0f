package fnapi

import (
	"errors"
	"fmt"

	"google.golang.org/grpc/encoding"
	grpcproto "google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
)

// buffers is the pool for received and sent data. The tiers match the message sizes: 4 MB from the Go SDK, and
// flushBytes plus a few ids from the runner.
var buffers = mem.NewTieredBufferPool(4<<10, 32<<10, 256<<10, flushBytes+4<<10, 4<<20+4<<10)

// part is one Elements.Data or Elements.Timers. In a received part, the slices alias the message's buffer.
type part struct {
	instruction []byte
	transform   []byte
	family      []byte
	data        []byte
	timers      bool
	last        bool
}

// inbound is a received Elements message, parsed in place.
type inbound struct {
	parts []part
	buf   mem.Buffer
}

// outbound is an already encoded message. An Elements message alternates between headers, which have the ids and
// lengths, and the data buffers, which are not copied.
type outbound struct{ slices mem.BufferSlice }

// codec is gRPC's proto codec, except for the large or frequent messages: Elements, whose data the proto codec would
// copy, and state requests.
type codec struct{ encoding.CodecV2 }

func newCodec() codec { return codec{encoding.GetCodecV2(grpcproto.Name)} }

func (c codec) Marshal(v any) (mem.BufferSlice, error) {
	if o, ok := v.(*outbound); ok {
		return o.slices, nil
	}
	return c.CodecV2.Marshal(v)
}

func (c codec) Unmarshal(data mem.BufferSlice, v any) error {
	if q, ok := v.(*stateRequest); ok {
		return q.unmarshal(data)
	}
	in, ok := v.(*inbound)
	if !ok {
		return c.CodecV2.Unmarshal(data, v)
	}
	in.buf = data.MaterializeToBuffer(buffers)
	if err := in.parse(in.buf.ReadOnlyData()); err != nil {
		in.buf.Free()
		in.buf = nil
		return err
	}
	return nil
}

// Field numbers of Elements.
const (
	elementsData   = 1
	elementsTimers = 2
	partInst       = 1
	partTransform  = 2
	dataBytes      = 3
	dataLast       = 4
	timersFamily   = 3
	timersBytes    = 4
	timersLast     = 5
)

var errElements = errors.New("fnapi: not an Elements message")

// parse splits a message into its parts. It skips unknown fields.
func (in *inbound) parse(b []byte) error {
	in.parts = in.parts[:0]
	for len(b) > 0 {
		num, typ, n := consumeTag(b)
		if n < 0 {
			return fmt.Errorf("%w: %w", errElements, protowire.ParseError(n))
		}
		b = b[n:]
		if typ != protowire.BytesType || num != elementsData && num != elementsTimers {
			if n = protowire.ConsumeFieldValue(num, typ, b); n < 0 {
				return fmt.Errorf("%w: %w", errElements, protowire.ParseError(n))
			}
			b = b[n:]
			continue
		}
		body, n := protowire.ConsumeBytes(b)
		if n < 0 {
			return fmt.Errorf("%w: %w", errElements, protowire.ParseError(n))
		}
		b = b[n:]
		p := part{timers: num == elementsTimers}
		if err := p.parse(body); err != nil {
			return err
		}
		in.parts = append(in.parts, p)
	}
	return nil
}

// consumeTag rejects invalid field numbers, which protowire accepts.
func consumeTag(b []byte) (protowire.Number, protowire.Type, int) {
	num, typ, n := protowire.ConsumeTag(b)
	if n > 0 && num > protowire.MaxValidNumber {
		return 0, 0, -1
	}
	return num, typ, n
}

func (p *part) parse(b []byte) error {
	for len(b) > 0 {
		num, typ, n := consumeTag(b)
		if n < 0 {
			return fmt.Errorf("%w: %w", errElements, protowire.ParseError(n))
		}
		b = b[n:]
		switch typ {
		case protowire.BytesType:
			var v []byte
			if v, n = protowire.ConsumeBytes(b); n >= 0 {
				p.set(num, v)
			}
		case protowire.VarintType:
			var v uint64
			if v, n = protowire.ConsumeVarint(b); n >= 0 && (num == dataLast && !p.timers || num == timersLast && p.timers) {
				p.last = v != 0
			}
		default:
			n = protowire.ConsumeFieldValue(num, typ, b)
		}
		if n < 0 {
			return fmt.Errorf("%w: %w", errElements, protowire.ParseError(n))
		}
		b = b[n:]
	}
	return nil
}

func (p *part) set(num protowire.Number, v []byte) {
	switch {
	case num == partInst:
		p.instruction = v
	case num == partTransform:
		p.transform = v
	case !p.timers && num == dataBytes, p.timers && num == timersBytes:
		p.data = v
	case p.timers && num == timersFamily:
		p.family = v
	}
}

// add appends one part to the message. It takes ownership of data, which may be nil.
func (o *outbound) add(instruction string, s Stream, data mem.Buffer, last bool) {
	var length int
	if data != nil {
		length = data.Len()
	}
	timers := s.Family != ""
	body := fieldSize(len(instruction)) + fieldSize(len(s.Transform))
	if timers {
		body += fieldSize(len(s.Family))
	}
	if length > 0 {
		body += fieldSize(length)
	}
	if last {
		body += 2
	}
	num := protowire.Number(elementsData)
	if timers {
		num = elementsTimers
	}
	head := make([]byte, 0, body-length+12)
	head = protowire.AppendTag(head, num, protowire.BytesType)
	head = protowire.AppendVarint(head, uint64(body))
	head = protowire.AppendTag(head, partInst, protowire.BytesType)
	head = protowire.AppendString(head, instruction)
	head = protowire.AppendTag(head, partTransform, protowire.BytesType)
	head = protowire.AppendString(head, s.Transform)
	lastNum, bytesNum := protowire.Number(dataLast), protowire.Number(dataBytes)
	if timers {
		lastNum, bytesNum = timersLast, timersBytes
		head = protowire.AppendTag(head, timersFamily, protowire.BytesType)
		head = protowire.AppendString(head, s.Family)
	}
	if last {
		head = protowire.AppendTag(head, lastNum, protowire.VarintType)
		head = protowire.AppendVarint(head, 1)
	}
	if length > 0 {
		head = protowire.AppendTag(head, bytesNum, protowire.BytesType)
		head = protowire.AppendVarint(head, uint64(length))
	}
	o.slices = append(o.slices, mem.SliceBuffer(head))
	switch {
	case length > 0:
		o.slices = append(o.slices, data)
	case data != nil:
		data.Free()
	}
}

// fieldSize returns the encoded size of a field of n bytes whose number is below 16.
func fieldSize(n int) int { return 1 + protowire.SizeBytes(n) }
