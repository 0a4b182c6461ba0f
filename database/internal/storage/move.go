package storage

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"path"
	"slices"

	"github.com/weirflow/weir/checkpoint/store"
)

// The mark of a move is a manifest that follows those of all base snapshots. Every release reads the latest one both before and after its
// claim, and rejects the mark's version.

// markKey returns the key of the mark of the store with a prefix.
func markKey(prefix string) string { return store.FencedLog(nil, prefix+"base/").Key(store.MarkNumber) }

// encodeMark returns the stored form of a mark.
func encodeMark(m *store.MovedError) []byte {
	data, _ := json.Marshal(&base{Version: math.MaxUint8, Moved: m}) // It has only strings and numbers.
	return data
}

// readMark returns the mark of a store, or nil.
func readMark(ctx context.Context, st store.Storage, prefix string) (*store.MovedError, error) {
	data, err := store.ReadAll(ctx, st, markKey(prefix))
	if errors.Is(err, store.ErrNotFound) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	var b base
	if json.Unmarshal(data, &b) != nil || b.Moved == nil {
		return nil, fmt.Errorf("the mark %s is damaged; restore it from a backup", markKey(prefix))
	}
	return b.Moved, nil
}

// markMoved prevents a store from being opened, and then fences its writer. It may be repeated.
func markMoved(ctx context.Context, st store.Storage, prefix string, m *store.MovedError) error {
	if err := st.PutIfAbsent(ctx, markKey(prefix), encodeMark(m)); err != nil && !errors.Is(err, store.ErrExists) {
		return err
	}
	log := store.FencedLog(st, prefix+"log/")
	claim := (&entry{kind: claimEntry, writer: [16]byte([]byte("weirstoragemover"))}).encode()
	for {
		last, err := log.Last(ctx)
		if err != nil {
			return err
		}
		data, _, err := log.Objects.Read(ctx, log.Key(last))
		if err != nil {
			return err
		}
		bases, err := store.FencedLog(st, prefix+"base/").List(ctx)
		if err != nil {
			return err
		}
		latest := slices.Max(append(slices.DeleteFunc(bases, func(n uint64) bool { return n == store.MarkNumber }), 0))
		if last > latest && bytes.Equal(data, claim) { // Otherwise it may have taken the place of a deleted entry.
			return nil
		}
		if _, err := log.Claim(ctx, latest, claim); err != nil {
			return err
		}
	}
}

// isImmutable reports whether the key of an object in one of a store's directories always has the same content.
func isImmutable(directory, key string, size int64) bool {
	switch directory {
	case "files": // A base snapshot that is repeated replaces the others.
		return path.Ext(key) == ".sst" || path.Ext(key) == ".blob"
	case "log":
		return !mayFence(directory, size)
	}
	return directory == blockDirectory
}

// mayFence reports whether an object may be a claim or a mark.
func mayFence(directory string, size int64) bool {
	return directory == "base" || directory == "log" && size == int64(new(entry).size())
}
