package storage

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/internal/base/fencedlog"
	"github.com/weirflow/weir/internal/base/retry"
)

// entryKind is the kind of a log entry.
type entryKind byte

const (
	claimEntry  entryKind = 1 + iota
	partEntry             // operations that count only if a commit follows
	commitEntry           // the last operations of a batch
	tailEntry             // The next commits are in a tail.
	sealEntry             // the end of a tail
)

// entry is an entry of the log.
type entry struct {
	kind   entryKind
	writer [16]byte
	// parts is the number of entries directly before a commit that belong to it. For a seal, it is the length of the tail.
	parts uint32
	// operations is a Pebble batch.
	operations []byte
}

const (
	entryMagic = "WDL1"
	// tailMagic replaces it in the kinds that release 0.3.0 would skip, so that it refuses them.
	tailMagic   = "WDL2"
	entryHeader = len(entryMagic) + 1 + 16 + 4
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func (e *entry) size() int { return entryHeader + len(e.operations) + 4 }

func (e *entry) encode() []byte { return e.appendTo(make([]byte, 0, e.size())) }

func (k entryKind) magic() string {
	if k >= tailEntry {
		return tailMagic
	}
	return entryMagic
}

func (e *entry) appendTo(b []byte) []byte {
	start := len(b)
	b = append(b, e.kind.magic()...)
	b = append(append(b, byte(e.kind)), e.writer[:]...)
	b = append(binary.BigEndian.AppendUint32(b, e.parts), e.operations...)
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b[start:], castagnoli))
}

func decodeEntry(b []byte) (e entry, _ error) {
	end := len(b) - 4
	switch {
	case end < entryHeader || crc32.Checksum(b[:end], castagnoli) != binary.BigEndian.Uint32(b[end:]):
		return e, errors.New("its checksum is wrong; restore the storage from a backup")
	case string(b[:len(entryMagic)]) != entryKind(b[4]).magic() || entryKind(b[4]) > sealEntry:
		return e, errors.New("a later release has written it; upgrade this server")
	}
	return entry{kind: entryKind(b[4]), writer: [16]byte(b[5:]), parts: binary.BigEndian.Uint32(b[21:]), operations: b[entryHeader:end]}, nil
}

// numbered returns the objects of a directory.
func (s *Store) numbered(directory string) fencedlog.Log {
	return store.FencedLog(s.o.Storage, s.o.Prefix+directory+"/")
}

func (s *Store) key(directory string, sequence uint64) string {
	return s.numbered(directory).Key(sequence)
}

// sequences lists the numbers of the keys in a directory, in ascending order.
func (s *Store) sequences(ctx context.Context, directory string) ([]uint64, error) {
	return s.numbered(directory).List(ctx)
}

func (s *Store) get(ctx context.Context, key string) ([]byte, error) {
	return store.ReadAll(ctx, s.o.Storage, key)
}

func (s *Store) read(ctx context.Context, sequence uint64) (e entry, _ error) {
	data, err := s.get(ctx, s.key("log", sequence))
	if err == nil {
		e, err = decodeEntry(data)
	}
	if err != nil {
		return e, fmt.Errorf("entry %d of the log: %w", sequence, err)
	}
	return e, nil
}

// replayAndClaim applies the entries after the position of the local copy, and appends a claim.
func (s *Store) replayAndClaim(ctx context.Context) (err error) {
	if s.base, err = s.latestBase(ctx); err != nil {
		return err
	} else if err := s.beginReplay(ctx); err != nil {
		return err
	}
	log := s.numbered("log")
	last, err := log.Last(ctx)
	if err != nil {
		return err
	}
	claim := (&entry{kind: claimEntry, writer: s.writer}).encode()
	ahead := &readAhead{last: last}
	for s.claim = 0; s.claim == 0; {
		if s.next > max(last, s.base.Sequence) {
			if _, err := log.Objects.Create(ctx, log.Key(s.next), claim); err != nil {
				return fmt.Errorf("claiming the log: %w", err)
			}
		}
		e, err := s.replayNext(ctx, ahead)
		if err != nil {
			return err
		}
		if e.kind == claimEntry && e.writer == s.writer {
			s.claim = s.next - 1
		}
	}
	if s.o.Root == "" {
		if err := log.Probe(ctx, s.claim, (&entry{kind: claimEntry}).encode()); errors.Is(err, fencedlog.ErrOvertaken) {
			return ErrFenced
		} else if err != nil {
			return fmt.Errorf("claiming the log: %w", err)
		}
	}
	if s.unsealed != nil {
		return s.sealFoundTail(ctx)
	}
	return nil
}

// fence appends a claim without replaying the log, if the base snapshot has changed during a restore. A predecessor that is still
// writing could otherwise replace each base snapshot before it has been restored.
func (s *Store) fence(ctx context.Context) error {
	claim := (&entry{kind: claimEntry, writer: s.writer}).encode()
	for claimed := uint64(0); ctx.Err() == nil; {
		latest, err := s.numbered("base").Last(ctx)
		// A claim at or before the latest base has taken the place of a deleted entry, and stops nobody.
		if err != nil || latest == s.base.Sequence || latest < claimed || latest == store.MarkNumber {
			return err
		}
		if claimed, err = s.numbered("log").Claim(ctx, latest, claim); err != nil {
			return err
		}
	}
	return context.Cause(ctx)
}

// append stores an entry after all commits so far.
func (s *Store) append(ctx context.Context, e *entry) error {
	if err := s.sealTail(ctx); err != nil {
		return err
	}
	return s.put(ctx, e)
}

// put stores the next entry. It retries until that has succeeded, or the store is fenced, or ctx ends.
func (s *Store) put(ctx context.Context, e *entry) error {
	e.writer = s.writer
	data := e.encode()
	backoff := retry.Backoff{Min: 10 * time.Millisecond, Max: time.Second}
	s.attempted.Store(s.next)
	for {
		err := s.numbered("log").Put(ctx, s.next, data)
		if errors.Is(err, fencedlog.ErrTaken) {
			return ErrFenced
		}
		if err == nil {
			s.written.Store(s.next)
			s.next++
			s.logLength += uint64(len(data))
			if backoff.Failures() > 0 {
				s.o.Stalled(nil)
			}
			return nil
		}
		if ctx.Err() == nil {
			s.o.Stalled(err)
		}
		if err := backoff.Wait(ctx); err != nil {
			return err
		}
	}
}

// CheckClaim returns [ErrFenced] if another process has opened the store. It may be called from any goroutine.
func (s *Store) CheckClaim(ctx context.Context) error {
	written := max(s.applied.Load(), s.written.Load())
	err := s.numbered("log").Confirm(ctx, written, s.attempted.Load(), func(data []byte) bool {
		e, err := decodeEntry(data)
		return err == nil && e.writer == s.writer
	})
	if errors.Is(err, fencedlog.ErrTaken) {
		return ErrFenced
	}
	return err
}

// Batch is a set of changes of any size that is committed atomically. After an error its methods do nothing, and the store must
// be closed.
type Batch struct {
	ctx     context.Context
	s       *Store
	part    *pebble.Batch
	parts   uint32
	deleted []keyRange
	err     error
}

// Begin returns an empty batch.
func (s *Store) Begin(ctx context.Context) *Batch {
	return &Batch{ctx: ctx, s: s, part: &pebble.Batch{}}
}

// Set stores a value. It copies its arguments.
func (b *Batch) Set(key, value []byte) { b.added(b.part.Set(key, value, nil)) }

// Delete removes a key.
func (b *Batch) Delete(key []byte) { b.added(b.part.Delete(key, nil)) }

// DeleteRange removes the keys in [from, to).
func (b *Batch) DeleteRange(from, to []byte) {
	b.deleted = append(b.deleted, keyRange{slices.Clone(from), slices.Clone(to)})
	b.added(b.part.DeleteRange(from, to, nil))
}

func (b *Batch) added(err error) {
	if b.err == nil {
		b.err = err
	}
	if b.part.Len() < b.s.o.PartBytes {
		return
	}
	if b.err == nil {
		b.err = b.s.append(b.ctx, &entry{kind: partEntry, operations: b.part.Repr()})
	}
	b.part.Reset()
	b.parts++
}

// Commit makes the batch durable, and visible to later snapshots.
func (b *Batch) Commit() error {
	s, e := b.s, &entry{kind: commitEntry, parts: b.parts, operations: b.part.Repr()}
	if b.err != nil {
		return b.err
	}
	// A base snapshot is taken at an entry, and frees the space of the large ranges that are deleted.
	large := slices.DeleteFunc(b.deleted, func(r keyRange) bool { return !s.isLarge(r) })
	if len(large) == 0 {
		if done, err := s.commitToTail(b.ctx, e); err != nil {
			return err
		} else if done {
			return s.applyOperations(e.operations, Position{s.next - 1, uint32(s.tail.length), s.writer}, true)
		}
	}
	if err := s.append(b.ctx, e); err != nil {
		return err
	}
	if err := s.apply(b.ctx, s.next-1, e); err != nil {
		return err
	}
	s.applied.Store(s.next - 1)
	if s.baseIsDue() || len(large) > 0 {
		s.flushAt = s.next - 1
	}
	if s.baseIsDue() {
		s.committedBytes.Add(s.logLength)
		s.records = 0
		s.dueFrom, s.logLength = s.next, 0
		s.requestBase()
	}
	s.reclaim(large)
	return nil
}

func (s *Store) baseIsDue() bool {
	return s.next-s.dueFrom+s.records/recordsPerEntry > s.o.BaseEntries || s.logLength > baseBytes
}
