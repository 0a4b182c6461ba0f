package batch

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/snappy/xerial"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

var records = []Record{
	{Offset: 0, Timestamp: 20, Key: []byte("k"), Value: bytes.Repeat([]byte("value"), 20_000)},
	{Offset: 1, Timestamp: 30, Value: []byte{}},
	{Offset: 2, Timestamp: 10, Key: []byte("tombstone")},
}

// repaired gives a modified batch the right length and checksum.
func repaired(b Batch) Batch {
	be.PutUint32(b[atLength:], uint32(len(b)-atLeaderEpoch))
	b.updateChecksum()
	return b
}

func compressions(b Batch) map[string]Batch {
	data := b[headerSize:]
	with := func(codec byte, body []byte) Batch {
		out := slices.Concat(b[:headerSize], body)
		out[atAttributes+1] = codec
		return repaired(out)
	}
	var gzipped, framed bytes.Buffer
	g, l := gzip.NewWriter(&gzipped), lz4.NewWriter(&framed)
	g.Write(data)
	g.Close()
	l.Write(data)
	l.Close()
	z, _ := zstd.NewWriter(nil)
	return map[string]Batch{
		"gzip": with(codecGzip, gzipped.Bytes()), "lz4": with(codecLZ4, framed.Bytes()), "zstd": with(codecZstd, z.EncodeAll(data, nil)),
		"snappy": with(codecSnappy, snappy.Encode(nil, data)), "snappy-java": with(codecSnappy, xerial.Encode(nil, data)),
	}
}

func TestCodecs(t *testing.T) {
	var d Decoder
	for name, data := range compressions(Build(NoProducer, records...)) {
		b, latest, err := d.Validate(data, nil)
		if err != nil || latest != 30 {
			t.Fatalf("%s: greatest timestamp %d, error %v", name, latest, err)
		}
		var got []Record
		d.Records(b, func(r Record) { got = append(got, r) })
		if diff := cmp.Diff(records, got, cmp.Comparer(func(a, b []byte) bool { return bytes.Equal(a, b) && (a == nil) == (b == nil) })); diff != "" {
			t.Errorf("%s: %.500s", name, diff)
		}
		if _, _, err := d.Validate(repaired(data[:len(data)-12]), nil); !errors.Is(err, ErrInvalid) {
			t.Errorf("%s, truncated: %v", name, err)
		}
	}
}

func TestExpansionIsBounded(t *testing.T) {
	for name, data := range compressions(Build(NoProducer, Record{Value: make([]byte, MaxUncompressed)})) {
		if _, _, err := new(Decoder).Validate(data, nil); !errors.Is(err, ErrTooLarge) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestRejections(t *testing.T) {
	for name, c := range map[string]struct {
		change func(Batch) Batch
		want   error
	}{
		"flipped bit":      {func(b Batch) Batch { b[len(b)-1] ^= 1; return b }, ErrCorrupt},
		"truncated":        {func(b Batch) Batch { return b[:len(b)-1] }, ErrCorrupt},
		"empty":            {func(Batch) Batch { return nil }, ErrCorrupt},
		"old format":       {func(b Batch) Batch { b[atMagic] = 1; return b }, ErrInvalid},
		"two batches":      {func(b Batch) Batch { return append(b, b...) }, ErrInvalid},
		"control batch":    {func(b Batch) Batch { b[atAttributes+1] = 0x20; return repaired(b) }, ErrInvalid},
		"unknown codec":    {func(b Batch) Batch { b[atAttributes+1] = 7; return repaired(b) }, ErrInvalid},
		"wrong last delta": {func(b Batch) Batch { b[atLastDelta+3]++; return repaired(b) }, ErrInvalid},
		"missing record":   {func(b Batch) Batch { b[atLastDelta+3]++; b[atCount+3]++; return repaired(b) }, ErrInvalid},
		"extra record":     {func(b Batch) Batch { b[atLastDelta+3]--; b[atCount+3]--; return repaired(b) }, ErrInvalid},
		"offset gap":       {func(b Batch) Batch { b[headerSize+3] = 2; return repaired(b) }, ErrInvalid},
		"no sequence":      {func(b Batch) Batch { b[atProducerID] = 0; return repaired(b) }, ErrInvalid},
	} {
		if _, _, err := new(Decoder).Validate(c.change(Build(NoProducer, records[1:]...)), nil); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

func FuzzValidate(f *testing.F) {
	plain := Build(NoProducer, records[1:]...)
	f.Add([]byte(plain))
	for _, b := range compressions(plain) {
		f.Add([]byte(b))
	}
	var d Decoder
	f.Fuzz(func(t *testing.T, data []byte) {
		if len(data) >= headerSize {
			data = repaired(bytes.Clone(data))
		}
		b, _, err := d.Validate(data, nil)
		if err != nil {
			return
		}
		b.Assign(100, 0)
		next := int64(100)
		if err := d.Records(b, func(r Record) {
			if r.Offset == next {
				next++
			}
		}); err != nil || next != 100+int64(b.Count()) {
			t.Fatalf("a valid batch of %d records ends at offset %d: %v", b.Count(), next, err)
		}
	})
}

func BenchmarkValidate(b *testing.B) {
	data := Build(NoProducer, slices.Repeat([]Record{{Key: make([]byte, 16), Value: make([]byte, 1000)}}, 16)...)
	var d Decoder
	b.SetBytes(int64(len(data)))
	b.ReportAllocs()
	for b.Loop() {
		if _, _, err := d.Validate(data, nil); err != nil {
			b.Fatal(err)
		}
	}
}
