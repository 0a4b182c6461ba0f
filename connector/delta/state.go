package delta

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// version is the number of a commit. The first one is 0.
type version = int64

// newest requests the latest version. It is also the version of a table that does not exist yet.
const newest version = -1

// header is a version of a table without its files.
type header struct {
	position
	protocol protocol
	metaData metaData
}

// apply moves the header to the next version.
func (h *header) apply(c *commit) {
	for i := range c.actions {
		h.applyAction(&c.actions[i])
	}
	h.position = position{Version: c.version, Table: h.metaData.ID, Hash: c.hash, anchor: commitName(c.version), stat: c.stat}
}

func (h *header) applyAction(a *action) {
	switch {
	case a.Protocol != nil:
		h.protocol = *a.Protocol
	case a.MetaData != nil:
		h.metaData = *a.MetaData
	}
}

// state is a version of a table: the result of reconciling its actions ("Action Reconciliation" in PROTOCOL.md).
type state struct {
	header
	files      map[string]add // by path
	tombstones map[fileKey]remove
	txns       map[string]txn
	domains    map[string]domainMetadata
	// timestamp is the version's in-commit timestamp, or 0.
	timestamp int64
	// unknown names a field that was read but is not part of the state.
	unknown string
}

// newState returns the state of a table that does not exist.
func newState() *state {
	return &state{header: header{position: noPosition}, files: map[string]add{}, tombstones: map[fileKey]remove{},
		txns: map[string]txn{}, domains: map[string]domainMetadata{}}
}

// apply moves the state to the next version.
func (s *state) apply(c *commit) {
	s.reconcile(c.actions)
	s.header.apply(c)
	s.timestamp = c.timestamp()
}

// reconcile adds actions. The actions of a commit or a checkpoint may come in any order.
func (s *state) reconcile(actions []action) {
	for i := range actions {
		a := &actions[i]
		s.unknown = cmp.Or(s.unknown, a.unknown)
		switch {
		case a.Add != nil:
			s.files[a.Add.key().path] = *a.Add
			delete(s.tombstones, a.Add.key())
		case a.Remove != nil:
			key := a.Remove.key()
			if f := s.files[key.path]; f.key() == key {
				delete(s.files, key.path)
			}
			tombstone := *a.Remove
			tombstone.Stats = ""
			tombstone.Tags = nil
			s.tombstones[key] = tombstone
		case a.Txn != nil:
			s.txns[a.Txn.AppID] = *a.Txn
		case a.DomainMetadata != nil && a.DomainMetadata.Removed:
			delete(s.domains, a.DomainMetadata.Domain)
		case a.DomainMetadata != nil:
			s.domains[a.DomainMetadata.Domain] = *a.DomainMetadata
		default:
			s.applyAction(a)
		}
	}
}

// hasOrHad reports whether a file is part of the table, or was removed from it and still has a tombstone.
func (s *state) hasOrHad(path string) bool {
	_, live := s.files[path]
	_, removed := s.tombstones[fileKey{path: path}]
	return live || removed
}

// ordered returns the files, the oldest first.
func (s *state) ordered() []add {
	return slices.SortedFunc(maps.Values(s.files), func(a, b add) int {
		return cmp.Or(cmp.Compare(a.ModificationTime, b.ModificationTime), strings.Compare(a.Path, b.Path))
	})
}
