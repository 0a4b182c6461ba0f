package database

import (
	"cmp"
	"errors"
	"time"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/internal/base/retry"
)

// listingPause is how many times as long as it has taken to find the missing block files a standby waits before it looks again.
const listingPause = 100

// mirrorBlockFiles fetches the rows of append-only relations before a query needs them, when the storage may be unavailable.
func (f *standby) mirrorBlockFiles() {
	var complete uint64
	var listing time.Duration
	for retry.Sleep(f.ctx, cmp.Or(f.server.o.testing.reportInterval, max(maintenanceInterval, listing*listingPause))) == nil {
		if !f.current.Load() || f.peek().epoch == complete {
			continue
		}
		s := f.acquire() // It keeps the files from being deleted.
		began := time.Now()
		names, err := f.missingBlockFiles(s)
		listing = time.Since(began)
		for i := 0; i < len(names) && err == nil; i++ {
			err = f.store.FetchBlockFile(f.ctx, names[i])
			if errors.Is(err, store.ErrNotFound) { // The query that needs it reports that.
				err = nil
			}
		}
		if err == nil {
			complete = s.epoch
		} else if f.ctx.Err() == nil {
			f.log.Warn("fetching block files; queries of this standby will read them from the storage", "err", err)
		}
		s.release()
	}
}

// missingBlockFiles omits the files that have only changes.
func (f *standby) missingBlockFiles(s *snapshot) (names []string, _ error) {
	inBlocks := map[metadata.ID]bool{}
	for _, o := range s.catalog.Objects() {
		if layoutOf(o, &o.Version).Append {
			inBlocks[o.ID] = true
			inBlocks[o.Storage] = true
		}
	}
	local, err := f.store.LocalBlockFiles()
	if err != nil {
		return nil, err
	}
	seen := map[string]bool{}
	for _, name := range local {
		seen[name] = true
	}
	err = s.each([]byte{fileKeys}, func(key, _ []byte) error {
		if name := fileOfKey(key); inBlocks[idOfKey(key[1:])] && !seen[name] {
			seen[name] = true
			names = append(names, name)
		}
		return nil
	})
	return names, err
}
