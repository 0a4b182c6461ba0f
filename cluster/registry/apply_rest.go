package registry

import (
	"fmt"
	"slices"

	"github.com/weirflow/weir/api"
)

// NoSavepoint is the prefix of the event for a failed savepoint.
const NoSavepoint = "no savepoint: "

func (cmd *AddSavepoint) apply(c *change) error {
	was := c.s.jobs[cmd.Job]
	if was == nil {
		return rejectf(ErrNotFound, "job %.100q", cmd.Job)
	}
	sp := cmd.Savepoint
	if len(sp.Where) > MaxText || cmd.Error == "" && sp.Where == "" {
		return rejectf(ErrRefused, "the savepoint location has %d bytes, and must have 1 to %d", len(sp.Where), MaxText)
	}
	if sp.Time == 0 {
		sp.Time = c.time
	}
	if sp.Version == 0 {
		sp.Version = was.Spec().Version
	}
	answers := cmd.Request != 0 && cmd.Request == was.Save.Request
	known := slices.ContainsFunc(was.Savepoints, func(o Savepoint) bool { return o.Where == sp.Where })
	if !answers && (known || cmd.Error != "") {
		c.result.Repeat = true
		return nil
	}
	j := was.clone()
	if answers {
		j.Save = Save{}
		j.Index = c.index
	}
	text := fmt.Sprintf("savepoint of checkpoint %d in %s", sp.Epoch, sp.Where)
	if cmd.Error != "" {
		text = NoSavepoint + cmd.Error
		if j.Wish == api.WishSave {
			j.Wish = api.WishRun // a failed stop-with-savepoint does not stop the job
			text += "; the job keeps running"
		}
	} else if !known {
		j.Savepoints = appendBounded(j.Savepoints, sp, MaxSavepoints)
	}
	c.s.jobs[cmd.Job] = j
	c.addEvent(Event{Kind: EventSavepoint, Job: cmd.Job, Text: text})
	return nil
}

func (cmd *DeleteSavepoint) apply(c *change) error {
	was := c.s.jobs[cmd.Job]
	if was == nil {
		return rejectf(ErrNotFound, "job %.100q", cmd.Job)
	}
	at := slices.IndexFunc(was.Savepoints, func(o Savepoint) bool { return o.Where == cmd.Where })
	if at < 0 {
		return rejectf(ErrNotFound, "savepoint %.200q of job %s", cmd.Where, cmd.Job)
	}
	j := was.clone()
	j.Savepoints = slices.Delete(j.Savepoints, at, at+1)
	c.s.jobs[cmd.Job] = j
	return nil
}

func (cmd *PutArtifact) apply(c *change) error {
	if err := checkHash(cmd.Hash); err != nil {
		return err
	}
	if cmd.Size < 0 {
		return rejectf(ErrRefused, "program %s has %d bytes", cmd.Hash, cmd.Size)
	}
	if was := c.s.artifacts[cmd.Hash]; was != nil {
		if was.Size != cmd.Size {
			return rejectf(ErrRefused, "program %s has %d bytes, but is now reported with %d", cmd.Hash, was.Size, cmd.Size)
		}
		c.result.Repeat = true
		return nil
	}
	if len(c.s.artifacts) >= MaxArtifacts {
		return rejectf(ErrLimit, "there are %d programs: delete some that no job needs", MaxArtifacts)
	}
	c.s.artifacts[cmd.Hash] = &Artifact{Hash: cmd.Hash, Size: cmd.Size, Name: api.Shorten(cmd.Name, MaxName), Time: c.time, By: c.by}
	c.addEvent(Event{Kind: EventArtifact, Text: "program " + cmd.Hash + " was uploaded"})
	return nil
}

func (cmd *DeleteArtifact) apply(c *change) error {
	if c.s.artifacts[cmd.Hash] == nil {
		return rejectf(ErrNotFound, "program %.100q", cmd.Hash)
	}
	if job, used := c.s.usedBy(cmd.Hash); used {
		return rejectf(ErrRefused, "a version of job %s uses program %s", job, cmd.Hash)
	}
	for _, s := range byKey(c.s.schedules) {
		if s.Spec.Job.Artifact == cmd.Hash {
			return rejectf(ErrRefused, "schedule %s runs program %s", s.Name(), cmd.Hash)
		}
	}
	delete(c.s.artifacts, cmd.Hash)
	c.addEvent(Event{Kind: EventArtifact, Text: "program " + cmd.Hash + " was deleted"})
	return nil
}

// usedBy returns the first job, by name, that uses a program.
func (s *state) usedBy(hash string) (job string, used bool) {
	for name, j := range s.jobs {
		if (!used || name < job) && slices.ContainsFunc(j.Versions, func(v Version) bool { return v.Spec.Artifact == hash }) {
			job = name
			used = true
		}
	}
	return job, used
}

func (cmd *AddEvent) apply(c *change) error {
	if err := checkName("an event's kind", cmd.Kind); err != nil {
		return err
	}
	if len(cmd.Node) > MaxName {
		return rejectf(ErrRefused, "an event's node id has %d bytes", len(cmd.Node))
	}
	if cmd.Job != "" && c.s.jobs[cmd.Job] == nil {
		return rejectf(ErrNotFound, "job %.100q", cmd.Job)
	}
	c.addEvent(Event{Kind: cmd.Kind, Job: cmd.Job, Node: cmd.Node, Text: cmd.Text})
	return nil
}
