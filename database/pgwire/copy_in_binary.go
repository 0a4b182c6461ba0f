package pgwire

import (
	"errors"
	"io"
)

// take returns the next n bytes, which are valid until the next read. n must not exceed copyBufferSize.
func (r *copyReader) take(n int) ([]byte, error) {
	b, err := r.in.Peek(n)
	if errors.Is(err, io.EOF) {
		return nil, badCopyData("unexpected EOF in COPY data")
	}
	r.in.Discard(len(b))
	return b, err
}

func (r *copyReader) startBinary() error {
	if b, err := r.in.Peek(len(binarySignature)); err != nil && !errors.Is(err, io.EOF) {
		return err
	} else if string(b) != binarySignature {
		return badCopyData("COPY file signature not recognised").WithHint("the data is not in the binary format; use FORMAT csv or FORMAT text")
	}
	header, err := r.take(len(binaryHeader))
	if err != nil {
		return err
	}
	header = header[len(binarySignature):]
	if be.Uint16(header) != 0 {
		return badCopyData("unrecognised critical flags in COPY file header")
	}
	for extension := be.Uint32(header[4:]); extension > 0 && err == nil; extension -= min(extension, copyBufferSize) {
		_, err = r.take(int(min(extension, copyBufferSize)))
	}
	r.line = 0
	return err
}

func (r *copyReader) readBinaryRow() error {
	r.line++
	if _, err := r.in.Peek(1); errors.Is(err, io.EOF) { // pgx sends no trailer.
		r.done = true
		return nil
	}
	b, err := r.take(2)
	if err != nil {
		return err
	} else if string(b) == binaryTrailer {
		return r.finish()
	} else if n := int(be.Uint16(b)); n != len(r.columns) {
		return badCopyData("row field count is %d, expected %d", n, len(r.columns))
	}
	start := len(r.data)
	for range r.columns {
		if b, err = r.take(4); err != nil {
			return err
		}
		size := int(int32(be.Uint32(b)))
		if size < -1 {
			return badCopyData("invalid field size")
		} else if size > maxCopyRow-(len(r.data)-start) {
			return errLongRow
		}
		for rest := size; rest > 0; rest -= len(b) {
			if b, err = r.take(min(rest, copyBufferSize)); err != nil {
				return err
			}
			r.data = append(r.data, b...)
		}
		r.fields = append(r.fields, field{end: len(r.data), null: size == -1})
	}
	return nil
}
