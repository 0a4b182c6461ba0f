package replica

import (
	"bytes"
	"cmp"
	"encoding/json"
	"strings"

	"github.com/klauspost/compress/zstd"
	"github.com/zeebo/xxh3"
)

// packedBytes is the size from which the definitions in a position are compressed. Release 0.3.0 reads only plain JSON.
const packedBytes = 256 << 10

// frameTables is the mean number of tables that are compressed together. Their names decide where a frame ends, so a table's change
// affects only its frame, and checkpoint storage writes only that.
const frameTables = 16

// EncodeTables returns the stored form of the definitions of all tables, which each position has. A job that
// release 0.3.0 has run stays uncompressed, because a rolling upgrade returns it to that release if the upgraded agents are lost.
func (t *Tracker) EncodeTables(tables any) (string, error) {
	text, err := json.Marshal(tables)
	if err != nil || len(text) < packedBytes || !t.state.Compress {
		return string(text), err
	}
	w, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(1<<20))
	if err != nil {
		return "", err
	}
	var packed, frame []byte
	for part := range bytes.SplitAfterSeq(text, []byte(`"name":{`)) {
		if name, _, _ := bytes.Cut(part, []byte("}")); xxh3.Hash(name)%frameTables == 0 {
			packed = w.EncodeAll(frame, packed)
			frame = frame[:0]
		}
		frame = append(frame, part...)
	}
	return string(w.EncodeAll(frame, packed)), nil
}

// DecodeTables is the inverse of [Tracker.EncodeTables]. It leaves tables as it is if nothing is stored.
func DecodeTables(stored string, tables any) error {
	if !strings.HasPrefix(stored, "\x28\xb5\x2f\xfd") {
		return json.Unmarshal([]byte(cmp.Or(stored, "null")), tables)
	}
	r, err := zstd.NewReader(strings.NewReader(stored), zstd.WithDecoderConcurrency(1))
	if err != nil {
		return err
	}
	defer r.Close()
	return json.NewDecoder(r).Decode(tables)
}
