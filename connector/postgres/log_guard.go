package postgres

import (
	"cmp"
	"errors"
	"slices"

	"github.com/jackc/pglogrepl"

	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/flow"
)

// guard compares the replication stream with the baselines. It finds the operations that the system catalogs no longer
// show, and records in the baselines what only the stream shows. It does no I/O.
//
// pgoutput publishes the changes of a partition as those of its table. It does, however, send a Relation message for the
// partition itself directly before the partition's first change, and again after the partition was altered.
type guard struct {
	*policy
	baselines []*tableBaseline // in the order of the source's tables
	// modified indicates that the baselines differ from those in the position.
	modified bool
	// commit is the commit LSN of the current transaction.
	commit pglogrepl.LSN
	// checked indicates that the transaction was visible to the last check of the catalogs.
	checked bool
	// described is the relation of the last Relation message, until a change follows.
	described *relation
}

// narrowIdentity is a replica identity that lacks columns on whose old values the job relies.
type narrowIdentity struct {
	relation string
	lacks    []string
	// at holds the positions in a tuple that are all NULL if a change comes from the relation. It is empty if that is
	// true of every change of the table.
	at []int
}

// errUnchecked makes the reader reconnect, and thereby check the catalogs again.
var errUnchecked = errors.New("a transaction has altered a table or omitted a large value, but is not visible to other sessions yet; " +
	"it may be waiting for a synchronous standby")

// fail handles an error, which may be nil, that concerns one table. It returns nil if only that table stops.
func (g *guard) fail(b *tableBaseline, err error) error {
	if err == nil || isRetryable(err) {
		return err
	}
	b.Publication = "" // The baseline no longer shows that the table has been published all along.
	g.modified = true
	return b.state.Fail(err)
}

// logged returns the column to which a name in a Relation message refers, or nil.
func (b *tableBaseline) logged(name string, all []string) *columnBaseline {
	i := slices.IndexFunc(b.Columns, func(c columnBaseline) bool { return c.Name == name })
	if i < 0 {
		i = slices.IndexFunc(b.Columns, func(c columnBaseline) bool { return c.Former == name && !slices.Contains(all, c.Name) })
	}
	if i < 0 {
		return nil
	}
	return &b.Columns[i]
}

// matchColumns sets the present names of a captured relation's columns, and checks that it has all that the job reads.
func (g *guard) matchColumns(r *relation) error {
	b := r.baseline
	last := 0
	suspect := ""
	names := slices.Clone(r.names)
	for i, name := range names {
		c := b.logged(name, names)
		if c == nil {
			if !g.checked {
				return errUnchecked
			}
			continue
		}
		r.names[i] = c.Name
		g.modified = g.modified || c.Pending
		c.Pending = false
		switch c.Use {
		case columnNull:
			r.nullSoFar = append(r.nullSoFar, i)
		case columnRead:
			if c.Num < last { // Columns are sent in the order of their numbers.
				suspect = c.Name
			}
			last = c.Num
		}
	}
	for _, c := range b.Columns {
		if c.Use == columnRead && !c.Pending && !slices.Contains(r.names, c.Name) {
			suspect = c.Name
		}
	}
	if suspect != "" {
		return g.diverged(alteration, "column %q of table %s had another name for a time, so the WAL does not identify its values",
			suspect, b.Name)
	}
	return nil
}

// admit checks the first change of r after a Relation message.
func (g *guard) admit(r *relation) error {
	from := cmp.Or(g.described, r)
	r.admitted = true
	if err := g.admitPartition(r.baseline, from); err != nil {
		return err
	}
	r.baseline.noteIdentity(r, r)
	r.baseline.noteIdentity(r, from)
	r.narrow = r.narrow[:0]
	for oid, n := range r.baseline.narrow {
		n.at = nil
		if oid != r.oid {
			for i, name := range r.names {
				if slices.Contains(n.lacks, name) {
					n.at = append(n.at, i)
				}
			}
		}
		if oid == r.oid || r.baseline.partition(oid) != nil || g.skipTruncate {
			r.narrow = append(r.narrow, n)
		}
	}
	return nil
}

func (g *guard) admitPartition(b *tableBaseline, from *relation) error {
	p := b.partition(from.oid)
	switch {
	case p == nil && !g.checked:
		return errUnchecked
	case p == nil:
		return g.diverged(truncation, "partition %s of table %s was dropped or detached, and the WAL does not identify its rows",
			from.title, b.Name)
	case p.Written:
		return nil
	}
	emptied := uint64(g.commit) < p.EmptyAt
	p.Written = true
	p.EmptyAt = 0
	g.modified = true
	if emptied {
		return g.diverged(truncation, "%s was truncated, rewritten or attached while its rows were changing, and the WAL does not identify "+
			"the affected rows", from.title)
	}
	return nil
}

// noteIdentity records whether the replica identity of from, which is the table r or one of its partitions, is too narrow.
func (b *tableBaseline) noteIdentity(r, from *relation) {
	var lacks []string
	for _, c := range b.Columns {
		i := slices.IndexFunc(from.names, func(name string) bool { return name == c.Name || name == c.Former })
		if c.Use == columnRead && c.Identity && i >= 0 && !from.key[i] && slices.Contains(r.names, c.Name) {
			lacks = append(lacks, c.Name)
		}
	}
	delete(b.narrow, from.oid)
	if len(lacks) > 0 {
		if b.narrow == nil {
			b.narrow = map[uint32]narrowIdentity{}
		}
		b.narrow[from.oid] = narrowIdentity{relation: from.title, lacks: lacks}
	}
}

// inspect checks a change of a relation that has new columns or a narrow replica identity.
func (g *guard) inspect(r *relation, what byte, old, updated []value) error {
	r.nullSoFar = slices.DeleteFunc(r.nullSoFar, func(i int) bool {
		if i >= len(updated) || updated[i].kind == 'n' {
			return false
		}
		if c := r.baseline.logged(r.names[i], nil); c != nil && c.Use == columnNull {
			c.Use = columnIgnored
			g.modified = true
		}
		return true
	})
	if what == 'I' {
		return nil
	}
	for _, n := range r.narrow {
		if slices.ContainsFunc(n.at, func(i int) bool { return i < len(old) && old[i].kind != 'n' && old[i].kind != unknown }) {
			continue // The change is from another partition.
		}
		const cause = "an update or a deletion was logged without the old value of column %q, which was not in the replica identity of %s"
		if r.whole || !g.skipAlter {
			return flow.CodeSourceChanged.Wrap(userFailure(cause, n.lacks[0], n.relation),
				dbrow.Resnapshot.Prefix("run ALTER TABLE %s REPLICA IDENTITY FULL, and ", n.relation))
		}
		for _, name := range n.lacks {
			r.baseline.logged(name, nil).Identity = false
		}
		r.narrow, r.baseline.narrow, g.modified = nil, nil, true
		return g.diverged(alteration, cause, n.lacks[0], n.relation)
	}
	return nil
}

// truncated handles the truncation of a relation, which is harmless if the job has none of its rows.
func (g *guard) truncated(r *relation) error {
	if !slices.ContainsFunc(r.baseline.Partitions, func(p partitionBaseline) bool { return p.Written }) {
		return nil
	}
	return g.diverged(truncation, "table %s was truncated, and the WAL does not identify the deleted rows", r.baseline.Name)
}
