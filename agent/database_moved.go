package agent

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/cluster/gossip"
	"github.com/weirflow/weir/cluster/registry"
	"github.com/weirflow/weir/database"
	"github.com/weirflow/weir/internal/base/atomicfile"
	"github.com/weirflow/weir/internal/engine/weirstore"
	"github.com/weirflow/weir/internal/node/storagemove"
)

// movedFile, in the data directory, is a copy of the registry's record of moves. With it, a server starts even if the old location is gone.
const movedFile = "database.moved"

// locationAtStart returns the location of the databases before the registry is available.
func (a *Agent) locationAtStart() (string, error) {
	var record registry.Storage
	data, err := os.ReadFile(a.dir(movedFile))
	if err == nil {
		err = json.Unmarshal(data, &record)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("%s: %w; delete the file, and set database.storage to the location of the databases", a.dir(movedFile), err)
	}
	if location := a.movedLocation(record); location != "" {
		return location, nil
	}
	return a.databaseLocation()
}

// wasMovedFrom reports whether the databases in a directory are certainly marked.
func wasMovedFrom(dir string) bool {
	st, err := store.Open(context.Background(), dir)
	if err != nil {
		return false
	}
	defer st.Close()
	mark, err := database.StoredData{}.Mark(context.Background(), st)
	return err == nil && mark != nil
}

// movedLocation returns the location that overrides database.storage, or "".
func (a *Agent) movedLocation(record registry.Storage) string {
	return record.DatabasesFor(storagemove.Canonical(a.o.Config.Database.Storage, ""))
}

// location returns where the databases are now.
func (s *sqlServer) location() string {
	return cmp.Or(s.agent.movedLocation(s.agent.raft.Registry().View().Storage()), s.storage)
}

// hasMoved reports whether the latest child, which must exist, was started with another location than the current one.
func (s *sqlServer) hasMoved() bool { return *s.childLocation.Load() != s.location() }

// noteMove keeps the copy of the record up to date.
func (s *sqlServer) noteMove(location string) error {
	a := s.agent
	record := a.raft.Registry().View().Storage()
	if record.Databases == "" {
		return nil
	}
	if configured := a.o.Config.Database.Storage; configured != "" && storagemove.Canonical(configured, "") != storagemove.Canonical(location, "") {
		a.log.Info("database.storage is ignored, because the databases have been moved", "location", location)
	}
	data, err := json.Marshal(record)
	if err != nil {
		return err
	}
	return atomicfile.WriteFile(a.dir(movedFile), data, 0o600)
}

// checkMovedDatabases prevents a promotion from creating empty databases after a move, when the servers no longer compare their locations.
func (s *sqlServer) checkMovedDatabases(ctx context.Context) error {
	movedTo := s.agent.raft.Registry().View().Storage().Databases
	location := s.location()
	if movedTo == "" || location == movedTo && weirstore.Is(location) {
		return nil
	}
	st, err := s.agent.openStorage(ctx, location)
	if err != nil {
		return err
	}
	defer st.Close()
	if exists, err := (database.StoredData{}).Exists(ctx, st); exists || err != nil {
		return err
	}
	return fmt.Errorf("the databases have been moved to %s, but %s finds none at %s; correct its database.storage, or mount the directory",
		movedTo, s.agent.node.Name, location)
}

// ignoreMovedStorage makes members agree whose database.storage differs only because some still name the location before a move.
func (a *Agent) ignoreMovedStorage(all []gossip.Member) []gossip.Member {
	if len(all) < 2 || a.raft == nil || a.raft.Registry().View().Storage().Databases == "" {
		return all
	}
	all = slices.Clone(all)
	for i := range all {
		all[i].Database.Checksum = uint32(all[i].Database.KeyChecksum)
	}
	return all
}
