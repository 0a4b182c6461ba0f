package flow

import (
	"fmt"
	"strings"
)

// Change is a record of a changelog stream: a row, and what happened to it. Applying the changes of a stream in order
// produces a table.
//
// An update consists of two consecutive changes: the old row and the new row. Each change therefore has one row, by
// whose key it is partitioned and stored, even if the update changed the key. If the external system does not provide
// the old row, UpdatedTo appears alone, which is enough for a consumer that stores the latest row of each key.
type Change[T any] struct {
	Row  T
	Kind ChangeKind
}

// ChangeKind is the type of a change to a row. Its values are persisted and sent between processes.
type ChangeKind uint8

// The kinds of change.
const (
	// Inserted is a new row. An append-only stream has only this kind.
	Inserted ChangeKind = iota
	// UpdatedFrom is the row before an update (Flink's UPDATE_BEFORE). UpdatedTo follows it.
	UpdatedFrom
	// UpdatedTo is the row after an update (Flink's UPDATE_AFTER).
	UpdatedTo
	// Deleted is a deleted row. Only its key is set if the external system provides nothing more.
	Deleted
)

// There reports whether the row is in the table after the change. An aggregate adds such rows and retracts the others.
func (k ChangeKind) There() bool { return k == Inserted || k == UpdatedTo }

var changeNames = [...]string{"inserted", "updated from", "updated to", "deleted"}

// String returns "inserted", "updated from", "updated to" or "deleted".
func (k ChangeKind) String() string {
	if int(k) < len(changeNames) {
		return changeNames[k]
	}
	return fmt.Sprintf("change(%d)", uint8(k))
}

// Changes is a changelog mode: the set of change kinds that a stream can contain or that a sink accepts. The zero value
// means unspecified.
type Changes uint8

const (
	// Appends are rows that are never retracted.
	Appends Changes = 1 << Inserted
	// Upserts are rows that replace the one with their key, if there is one.
	Upserts = Appends | 1<<UpdatedFrom | 1<<UpdatedTo
	// AllChanges are upserts and deletes.
	AllChanges = Upserts | 1<<Deleted
)

// Has reports whether the kind is in the set.
func (s Changes) Has(k ChangeKind) bool { return k <= Deleted && s&(1<<k) != 0 }

// String lists the kinds of change in the set, as in "appends, upserts, deletes".
func (s Changes) String() string {
	var all []string
	for _, part := range []struct {
		kind ChangeKind
		name string
	}{{Inserted, "appends"}, {UpdatedTo, "upserts"}, {Deleted, "deletes"}} {
		if s.Has(part.kind) {
			all = append(all, part.name)
		}
	}
	return strings.Join(all, ", ")
}
