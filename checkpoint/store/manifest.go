package store

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/weirflow/weir/checkpoint"
)

// The position of a CDC source has the definitions of all its tables, of which few change between checkpoints. A manifest with
// such a value is stored once as a blob, its base, and the following entries have only their difference from that. Callers and
// savepoints see whole manifests. A chain of deltas would be smaller still, but no entry of it could be pruned.

// largeValue is the size of a split or of a committer's state from which a manifest is stored as a delta.
const largeValue = 32 << 10

// manifestBase is the base of the last manifest of an attempt.
type manifestBase struct {
	*deltaEncoder
	key string
	// spent is the size of its deltas, without their committables. A new base is due when it would have cost as much.
	spent int
}

func hasLargeValue(m *checkpoint.Manifest) bool {
	for i := range m.Tasks {
		for _, s := range m.Tasks[i].Operators {
			if s.Mode == checkpoint.Splits && slices.ContainsFunc(s.Items, func(split []byte) bool { return len(split) >= largeValue }) {
				return true
			}
		}
	}
	return slices.ContainsFunc(m.Sinks, func(s checkpoint.SinkSnapshot) bool { return len(s.Total) >= largeValue })
}

// setManifest gives an entry its manifest. base is that of the previous one, and the result is that of this one; either may be zero.
func (j *Job) setManifest(ctx context.Context, e *Entry, m *checkpoint.Manifest, base manifestBase) (manifestBase, error) {
	whole := checkpoint.AppendManifest(nil, m)
	if !e.Deltas || !hasLargeValue(m) {
		e.Manifest = whole
		return manifestBase{}, nil
	}
	if base.key == "" || base.spent >= len(base.base) {
		key := fmt.Sprintf("%sblobs/%08d/%010d-%x-%s", j.root, e.Attempt, e.Epoch, e.Writer, manifestName)
		if err := j.put(ctx, key, whole); err != nil {
			return base, fmt.Errorf("store: commit checkpoint %d of job %s: %w", m.Epoch, j.id, err)
		}
		base = manifestBase{deltaEncoder: newDeltaEncoder(whole), key: key}
	}
	e.Base = base.key
	e.Manifest = base.encode(whole)
	size := len(e.Manifest)
	for _, c := range m.Committables {
		size -= len(c.Data)
	}
	base.spent += max(size, 0)
	return base, nil
}

// errPruned is wrapped by the error for a manifest that was pruned while it was read.
var errPruned = fmt.Errorf("%w: newer checkpoints have replaced it", ErrTemporary)

// manifest decodes that of an entry. Its checksum also covers what it takes from a base.
func (j *Job) manifest(ctx context.Context, e Numbered) (m *checkpoint.Manifest, err error) {
	whole := e.Manifest
	if e.Base != "" {
		whole, err = j.expand(ctx, e)
	}
	if err == nil {
		m, err = checkpoint.DecodeManifest(whole)
	}
	if err != nil {
		return nil, fmt.Errorf("store: manifest of checkpoint %d of job %s: %w", e.Epoch, j.id, err)
	}
	return m, nil
}

// expand never returns ErrNotFound, which callers would take for a job without checkpoints.
func (j *Job) expand(ctx context.Context, e Numbered) ([]byte, error) {
	base, err := ReadAll(ctx, j.st, e.Base)
	if err == nil {
		return applyDelta(base, e.Manifest)
	}
	if errors.Is(err, ErrNotFound) {
		_, err = ReadAll(ctx, j.st, j.log.Key(e.Number))
	}
	switch {
	case errors.Is(err, ErrNotFound):
		return nil, errPruned
	case err != nil:
		return nil, err
	}
	return nil, fmt.Errorf("%w: its base %s is missing; restore from a savepoint, or start the job with empty state", checkpoint.ErrCorrupt, e.Base)
}
