package delta

import (
	"context"
	"maps"
	"slices"

	"github.com/weirflow/weir/connector/internal/lake"
)

// maxKeyBytes is the size of the keys in memory after which they are applied before more are read. It is a variable for tests.
var maxKeyBytes = 128 << 20

// keySet has the keys of some key files.
type keySet struct {
	at     map[string]int32 // into states
	states []keyState
	// partitions has the suffixes of the keys that their partition columns make up.
	partitions map[string]bool
	bytes      int
	newest     int // the highest generation
	// pairs indicates that the images of updates are paired. That needs all keys at once; otherwise the change data feed has an
	// update as a delete and an insert.
	pairs bool
}

type keyState struct {
	generation int // the last one that has changed the key
	// file and row locate the key's new row, until it is paired with an old one.
	file *upsertFile
	row  int64
}

// matchAll finds the rows that the checkpoint's keys supersede.
func (u *upsert) matchAll(ctx context.Context) error {
	files, oldest := u.pending.keys, -1
	if len(u.old) == 0 { // The keys of the first generation then supersede nothing.
		oldest = 0
	}
	files = slices.DeleteFunc(slices.Clone(files), func(f pendingFile) bool { return f.generation <= oldest })
	for first := true; len(files) > 0; first = false {
		keys := &keySet{at: map[string]int32{}, partitions: map[string]bool{}}
		for ; len(files) > 0 && keys.bytes < maxKeyBytes; files = files[1:] {
			if err := u.readKeys(ctx, files[0], keys); err != nil {
				return u.describe(files[0].Name, err)
			}
		}
		keys.pairs = first && len(files) == 0 && len(u.old) > 0 && u.s.metaData.enabled(feedProperty)
		if err := u.apply(ctx, keys); err != nil {
			return err
		}
	}
	return nil
}

func (u *upsert) readKeys(ctx context.Context, f pendingFile, keys *keySet) error {
	r, footer, err := u.log.openParquet(ctx, logPath(f.Written), f.Size)
	if err != nil {
		return err
	}
	defer r.Close()
	if name := u.key.missing(footer); name != "" {
		return u.c.rejected("lacks changes that were written without the key column %q; resume the job once with its earlier key", name)
	}
	keys.newest = f.generation
	return u.key.scan(r, footer, nil, func(key []byte, partition int, _ int64) error {
		if at, ok := keys.at[string(key)]; ok {
			keys.states[at].generation = f.generation
			return nil
		}
		text := string(key)
		keys.at[text] = int32(len(keys.states))
		keys.partitions[text[partition:]] = true
		keys.states = append(keys.states, keyState{generation: f.generation})
		keys.bytes = keys.bytes + len(key) + 80
		return nil
	})
}

// apply reads the key columns of the files that may have one of the keys.
func (u *upsert) apply(ctx context.Context, keys *keySet) error {
	var index *lake.KeyIndex
	if u.key.indexed {
		index = lake.NewKeyIndex(maps.Keys(keys.at), u.key.stored[0].typ == "string")
	}
	for _, f := range slices.Concat(u.fresh, u.old) {
		if f.generation >= keys.newest && !keys.pairs {
			continue
		}
		partition, err := u.key.partitionOf(f.PartitionValues)
		if err == nil && keys.partitions[string(partition)] && (index == nil || index.MayMatch(u.c.summaries.of(&f.add).bounds(&f.add, u.key))) {
			err = u.match(ctx, f, partition, keys)
		}
		if err != nil {
			return u.describe(f.Path, err)
		}
	}
	return nil
}

func (u *upsert) match(ctx context.Context, f *upsertFile, partition []byte, keys *keySet) error {
	r, footer, err := u.log.openParquet(ctx, f.Path, f.Size)
	if err != nil {
		return err
	}
	defer r.Close()
	u.c.summaries.of(&f.add).records = footer.Rows
	return u.key.scan(r, footer, partition, func(key []byte, _ int, row int64) error {
		at, ok := keys.at[string(key)]
		if !ok {
			return nil
		}
		k := &keys.states[at]
		if k.generation <= f.generation {
			if keys.pairs {
				k.file = f
				k.row = row
			}
			return nil
		}
		if err := u.loadVector(ctx, f); err != nil || contains(f.deleted, row) {
			return err
		}
		mark(&f.gone, row)
		if k.file != nil && f.generation < 0 {
			mark(&f.updated, row)
			mark(&k.file.updated, k.row)
			k.file = nil
		}
		return nil
	})
}
