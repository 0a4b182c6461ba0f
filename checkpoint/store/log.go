package store

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"
	"sync"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/codec"
)

// Kind is the type of an [Entry] of the commit log.
type Kind uint8

const (
	// Begins starts an attempt that restores the latest manifest in the log.
	Begins Kind = 1
	// Fresh starts an attempt with empty state; older manifests are no longer used.
	Fresh Kind = 2
	// Committed holds the manifest of a checkpoint.
	Committed Kind = 3
	// Removed is a tombstone for a deleted manifest.
	Removed Kind = 4
)

// String returns the name of the kind as used in messages.
func (k Kind) String() string {
	switch k {
	case Begins:
		return "begins"
	case Fresh:
		return "begins fresh"
	case Committed:
		return "committed"
	case Removed:
		return "removed"
	}
	return fmt.Sprintf("kind %d", uint8(k))
}

// Entry is one entry of a commit log.
type Entry struct {
	Kind    Kind   `msgpack:"kind"`
	Attempt uint64 `msgpack:"attempt"`
	// Writer is a random number chosen by the process that claimed the attempt. It distinguishes that process's entry
	// from an otherwise identical entry of another.
	Writer uint64 `msgpack:"writer"`
	// Epoch is the number of the manifest's checkpoint or, in an entry that starts an attempt, of the latest checkpoint
	// that the job has ever had.
	Epoch uint64 `msgpack:"epoch"`
	// Created is in microseconds since 1970.
	Created int64 `msgpack:"created"`
	// Host and PID identify the writer, for diagnostics.
	Host string `msgpack:"host"`
	PID  int    `msgpack:"pid"`
	// Version is the cluster's version number of the job that wrote the entry. It is 0 if there is none, or if the
	// entry is from a release that does not record it.
	Version uint64 `msgpack:"version,omitempty"`
	// Manifest is a checkpoint.Manifest in its stored form or, if Base is set, its difference from the blob with that key.
	Manifest []byte `msgpack:"manifest"`
	Base     string `msgpack:"base,omitempty"`
	// Deltas indicates that the job's entries may have a Base. Release 0.3.0 neither sets nor keeps it, so a job that it has
	// run can return to it.
	Deltas bool `msgpack:"deltas,omitempty"`
	// Moved marks a log that must not be used.
	Moved *MovedError `msgpack:"moved,omitempty"`
}

// String formats the entry for test scripts and messages.
func (e *Entry) String() string {
	switch e.Kind {
	case Committed, Removed:
		return fmt.Sprintf("attempt %d %s checkpoint %d", e.Attempt, e.Kind, e.Epoch)
	}
	return fmt.Sprintf("attempt %d %s after checkpoint %d", e.Attempt, e.Kind, e.Epoch)
}

const (
	magicEntry   = "WRLE"
	entryVersion = 1
	// deltaVersion is that of an entry with a base.
	deltaVersion = 2
)

var entryCodec = sync.OnceValue(func() *codec.Codec[Entry] {
	c, err := codec.For[Entry]()
	if err != nil {
		panic("store: entries cannot be stored: " + err.Error())
	}
	return c
})

// AppendEntry appends the serialized form of e, which uses the same framing as manifests.
func AppendEntry(dst []byte, e *Entry) []byte {
	start := len(dst)
	version := byte(entryVersion)
	if e.Base != "" {
		version = deltaVersion
	}
	dst = append(append(dst, magicEntry...), version)
	dst = entryCodec().AppendNamed(dst, e)
	return binary.LittleEndian.AppendUint32(dst, crc32.Checksum(dst[start:], castagnoli))
}

// DecodeEntry reads what AppendEntry wrote. The error wraps checkpoint.ErrCorrupt or
// checkpoint.ErrVersion.
func DecodeEntry(b []byte) (*Entry, error) {
	if len(b) < 9 || string(b[:4]) != magicEntry {
		return nil, fmt.Errorf("%w: %d bytes are not an entry of a commit log", checkpoint.ErrCorrupt, len(b))
	}
	body := b[:len(b)-4]
	if got, want := crc32.Checksum(body, castagnoli), binary.LittleEndian.Uint32(b[len(b)-4:]); got != want {
		return nil, fmt.Errorf("%w: log entry has checksum %08x, expected %08x", checkpoint.ErrCorrupt, got, want)
	}
	if v := body[4]; v != entryVersion && v != deltaVersion {
		return nil, fmt.Errorf("%w: log entry has version %d, this release reads %d", checkpoint.ErrVersion, v, deltaVersion)
	}
	e := new(Entry)
	rest, err := entryCodec().Decode(body[5:], e)
	if err != nil {
		return nil, fmt.Errorf("%w: log entry: %w", checkpoint.ErrCorrupt, err)
	}
	if len(rest) > 0 || e.Kind < Begins || e.Kind > Removed {
		return nil, fmt.Errorf("%w: log entry of kind %s with %d trailing bytes", checkpoint.ErrCorrupt, e.Kind, len(rest))
	}
	return e, nil
}

// Numbered is an entry and its number in the log.
type Numbered struct {
	Number uint64
	*Entry
}

// View is the interpretation of a log's entries. It does no I/O.
//
// Entries are numbered consecutively. Old entries are pruned from the front, lowest first, and always up to a retained
// manifest, so only the last gapless run of numbers is valid. A paused attempt may resume, find its old number free
// again, and write an entry directly before that run. Its attempt number gives it away, because a manifest of another
// attempt cannot follow it without an entry that starts that attempt. Such entries, and those before a gap, are Stray:
// they are ignored and pruned.
type View struct {
	// Entries is the valid run of entries, in order.
	Entries []Numbered
	// Stray holds the entries that are ignored.
	Stray []Numbered
}

// Read returns the view of all entries of a log.
func Read(all []Numbered) View {
	all = slices.Clone(all)
	slices.SortFunc(all, func(a, b Numbered) int { return cmp.Compare(a.Number, b.Number) })
	first := len(all)
	for first > 0 {
		if first < len(all) && !follows(all[first-1], all[first]) {
			break
		}
		first--
	}
	return View{Entries: all[first:], Stray: all[:first]}
}

// follows reports whether b can be the entry right behind a.
func follows(a, b Numbered) bool {
	if b.Number != a.Number+1 {
		return false
	}
	switch b.Kind {
	case Begins, Fresh:
		return a.Attempt < b.Attempt
	}
	return a.Attempt == b.Attempt
}

// Next returns the number of the next entry to write.
func (v View) Next() uint64 {
	if n := len(v.Entries); n > 0 {
		return v.Entries[n-1].Number + 1
	}
	return 1
}

// Attempt returns the current attempt, or 0 if there has been none.
func (v View) Attempt() flow.Attempt {
	if n := len(v.Entries); n > 0 {
		return flow.Attempt(v.Entries[n-1].Attempt)
	}
	return 0
}

// LastEpoch returns the latest checkpoint that the job has ever committed.
func (v View) LastEpoch() flow.Epoch {
	if n := len(v.Entries); n > 0 {
		return flow.Epoch(v.Entries[n-1].Epoch)
	}
	return 0
}

// Lost reports whether the log records a committed checkpoint, but contains no manifest and no entry that explains its
// absence. Pruning never produces this state: files were removed from the log externally, and a job that treated the
// log as empty would duplicate its results.
func (v View) Lost() bool {
	return v.LastEpoch() > 0 && !slices.ContainsFunc(v.Entries, func(e Numbered) bool { return e.Kind != Begins })
}

// Manifests returns the entries whose manifests are in use, oldest first.
func (v View) Manifests() []Numbered {
	var out []Numbered
	for _, e := range v.Entries {
		switch e.Kind {
		case Fresh:
			out = nil
		case Committed:
			out = append(out, e)
		}
	}
	return out
}

// Retained returns the latest manifests that must be kept in order to retain the given number of checkpoints.
// Savepoints are not counted, because the checkpoint after a savepoint reuses the files of the checkpoint before it.
// kind returns the flow.BarrierKind of a manifest's entry.
func (v View) Retained(retain int, kind func(Numbered) flow.BarrierKind) []Numbered {
	ms := v.Manifests()
	for i := len(ms) - 1; i >= 0; i-- {
		if kind(ms[i]) != flow.BarrierSavepoint {
			retain--
		}
		if retain == 0 {
			return ms[i:]
		}
	}
	return ms
}

// Prunable returns the entries before the oldest of retained, and the stray entries, in the order in which they may be
// deleted. If retained is empty, only stray entries are prunable.
func (v View) Prunable(retained []Numbered) []Numbered {
	out := slices.Clone(v.Stray)
	for _, e := range v.Entries {
		if len(retained) == 0 || e.Number >= retained[0].Number {
			break
		}
		out = append(out, e)
	}
	return out
}
