package storage

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/weirflow/weir/checkpoint/store"
)

// The store's own keys, which are not in the log. They are next to the header of the database, which every commit writes too.
var (
	positionKey = []byte("gp")
	claimsKey   = []byte("gc")
)

// Position is a point in the log between two commits. A writer has a random id and writes one sequence of entries, so a position also
// identifies all that precedes it.
type Position struct {
	Sequence uint64
	// Offset is 0 unless the entry begins a tail. It is then the end of a record.
	Offset uint32
	Writer [16]byte
}

const positionBytes = 8 + 4 + 16

func (p Position) before(q Position) bool {
	return p.Sequence < q.Sequence || p.Sequence == q.Sequence && p.Offset < q.Offset
}

func (p Position) appendTo(b []byte) []byte {
	return append(binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(b, p.Sequence), p.Offset), p.Writer[:]...)
}

func decodePosition(b []byte) Position {
	return Position{binary.BigEndian.Uint64(b), binary.BigEndian.Uint32(b[8:]), [16]byte(b[12:])}
}

// applyOperations writes a Pebble batch, which may be nil, and takes over its memory. The batch belongs to the commit that ends at a
// position, and last says that it completes that. Pebble gets the position in the same batch, so both survive a power failure or neither.
func (s *Store) applyOperations(operations []byte, to Position, last bool) error {
	b := s.db.NewBatch()
	if operations != nil {
		if err := b.SetRepr(operations); err != nil {
			return err
		}
	}
	step := Step{From: s.position, To: s.position}
	if last {
		step.To = to
	}
	if s.reached.before(to) {
		s.reached = to
	}
	var value [2 * positionBytes]byte
	if err := b.Set(positionKey, s.reached.appendTo(step.To.appendTo(value[:0])), nil); err != nil {
		return err
	}
	step.Operations = b.Repr()
	if err := s.db.Apply(b, pebble.NoSync); err != nil {
		return err
	}
	s.position = step.To
	s.step = step
	return nil
}

// ownValue returns the value of one of the store's own keys, or nil.
func (s *Store) ownValue(key []byte) ([]byte, error) {
	value, closer, err := s.db.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	return slices.Clone(value), closer.Close()
}

func (s *Store) loadPosition() error {
	s.position = Position{}
	s.reached = Position{}
	value, err := s.ownValue(positionKey)
	if len(value) == 2*positionBytes {
		s.position = decodePosition(value)
		s.reached = decodePosition(value[positionBytes:])
	}
	return err
}

// recordClaim adds a claim to those of the base snapshot. Pebble has them too, because a copy never reads the entries before its position
// again, and its next base snapshot must list their claims.
func (s *Store) recordClaim(sequence uint64) error {
	value, err := s.ownValue(claimsKey)
	if err != nil {
		return err
	}
	claims := append(slices.Clone(s.base.Claims), sequence)
	for stored := range slices.Chunk(value, 8) {
		claims = append(claims, binary.BigEndian.Uint64(stored))
	}
	slices.Sort(claims)
	claims = slices.Compact(claims)
	s.base.Claims = claims[max(len(claims)-keptClaims, 0):]
	value = value[:0]
	for _, claim := range s.base.Claims {
		value = binary.BigEndian.AppendUint64(value, claim)
	}
	return s.db.Set(claimsKey, value, pebble.NoSync)
}

// errUnusable means that the local copy must be replaced by a base snapshot.
var errUnusable = errors.New("the local copy is too old for the log in the storage, or has commits that this log lacks")

// verify returns errUnusable unless the log in the storage has passed through a position. It has not if the storage is another one, or was
// restored from an earlier backup.
func (s *Store) verify(ctx context.Context, p Position) error {
	if p.Sequence == 0 {
		return nil
	}
	e, err := s.read(ctx, p.Sequence)
	if err != nil && !errors.Is(err, store.ErrNotFound) {
		return err
	}
	if err == nil && e.writer == p.Writer {
		return s.verifyOffset(ctx, p)
	}
	latest, err := s.latestBase(ctx)
	if err == nil && (latest.Sequence < p.Sequence || latest.position().Writer != p.Writer) {
		return errUnusable
	}
	return err
}

func (s *Store) verifyOffset(ctx context.Context, p Position) error {
	if p.Offset == 0 {
		return nil
	}
	t, err := s.readTail(ctx, p)
	if err == nil && t.length() < p.Offset {
		return errUnusable
	}
	return err
}
