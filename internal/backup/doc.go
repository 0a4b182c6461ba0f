// Package backup saves a whole cluster as of one moment, and restores it.
//
//	[Take] ─► [Snapshot.Write] ─► archive ─► a file, [Verify] or [Restore]
//	                               ▼   ▲
//	                            [Repository]
//
// An archive is a tar stream. It is full, or omits what its reader has from an earlier one. A repository stores a series of backups that
// share their unchanged bytes. docs/format/backup.md specifies both.
//
// A backup is a crash image, from which the databases and jobs recover as after a power failure. What is stored on weir:// is part of the
// root's journal, so a cut of the streams is such an image. cut.go explains how other storage joins it.
//
// Invariants:
//
//  1. If a backup has an effect of a commit, it has that commit.
//  2. An archive that is incomplete or damaged fails verification, and a restore then writes nothing outside its data directory.
//  3. A restore writes only to locations that have no jobs and no databases.
//  4. A backup has no key, token or secret of the agents.
package backup
