package mysql

import (
	"bytes"
	"compress/flate"
	"compress/zlib"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"io"
	"net/netip"
	"strconv"

	gomysql "github.com/go-mysql-org/go-mysql/mysql"
	"github.com/go-mysql-org/go-mysql/replication"
)

// fixedType is a type of MariaDB that the binlog describes as BINARY(size), while a query returns it as text.
type fixedType struct {
	size   int
	format func(dst, b []byte) []byte
}

// fixedTypes are indexed by their names in information_schema.
var fixedTypes = map[string]fixedType{"uuid": {16, appendUUID}, "inet4": {4, appendInet4}, "inet6": {16, appendInet6}}

func appendUUID(dst, b []byte) []byte {
	for _, n := range [...]int{4, 2, 2, 2} {
		dst, b = append(hex.AppendEncode(dst, b[:n]), '-'), b[n:]
	}
	return hex.AppendEncode(dst, b)
}

func appendInet4(dst, b []byte) []byte { return netip.AddrFrom4([4]byte(b)).AppendTo(dst) }

// appendInet6 differs from RFC 5952 as the server does: it also shortens a single group of zeros, and writes
// IPv4-compatible addresses with dots.
func appendInet6(dst, b []byte) []byte {
	group := func(i int) uint16 { return binary.BigEndian.Uint16(b[2*i:]) }
	gap, length := -1, 0
	for i, run := 0, 0; i < 8; i++ {
		run++
		if group(i) != 0 {
			run = 0
		} else if run > length {
			gap, length = i+1-run, run
		}
	}
	for i := 0; i < 8; i++ {
		switch {
		case i == gap:
			if i == 0 {
				dst = append(dst, ':')
			}
			dst = append(dst, ':')
			i = i + length - 1
		case i == 6 && gap == 0 && (length == 6 || length == 5 && group(5) == 0xffff):
			return appendInet4(dst, b[12:])
		default:
			dst = strconv.AppendUint(dst, uint64(group(i)), 16)
			if i < 7 {
				dst = append(dst, ':')
			}
		}
	}
	return dst
}

// The type codes of COMPRESSED columns.
const (
	compressedBlob    = 140
	compressedVarchar = 141
)

// columnTypes returns the type codes in a table map event. They follow the table's id, flags and two names.
func columnTypes(event []byte) []byte {
	b := event[replication.EventHeaderSize+8:]
	for range 2 {
		b = b[1+int(b[0])+1:]
	}
	n, _, head := gomysql.LengthEncodedInt(b)
	return b[head : head+int(n)]
}

// withoutCompression returns a copy of a table map event in which COMPRESSED columns have their ordinary types, whose
// metadata has the same layout. The library does not know the others.
func withoutCompression(event []byte) []byte {
	event = bytes.Clone(event)
	types := columnTypes(event)
	for i, t := range types {
		switch t {
		case compressedBlob:
			types[i] = gomysql.MYSQL_TYPE_BLOB
		case compressedVarchar:
			types[i] = gomysql.MYSQL_TYPE_VARCHAR
		}
	}
	return event
}

var errCompressed = errors.New("the compressed value cannot be decoded")

// decompress returns the content of a compressed event or column value. Its first byte is 0 if the rest is not compressed.
// Otherwise that byte has the method in its upper half, a bit for the absence of zlib's wrapper, and the size of the
// original length, which follows.
func decompress(b []byte) ([]byte, error) {
	if len(b) == 0 || b[0] == 0 {
		return b[min(len(b), 1):], nil
	}
	const zlibMethod = 8
	head := 1 + int(b[0]&7)
	if b[0]>>4 != zlibMethod || head > min(len(b), 5) {
		return b, errCompressed
	}
	var r io.Reader = bytes.NewReader(b[head:])
	var err error
	if b[0]&8 != 0 {
		r = flate.NewReader(r)
	} else if r, err = zlib.NewReader(r); err != nil {
		return b, errCompressed
	}
	size := int64(bigEndian(b[1:head]))
	content, err := io.ReadAll(io.LimitReader(r, size))
	if err != nil || int64(len(content)) != size {
		return b, errCompressed
	}
	return content, nil
}
