package registry

import (
	"fmt"
	"slices"

	"github.com/weirflow/weir/api/moves"
)

// Storage is the record of the moves between storages.
type Storage struct {
	Move moves.Move `json:"move"`
	// Databases is where the databases have been moved to, or empty.
	Databases string `json:"databases,omitempty"`
	// Replaced has the latest locations that they have been moved from. It must not be modified.
	Replaced []string `json:"replaced,omitempty"`
}

const maxReplaced = 32

// DatabasesFor returns the location that overrides a server's database.storage, or "". A value that names no earlier location remains in
// effect, so that the URL or the mount point of the current one can be changed.
func (s Storage) DatabasesFor(configured string) string {
	if configured == "" || slices.Contains(s.Replaced, configured) {
		return s.Databases
	}
	return ""
}

// Storage returns the record of the moves.
func (v *View) Storage() Storage { return v.s.storage }

// EventStorage is the kind of the events of a switch to another storage, and of a new owner of a shard.
const EventStorage = "storage"

// PutStorageMove replaces the latest move. It is rejected unless Move has the current revision.
type PutStorageMove struct {
	Move moves.Move `json:"move"`
	// Switch puts the new location into use: for the databases, or in all versions and the schedule of the job.
	Switch bool `json:"switch,omitempty"`
	// At is the index of the view in which the leader has decided whether the job needs Restart.
	At      uint64     `json:"at,omitempty"`
	Restart *SubmitJob `json:"restart,omitempty"`
}

func (*PutStorageMove) kind() string { return "put_storage_move" }

func (cmd *PutStorageMove) apply(c *change) error {
	m := cmd.Move
	switch j := c.s.jobs[m.Request.Job]; {
	case m.Revision != c.s.storage.Move.Revision:
		return rejectf(ErrConflict, "the move has revision %d, not %d", c.s.storage.Move.Revision, m.Revision)
	case cmd.At != 0 && j != nil && j.Index > cmd.At:
		return rejectf(ErrConflict, "job %s changed at index %d, after %d", j.Name, j.Index, cmd.At)
	case m.From == "" || m.Request.To == "" || max(len(m.From), len(m.Request.To)) > MaxText:
		return rejectf(ErrRefused, "a location must have 1 to %d bytes", MaxText)
	}
	if cmd.Restart != nil {
		if err := cmd.Restart.apply(c); err != nil {
			return err
		}
		c.result.Repeat = false
	}
	m.Revision++
	c.s.storage.Move = m
	if !cmd.Switch {
		return nil
	}
	what := "the databases"
	if m.Request.Job == "" {
		c.s.storage.Databases = m.Request.To
		replaced := append(slices.Clone(c.s.storage.Replaced), m.From)
		c.s.storage.Replaced = replaced[max(len(replaced)-maxReplaced, 0):]
	} else {
		what = "the checkpoints of job " + m.Request.Job
		c.relocateJob(m.Request.Job, m.From, m.Request.To)
	}
	c.addEvent(Event{Kind: EventStorage, Text: fmt.Sprintf("%s have been moved to %s", what, m.Request.To)})
	return nil
}

// relocateJob also changes the earlier versions, to which the job may be rolled back.
func (c *change) relocateJob(name, from, to string) {
	if s := c.s.schedules[name]; s != nil && s.Spec.Job.State == from {
		s = s.clone()
		s.Spec.Job.State = to
		s.Index = c.index
		c.s.schedules[name] = s
	}
	was := c.s.jobs[name]
	if was == nil {
		return
	}
	j := was.clone()
	j.bytes = 0
	for i := range j.Versions {
		spec := &j.Versions[i].Spec
		if spec.State == from {
			spec.State = to
		}
		size, _ := specSize(spec) // It has been encoded before.
		j.bytes += size
	}
	j.Index = c.index
	c.s.specs += j.bytes - was.bytes
	c.s.jobs[name] = j
}
