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

	"github.com/RoaringBitmap/roaring/v2/roaring64"
	"github.com/google/uuid"

	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/flow"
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
			data = binary.BigEndian.AppendUint32(data, uint32(word))
			word = 0
		}
	}
	return data
}

// encodeZ85 is the inverse of decodeZ85. It pads the data with zeros to a multiple of 4 bytes.
func encodeZ85(data []byte) string {
	var text []byte
	for ; len(data) > 0; data = data[min(len(data), 4):] {
		var padded [4]byte
		copy(padded[:], data)
		for word, weight := binary.BigEndian.Uint32(padded[:]), uint32(85*85*85*85); weight > 0; weight /= 85 {
			text = append(text, z85Digits[word/weight%85])
		}
	}
	return string(text)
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
		return nil, flow.CodePositionLost.Wrap(changed(l.at, "the deletion vector %s no longer exists, probably because of VACUUM",
			v.Path),
			r.reread())
	case err != nil:
		return nil, fmt.Errorf("delta: reading %s: %w", v.Path, err)
	}
	return rows, nil
}

// readVector returns the positions in a deletion vector, or nil if v is nil.
func (l *log) readVector(ctx context.Context, v *deletionVector) (set *roaring64.Bitmap, _ error) {
	if v == nil {
		return nil, nil
	}
	at, err := l.locateVector(v)
	if err != nil {
		return nil, err
	}
	var rows []int64
	if at.Path == "" {
		rows, err = lake.DecodeVector(at.Inline, at.Rows)
	} else {
		rows, err = lake.ReadVector(ctx, l, at.Path, at.Offset, at.Size, at.Rows)
	}
	set = roaring64.New()
	for _, row := range rows {
		set.Add(uint64(row))
	}
	return set, err
}

// vectorFile collects the deletion vectors of a commit ("Deletion Vector File Storage Format" in PROTOCOL.md).
type vectorFile struct {
	id   uuid.UUID
	data []byte
}

// vectorFileBytes is the size at which the next file is begun.
const vectorFileBytes = 16 << 20

func (f *vectorFile) add(ctx context.Context, w *rewriter, rows *roaring64.Bitmap) (*deletionVector, error) {
	if f.data == nil {
		const formatVersion = 1
		f.id = uuid.New()
		f.data = []byte{formatVersion}
	}
	offset := len(f.data)
	f.data = lake.AppendVector(f.data, rows)
	v := &deletionVector{StorageType: "u", PathOrInlineDv: encodeZ85(f.id[:]), Offset: new(int32(offset)),
		SizeInBytes: int32(len(f.data) - offset - lake.VectorFraming), Cardinality: count(rows)}
	if len(f.data) < vectorFileBytes {
		return v, nil
	}
	return v, f.flush(ctx, w)
}

func (f *vectorFile) flush(ctx context.Context, w *rewriter) error {
	data := f.data
	f.data = nil
	if data == nil {
		return nil
	}
	return w.store(ctx, "deletion_vector_"+f.id.String()+".bin", data)
}
