package mysql

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	gomysql "github.com/go-mysql-org/go-mysql/mysql"
	"github.com/go-mysql-org/go-mysql/replication"
	"github.com/klauspost/compress/zstd"
)

// packed is a transaction that the server has compressed as a whole. Its events are unpacked one by one: there may be gigabytes of them.
type packed struct {
	in    *zstd.Decoder // nil until there was one
	open  bool
	event bytes.Buffer
}

// begin takes the event's body, which is to stay as it is until next has no more: fields, each behind its type and length, a zero, and what is compressed.
func (p *packed) begin(b []byte) (err error) {
	for b[0] != replication.OTW_PAYLOAD_HEADER_END_MARK {
		kind := b[0]
		n, _, head := gomysql.LengthEncodedInt(b[1:])
		field := b[1+head:][:n]
		if how, _, _ := gomysql.LengthEncodedInt(field); kind == replication.OTW_PAYLOAD_COMPRESSION_TYPE_FIELD && how != replication.ZSTD {
			return fmt.Errorf("a transaction in the binlog is compressed with the unknown algorithm %d", how)
		}
		b = b[1+head+len(field):]
	}
	if p.in == nil {
		if p.in, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1)); err != nil {
			return err
		}
	}
	p.open = true
	return p.in.Reset(bytes.NewReader(b[1:]))
}

// next is the event that comes, and nil behind the last one. It has room at its end for a checksum of so many bytes, as the others have.
func (p *packed) next(sum int) ([]byte, error) {
	if !p.open {
		return nil, nil
	}
	p.event.Reset()
	n, err := io.CopyN(&p.event, p.in, replication.EventHeaderSize)
	if n == 0 && errors.Is(err, io.EOF) {
		p.open = false
		return nil, p.in.Reset(nil)
	}
	if err == nil {
		_, err = io.CopyN(&p.event, p.in, int64(binary.LittleEndian.Uint32(p.event.Bytes()[9:]))-n)
	}
	if err != nil {
		return nil, fmt.Errorf("a compressed transaction in the binlog cannot be read: %w", err)
	}
	p.event.Write(make([]byte, sum))
	b := p.event.Bytes()
	binary.LittleEndian.PutUint32(b[9:], uint32(len(b)))
	return b, nil
}

func (p *packed) close() {
	if p.in != nil {
		p.in.Close()
	}
}
