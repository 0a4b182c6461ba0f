package replica

import (
	"cmp"
	"encoding/json"
	"strings"

	"github.com/klauspost/compress/zstd"
)

// packedBytes is the size from which the definitions in a position are compressed. Release 0.3.0 reads only plain JSON.
const packedBytes = 256 << 10

// EncodeTables returns the stored form of the definitions of all tables, which each page and checkpoint repeats. A job that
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
	return string(w.EncodeAll(text, nil)), nil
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
