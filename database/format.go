package database

import (
	"encoding/json"
)

// The versions of the stored format. A release refuses a database whose version it does not know.
const (
	// firstFormat is that of release 0.3.0.
	firstFormat = 1
	// partsFormat adds references to the change logs, views that are stored as blocks, the tails of the store's log, and row files in the
	// checkpoints of jobs.
	partsFormat = 2
	// travelFormat adds the timeline and dropped objects.
	travelFormat = 3
	// LatestFormat is the latest version that this release can read.
	LatestFormat = travelFormat
)

// storesParts reports whether the database may write what [partsFormat] has added. Once it is true, it stays so.
func (d *database) storesParts() bool { return d.format.Load() >= partsFormat }

// keepsHistory is like [database.storesParts] for [travelFormat].
func (d *database) keepsHistory() bool { return d.format.Load() >= travelFormat }

// allowedFormat returns the latest version that every server which may take over can read.
func (s *Server) allowedFormat() int {
	if s.o.MaxFormat == nil {
		return LatestFormat
	}
	return min(max(s.o.MaxFormat(), firstFormat), LatestFormat)
}

// upgradeFormat raises the version of a running database, if that has become possible.
func (d *database) upgradeFormat() error {
	if d.format.Load() == LatestFormat {
		return nil
	}
	version := d.server.allowedFormat()
	if version <= int(d.format.Load()) {
		return nil
	}
	return d.submit(d.ctx, &request{alone: true, apply: func(e *epoch) error { return d.raiseFormat(e.base, version) }}, false)
}

// raiseFormat makes a version durable before anything uses it, because an earlier release would ignore the references in the checkpoint
// of a source's job. It runs in the loop, or before that starts.
func (d *database) raiseFormat(s *snapshot, version int) error {
	if version <= int(d.format.Load()) {
		return nil
	}
	if s.epoch > 0 { // Otherwise the first epoch writes the header.
		encoded, err := json.Marshal(header{version, d.unique, s.epoch, s.committed.UnixMicro(), d.nextID.Load()})
		if err != nil {
			return err
		}
		b := d.store.Begin(d.ctx)
		b.Set([]byte{headerKey}, encoded)
		if err := d.commitBatch(b); err != nil {
			return err
		}
		d.announce()
		d.log.Info("the database has a new format, which earlier releases cannot read", "version", version)
	}
	d.useFormat(version)
	return nil
}

func (d *database) useFormat(version int) {
	d.format.Store(int32(version))
	if d.storesParts() {
		d.store.AllowTails()
	}
}
