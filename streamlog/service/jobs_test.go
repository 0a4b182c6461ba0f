package service

import (
	"bytes"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/batch"
)

// A commit whose second frame is truncated or damaged must not store its first.
func TestDamagedCommitStoresNothing(t *testing.T) {
	log, err := streamlog.Open(streamlog.Options{FS: vfs.NewMem(), Dir: "/s"})
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	s := &Service{Log: log, Partitions: 1}
	if _, err := s.Create(t.Context(), "s", streams.Spec{}); err != nil {
		t.Fatal(err)
	}
	b := batch.Build(batch.NoProducer, batch.Record{Value: []byte("value")})
	frame := append(streams.AppendFrameHeader(nil, 0, len(b)), b...)
	commit := func(second []byte) error {
		writes := []streams.Write{{Stream: "s", Sink: "job/sink", Next: streams.Marker{Run: "run"}, Bytes: int64(2 * len(frame))}}
		return s.Commit(t.Context(), writes, bytes.NewReader(slices.Concat(frame, second)))
	}
	for i := range frame {
		flipped := bytes.Clone(frame)
		flipped[i] ^= 0x80
		at := i - streams.FrameHeaderSize
		assigned := at >= 0 && at < 8 || at >= 12 && at < 16 // the log overwrites the offset and the leader epoch
		if commit(frame[:i]) == nil || !assigned && commit(flipped) == nil {
			t.Fatalf("damage at byte %d was accepted", i)
		}
	}
	if commit(slices.Concat(frame, []byte{0})) == nil {
		t.Fatal("a trailing byte was accepted")
	}
	first, repeated := commit(frame), commit(frame)
	if info, _ := s.Describe("s"); first != nil || repeated == nil || info.Records != 2 {
		t.Errorf("the commit returned %v, its repetition %v, and the stream has %d records", first, repeated, info.Records)
	}
}
