package delta

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path"
	"strings"

	"github.com/google/uuid"

	"github.com/weirflow/weir/connector/internal/lake"
)

// vectorLocation is a deletion vector as a split stores it: a range of a file, or else the vector itself.
type vectorLocation struct {
	Path   string `msgpack:"path,omitempty"`
	Offset int64  `msgpack:"offset,omitempty"`
	Size   int64  `msgpack:"size,omitempty"`
	Inline []byte `msgpack:"inline,omitempty"`
	Rows   int64  `msgpack:"rows"`
}

// locateVector resolves a descriptor ("Deletion Vector Descriptor Schema" in PROTOCOL.md).
func (l *log) locateVector(v *deletionVector) (at *vectorLocation, err error) {
	at = &vectorLocation{Size: int64(v.SizeInBytes) + lake.VectorFraming, Rows: v.Cardinality}
	if v.Offset != nil {
		at.Offset = int64(*v.Offset)
	}
	switch text := v.PathOrInlineDv; v.StorageType {
	case "p":
		at.Path, err = l.resolve(text)
		return at, err
	case "u":
		const encodedUUID = 20
		prefix := text[:max(len(text)-encodedUUID, 0)]
		if id, err := uuid.FromBytes(decodeZ85(text[len(prefix):])); err == nil {
			at.Path = l.root + path.Join("/", prefix, "deletion_vector_"+id.String()+".bin")
			return at, nil
		}
	case "i":
		if data := decodeZ85(text); v.SizeInBytes > 0 && len(data) >= int(v.SizeInBytes) {
			return &vectorLocation{Inline: data[:v.SizeInBytes], Rows: v.Cardinality}, nil
		}
	}
	return nil, fmt.Errorf("delta: reading %s: %w: the log has the invalid descriptor %.60q of storage type %q; restore the log from a backup",
		l.at, lake.ErrVector, v.PathOrInlineDv, v.StorageType)
}

const z85Digits = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ.-:+=^!/*?&<>()[]{}@%$#"

// decodeZ85 decodes ZeroMQ's variant of Base85. It returns nil for invalid text.
func decodeZ85(text string) (data []byte) {
	if len(text)%5 != 0 {
		return nil
	}
	var word uint64
	for i := range len(text) {
		digit := strings.IndexByte(z85Digits, text[i])
		if word = word*85 + uint64(digit); digit < 0 || word > math.MaxUint32 {
			return nil
		}
		if i%5 == 4 {
			data, word = binary.BigEndian.AppendUint32(data, uint32(word)), 0
		}
	}
	return data
}

// deletedRows returns the positions in a deletion vector.
func (r *reading) deletedRows(ctx context.Context, v *vectorLocation) ([]int64, error) {
	if v.Path == "" {
		rows, err := lake.DecodeVector(v.Inline, v.Rows)
		if err != nil {
			err = fmt.Errorf("delta: reading the log of %s: %w", r.location, err)
		}
		return rows, err
	}
	l, err := open(ctx, r.location)
	if err != nil {
		return nil, err
	}
	defer l.Close() // It was only read.
	rows, err := lake.ReadVector(ctx, l, v.Path, v.Offset, v.Size, v.Rows)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, changed(l.at, "the deletion vector %s no longer exists, probably because of VACUUM; %s", v.Path, r.reread())
	case err != nil:
		return nil, fmt.Errorf("delta: reading %s: %w", v.Path, err)
	}
	return rows, nil
}
