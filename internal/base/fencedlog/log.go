// Package fencedlog is a sequence of numbered objects with one writer at a time. It fences the commit log of a job, the write-ahead log
// of a database, and the epochs of streams in a bucket. What an entry contains is up to its user.
//
// Each entry takes the next number with a conditional write. A successor takes one too, with a claim, so its predecessor's next write
// fails. Truncation frees numbers, which a paused writer or a late request could take again. A log must therefore do one of two things:
//
//   - Keep its claims. A write is then one request, [Log.Put], and [Log.Confirm] finds a successor without a listing.
//   - Always keep its last entry, and write with [Log.Append], which checks that no entry follows.
//
// Invariants, which internal/test/kit/takeover checks for each user:
//
//  1. A successor finds every commit that was acknowledged, in order.
//  2. No commit that begins after a takeover is acknowledged to the predecessor, however long it was paused and whatever was truncated.
//  3. A commit with an unknown outcome is found by all successors or by none, even if its request arrives late.
//  4. A predecessor's truncation deletes nothing that a successor needs.
//
// A Log has no state, and is safe for concurrent use. It repeats no request, but each method may be called again after an error.
package fencedlog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Objects is a storage with strongly consistent reads and listings.
type Objects interface {
	// Create stores an object unless it exists. After an error, it is unknown whether it was stored, or still will be.
	Create(ctx context.Context, key string, data []byte) (created bool, _ error)
	Read(ctx context.Context, key string) (data []byte, found bool, _ error)
	// Keys returns the keys with a prefix, in any order.
	Keys(ctx context.Context, prefix string) ([]string, error)
}

// OrderedObjects can append in one request.
type OrderedObjects interface {
	// CreateLast is like Create, but also does nothing if a greater key exists in the same directory.
	CreateLast(ctx context.Context, key string, data []byte) (created bool, _ error)
}

var (
	// ErrTaken means that another writer has taken the number.
	ErrTaken = errors.New("another writer has taken over the log")
	// ErrOvertaken means that an entry is stored, but is not the last. It counts only if its number had never been used.
	ErrOvertaken = errors.New("another writer has continued the log")
	// ErrMissing means that the log ends before an entry that was written.
	ErrMissing = errors.New("the last entry of the log has been deleted")
	// ErrUnconditional is wrapped by the error of [Log.Probe].
	ErrUnconditional = errors.New("the storage ignores conditional writes")
)

// Log is the objects whose keys are Prefix and a number of Digits digits.
type Log struct {
	Objects Objects
	Prefix  string
	Digits  int
}

// Key returns the key of an entry.
func (l Log) Key(n uint64) string { return fmt.Sprintf("%s%0*d", l.Prefix, l.Digits, n) }

// Number is the inverse of [Log.Key].
func (l Log) Number(key string) (uint64, bool) {
	n, err := strconv.ParseUint(strings.TrimPrefix(key, l.Prefix), 10, 64)
	return n, err == nil && key == l.Key(n)
}

// List returns the numbers of the entries in ascending order.
func (l Log) List(ctx context.Context) (numbers []uint64, _ error) {
	keys, err := l.Objects.Keys(ctx, l.Prefix)
	if err != nil {
		return nil, fmt.Errorf("listing %s: %w", l.Prefix, err)
	}
	for _, key := range keys {
		if n, ok := l.Number(key); ok {
			numbers = append(numbers, n)
		}
	}
	slices.Sort(numbers)
	return numbers, nil
}

// Last returns the highest number, or 0.
func (l Log) Last(ctx context.Context) (uint64, error) {
	numbers, err := l.List(ctx)
	if len(numbers) == 0 {
		return 0, err
	}
	return numbers[len(numbers)-1], nil
}

// Put stores an entry, or returns [ErrTaken]. The data must identify its writer: an equal entry is taken for the result of an earlier
// request, which a client library or a proxy may also have sent.
func (l Log) Put(ctx context.Context, n uint64, data []byte) error {
	return l.put(ctx, l.Objects.Create, n, data)
}

func (l Log) put(ctx context.Context, create func(context.Context, string, []byte) (bool, error), n uint64, data []byte) error {
	key := l.Key(n)
	if created, err := create(ctx, key, data); created || err != nil {
		return err
	}
	stored, found, err := l.Objects.Read(ctx, key)
	switch {
	case err != nil:
		return fmt.Errorf("reading back %s: %w", key, err)
	case !found || !bytes.Equal(stored, data):
		return ErrTaken
	}
	return nil
}

// Append is [Log.Put] for a log that truncates its claims. It may also return [ErrOvertaken].
func (l Log) Append(ctx context.Context, n uint64, data []byte) error {
	if ordered, ok := l.Objects.(OrderedObjects); ok {
		return l.put(ctx, ordered.CreateLast, n, data)
	}
	if err := l.Put(ctx, n, data); err != nil {
		return err
	}
	if err := l.ConfirmLast(ctx, n); !errors.Is(err, ErrMissing) {
		return err
	}
	return nil
}

// ConfirmLast returns [ErrOvertaken] or [ErrMissing] unless an entry is the last.
func (l Log) ConfirmLast(ctx context.Context, n uint64) error {
	switch last, err := l.Last(ctx); {
	case err != nil:
		return err
	case last > n:
		return ErrOvertaken
	case last < n:
		return ErrMissing
	}
	return nil
}

// Confirm returns [ErrTaken] if a log that keeps its claims has been taken over. The writer knows that its entry with the number written
// is stored, and has sent those up to attempted. The claim directly follows one of them, which may itself have been truncated. own
// recognises the writer's entries.
func (l Log) Confirm(ctx context.Context, written, attempted uint64, own func([]byte) bool) error {
	for n := written + 1; n <= max(written, attempted)+1; n++ {
		switch data, found, err := l.Objects.Read(ctx, l.Key(n)); {
		case err != nil:
			return err
		case found && !own(data):
			return ErrTaken
		}
	}
	return nil
}

// Claim stores an entry after all others and after floor, without reading any, and returns its number. If the log is truncated
// meanwhile, that may be a freed number, where the claim stops nobody.
func (l Log) Claim(ctx context.Context, floor uint64, data []byte) (uint64, error) {
	last, err := l.Last(ctx)
	if err != nil {
		return 0, err
	}
	for n := max(last, floor) + 1; ; n++ {
		if created, err := l.Objects.Create(ctx, l.Key(n), data); created || err != nil {
			return n, err
		}
	}
}

// Probe writes another claim under the number of a new one. Some servers with S3's protocol accept that, and would let two writers
// commit. It returns [ErrOvertaken] if the first claim may have been truncated.
func (l Log) Probe(ctx context.Context, n uint64, other []byte) error {
	if created, err := l.Objects.Create(ctx, l.Key(n), other); !created || err != nil {
		return err
	}
	if err := l.ConfirmLast(ctx, n); err != nil {
		return err
	}
	return fmt.Errorf("%w: %s was written twice; use a storage that supports If-None-Match", ErrUnconditional, l.Key(n))
}
