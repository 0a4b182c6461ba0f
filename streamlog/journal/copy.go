package journal

import (
	"bufio"
	"fmt"
	"hash/crc32"
	"io"
)

const copyBuffer = 256 << 10

// Verify checks every byte of the entries in the first size bytes of a file.
func Verify(f io.ReaderAt, size int64) error {
	return Copy(io.Discard, Scan(f, size), 0, size)
}

// Copy copies the entries between two positions of a file from r, which begins at the first position, and checks every
// byte. After an error, w may have received corrupt bytes.
func Copy(w io.Writer, r io.Reader, position, end int64) error {
	size := int(min(end-position, copyBuffer))
	c := copier{bufio.NewReaderSize(io.LimitReader(r, end-position), size), bufio.NewWriterSize(w, size)}
	for position < end {
		next, err := c.entry(position)
		if err == io.EOF || err == io.ErrUnexpectedEOF { //nolint:errorlint // a wrapped one is about a connection, not the file
			return fmt.Errorf("%w: the file ends within the entry at byte %d", ErrCorrupt, position)
		} else if err != nil {
			return err
		}
		position = next
	}
	return c.out.Flush()
}

type copier struct {
	in  *bufio.Reader
	out *bufio.Writer
}

// entry copies one entry, and returns its end.
func (c copier) entry(position int64) (int64, error) {
	var b [HeaderSize]byte
	if _, err := io.ReadFull(c.in, b[:]); err != nil {
		return 0, err
	}
	h, ok := parseHeader(b[:], position)
	if !ok {
		return 0, fmt.Errorf("%w: invalid entry header at byte %d", ErrCorrupt, position)
	}
	if _, err := c.out.Write(b[:]); err != nil {
		return 0, err
	}
	if err := c.part(position+HeaderSize, h.payloadSize, h.payloadChecksum); err != nil {
		return 0, err
	}
	return h.end(), c.part(h.metadataAt(), h.metadataSize, h.metadataChecksum)
}

func (c copier) part(position int64, size, checksum uint32) error {
	var sum uint32
	for left := int(size); left > 0; {
		b, err := c.in.Peek(min(left, c.in.Size()))
		if err != nil {
			return err
		}
		sum = crc32.Update(sum, crc32.MakeTable(crc32.Castagnoli), b)
		left -= len(b)
		if _, err := c.out.Write(b); err != nil {
			return err
		}
		_, _ = c.in.Discard(len(b)) // the bytes are buffered
	}
	if sum != checksum {
		return fmt.Errorf("%w: checksum mismatch in the %d bytes from byte %d", ErrCorrupt, size, position)
	}
	return nil
}
