package database

import (
	"cmp"
	"errors"
	"maps"
	"math"
	"slices"
	"sync"

	"github.com/weirflow/weir/database/internal/storage"
	"github.com/weirflow/weir/database/internal/zset"
)

// fileCollector deletes the block files that nothing refers to.
//
// All records that refer to a file belong to one id and one epoch. The batch that writes them also registers the file, under their key
// prefix after [fileKeys], so the deletion of a range of records finds its files without reading them. Such a file is deleted once the
// older snapshots are released, on the standbys too.
//
// A failure leaves files that are not registered, which a sweep finds by listing them. The file of a source's job is not registered
// between the job's checkpoint and its commit either, so a job's files are swept only when a later run has completed a checkpoint, or
// when the job is deleted.
type fileCollector struct {
	// collecting is held during [database.collectFiles], and is taken before mu.
	collecting sync.Mutex

	mu struct {
		sync.Mutex
		// snapshots has the epoch of each open snapshot.
		snapshots map[*snapshot]uint64
		// obsolete has the first epoch that does not need each file.
		obsolete map[string]uint64
		// sweeps are those that are due, by owner. That of "" is for all owners.
		sweeps map[string]*sweep
	}
}

// sweep looks for the files before a serial that are not registered.
type sweep struct {
	before storage.Serial
	// except has the owners that it skips.
	except map[string]workerSpec
}

func newFileCollector() *fileCollector {
	c := &fileCollector{}
	c.mu.snapshots = map[*snapshot]uint64{}
	c.mu.obsolete = map[string]uint64{}
	c.mu.sweeps = map[string]*sweep{}
	return c
}

func (c *fileCollector) opened(s *snapshot) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.snapshots[s] = s.epoch
}

func (c *fileCollector) released(s *snapshot) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.mu.snapshots, s)
}

// oldestSnapshot returns the least epoch that can still be read.
func (c *fileCollector) oldestSnapshot() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	oldest := uint64(math.MaxUint64)
	for _, epoch := range c.mu.snapshots {
		oldest = min(oldest, epoch)
	}
	return oldest
}

// retire records that a committed epoch no longer needs some files.
func (c *fileCollector) retire(epoch uint64, names ...string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, name := range names {
		c.mu.obsolete[name] = epoch
	}
}

// forget discards the plans of the previous term.
func (c *fileCollector) forget() {
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.mu.obsolete)
	clear(c.mu.sweeps)
}

func (c *fileCollector) requestSweep(owner string, s *sweep) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.sweeps[owner] = s
}

// sweepEarlierFiles requests a sweep of what earlier processes have left, except for the files of the jobs that continue.
func (d *database) sweepEarlierFiles() {
	d.files.requestSweep("", &sweep{before: d.store.NextSerial(), except: workersOf(d.catalog())})
}

// putRecord stores a record, and registers its block file.
func putRecord(b *storage.Batch, key []byte, r logRecord) {
	b.Set(key, r.append(make([]byte, 0, 48+len(r.part.Data))))
	if r.part.Kind == zset.InFile {
		b.Set(append(fileKey(key[:epochKeyLength]), storage.DecodeExtent(r.part.Data).File...), nil)
	}
}

func fileKey(recordKey []byte) []byte { return append([]byte{fileKeys}, recordKey...) }

func fileOfKey(key []byte) string { return string(key[1+epochKeyLength:]) }

// unregisterFiles removes the block files of the records that the epoch deletes from the register, and returns their names.
func (e *epoch) unregisterFiles(b *storage.Batch) (names []string, _ error) {
	for _, keys := range e.deleted {
		err := e.base.eachIn(keyRange{fileKey(keys[0]), fileKey(keys[1])}, func(key, _ []byte) error {
			names = append(names, fileOfKey(key))
			b.Delete(key)
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return names, nil
}

// collectFiles runs the sweeps that are due, and deletes the obsolete files that no snapshot reads. The next call repeats what fails.
func (d *database) collectFiles() error {
	c := d.files
	c.collecting.Lock()
	defer c.collecting.Unlock()
	c.mu.Lock()
	sweeps := maps.Clone(c.mu.sweeps)
	c.mu.Unlock()
	for owner, s := range sweeps {
		if err := d.sweepFiles(owner, s); err != nil {
			return err
		}
	}
	oldest := min(c.oldestSnapshot(), d.standbys.oldestSnapshot())
	c.mu.Lock()
	maps.DeleteFunc(c.mu.sweeps, func(owner string, s *sweep) bool { return sweeps[owner] == s })
	due := slices.DeleteFunc(slices.Collect(maps.Keys(c.mu.obsolete)), func(name string) bool { return c.mu.obsolete[name] > oldest })
	c.mu.Unlock()
	if len(due) == 0 {
		return nil
	} else if err := d.checkClaim(); err != nil { // A successor may have registered a file of this server.
		return err
	}
	for _, name := range due {
		if err := d.store.DeleteBlockFile(d.ctx, name); err != nil {
			return err
		}
		c.mu.Lock()
		delete(c.mu.obsolete, name)
		c.mu.Unlock()
	}
	return nil
}

func (d *database) sweepFiles(owner string, request *sweep) error {
	unregistered := map[string]bool{}
	err := d.store.BlockFiles(d.ctx, owner, request.before, func(name, owner string) {
		if _, skipped := request.except[owner]; !skipped {
			unregistered[name] = true
		}
	})
	if err != nil {
		return err
	}
	epoch, err := d.dropRegistered(unregistered)
	if err == nil {
		d.files.retire(epoch, slices.Collect(maps.Keys(unregistered))...)
	}
	return err
}

// dropRegistered removes the files of the latest snapshot from a set, and returns its epoch.
func (c *localCopy) dropRegistered(names map[string]bool) (uint64, error) {
	s := c.acquire()
	defer s.release()
	if len(names) == 0 {
		return s.epoch, nil
	}
	return s.epoch, s.each([]byte{fileKeys}, func(key, _ []byte) error {
		delete(names, fileOfKey(key))
		return nil
	})
}

// sweepLocalFiles removes a standby's copies of the files that no snapshot reads. The primary deletes them from the storage.
func (f *standby) sweepLocalFiles() error {
	names, err := f.store.LocalBlockFiles()
	if err != nil {
		return err
	}
	unregistered := map[string]bool{}
	for _, name := range names {
		unregistered[name] = true
	}
	epoch, err := f.dropRegistered(unregistered)
	if err != nil {
		return err
	}
	oldest := f.files.oldestSnapshot()
	kept := map[string]uint64{}
	for name := range unregistered {
		if since := cmp.Or(f.obsolete[name], epoch); since > oldest {
			kept[name] = since
		} else {
			err = errors.Join(err, f.store.DropBlockFile(name))
		}
	}
	f.obsolete = kept
	return err
}

// explainMissingFile tells damage from a file that the primary has deleted, because it had lost contact with this server.
func (c *localCopy) explainMissingFile(name string, cause error) error {
	unregistered := map[string]bool{name: true}
	if _, err := c.dropRegistered(unregistered); err != nil || len(unregistered) == 0 {
		return cause
	}
	return Errorf("72000", "the primary has deleted rows of this snapshot").WithHint("run the transaction again")
}
