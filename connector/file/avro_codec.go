package file

import (
	"bytes"
	"compress/bzip2"
	"compress/flate"
	"fmt"
	"io"

	"github.com/twmb/avro/ocf"

	"github.com/weirflow/weir/operator"
)

// unpacking is a codec's way back.
type unpacking interface {
	Name() string
	ocf.BoundedDecompressor
	Close() error
}

// unpackingOf finds the codec that a header names; null is nil. The Avro specification has them under "Required Codecs"
// and "Optional Codecs".
func unpackingOf(name, path string) (unpacking, error) {
	switch name {
	case "", "null":
		return nil, nil
	case "deflate":
		return ocf.DeflateCodec(flate.DefaultCompression).(unpacking), nil
	case "snappy":
		return ocf.SnappyCodec().(unpacking), nil
	case "bzip2":
		return bzip2Blocks{}, nil
	case "zstandard":
		z, err := ocf.ZstdCodec(nil, nil)
		if err != nil {
			return nil, fmt.Errorf("file: creating a zstd decoder: %w", err)
		}
		return z.(unpacking), nil
	}
	return nil, refused(path, "is compressed with the Avro codec %q, which is not supported; write it with null, deflate, snappy, bzip2 or zstandard", operator.Excerpt(name, 40))
}

// bzip2Blocks unpacks what the library lacks.
type bzip2Blocks struct{}

func (bzip2Blocks) Name() string { return "bzip2" }

func (bzip2Blocks) Close() error { return nil }

func (bzip2Blocks) DecompressBounded(src []byte, most int64) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(bzip2.NewReader(bytes.NewReader(src)), most+1))
	if err == nil && int64(len(data)) > most {
		return nil, fmt.Errorf("it has more than %d bytes", most)
	}
	return data, err
}
