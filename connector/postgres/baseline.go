package postgres

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirflow/weir/connector/internal/cdc"
	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/connector/internal/replica"
	"github.com/weirflow/weir/flow"
)

// tableBaseline is the state of a table with which the job's rows are known to agree. Logical replication reports no
// DDL, so the source stores a baseline with its position and compares it with the system catalogs. The baseline
// advances over each operation that provably changed no row that the job reads. See docs/format/postgres.md.
type tableBaseline struct {
	Configured  string              `json:"configured"`
	OID         uint32              `json:"oid"`
	Name        string              `json:"name"`
	Publication string              `json:"publication"`
	Membership  string              `json:"membership,omitempty"`
	Key         primaryKey          `json:"key,omitzero"`
	Full        bool                `json:"full,omitempty"`
	Columns     []columnBaseline    `json:"columns"`
	Partitions  []partitionBaseline `json:"partitions"`
	// Order has the columns by which a changelog can load the table in chunks, and Sorting how each was sorted in the first.
	Order   []string  `json:"order,omitempty"`
	Sorting []sorting `json:"sorting,omitempty"`

	state *cdc.Table // nil in a replication
	// versions identifies the rows of pg_attribute that a chunk must see; see versionsQuery.
	versions string
	// window is the snapshot of the last chunk, or nil. adopted is an LSN from before the baseline was made for the first chunk.
	window  *chunkSnapshot
	adopted uint64
	// narrow maps the OIDs of relations to the columns that their replica identity lacks, according to the stream.
	narrow map[uint32]narrowIdentity
	// warned is the last warning about replica identities.
	warned string
}

// columnUse says which values of a column the job has.
type columnUse string

const (
	columnRead    columnUse = "read" // all values
	columnNull    columnUse = "null" // none, but all have been NULL so far
	columnIgnored columnUse = ""     // none
)

type columnBaseline struct {
	Num  int    `json:"num"`
	Name string `json:"name"`
	// Former is the name before the last rename, which older parts of the WAL use.
	Former  string    `json:"former,omitempty"`
	Version string    `json:"version"`
	Type    uint32    `json:"type,omitempty"`
	Labels  []string  `json:"labels,omitempty"`
	Use     columnUse `json:"use,omitempty"`
	// Identity indicates that the job relies on the old value in updates and deletions.
	Identity bool `json:"identity,omitempty"`
	// Pending indicates that the stream may not have reached the creation of the column yet.
	Pending bool `json:"pending,omitempty"`
}

type partitionBaseline struct {
	OID  uint32 `json:"oid"`
	Name string `json:"name"`
	File uint32 `json:"file"`
	Link string `json:"link,omitempty"`
	// Written indicates that the job may have rows of the partition.
	Written bool `json:"written,omitempty"`
	// EmptyAt is the LSN at which the partition was found empty after it had been attached or rewritten. That operation
	// was harmless unless the stream has a change of the partition before this LSN.
	EmptyAt uint64 `json:"empty_at,omitempty"`
	// Bounds is set only in a replication.
	Bounds *replica.Bounds `json:"bounds,omitempty"`
}

// newBaseline returns the baseline of a table in its present state. fields are the columns that the job reads.
func newBaseline(configured string, now *tableState, fields []string) *tableBaseline {
	b := &tableBaseline{Configured: configured, OID: now.OID, Name: now.Name, Publication: now.Publication, Membership: now.Membership,
		Key: now.Key, Full: now.Full}
	for _, c := range now.Columns {
		column := columnBaseline{Num: c.Num, Name: c.Name, Version: c.Version, Identity: now.Full || slices.Contains(now.Identity, c.Name)}
		if slices.Contains(fields, c.Name) {
			column.Use = columnRead
			column.Labels = c.Labels
			column.Type = c.Type
		}
		b.Columns = append(b.Columns, column)
	}
	for _, p := range now.Partitions {
		b.Partitions = append(b.Partitions, partitionBaseline{OID: p.OID, Name: p.Name, File: p.File, Link: p.Link, Written: p.EmptyAt == 0})
	}
	return b
}

func encodeBaselines(tables []*tableBaseline) string {
	text, err := json.Marshal(tables)
	if err != nil {
		panic(fmt.Sprintf("postgres: encoding a baseline: %v", err)) // It has only plain fields.
	}
	return string(text)
}

func (b *tableBaseline) column(num int) *columnBaseline {
	if i := slices.IndexFunc(b.Columns, func(c columnBaseline) bool { return c.Num == num }); i >= 0 {
		return &b.Columns[i]
	}
	return nil
}

// partition returns the partition with an OID, or nil. Partitions are ordered by OID.
func (b *tableBaseline) partition(oid uint32) *partitionBaseline {
	byOID := func(p partitionBaseline, oid uint32) int { return cmp.Compare(p.OID, oid) }
	if i, ok := slices.BinarySearchFunc(b.Partitions, oid, byOID); ok {
		return &b.Partitions[i]
	}
	return nil
}

// linked returns the baseline of a partition that has been part of the table without interruption, or nil.
func (b *tableBaseline) linked(p *partitionState) *partitionBaseline {
	if known := b.partition(p.OID); known != nil && known.Link == p.Link {
		return known
	}
	return nil
}

// rewritten reports whether a known partition has a new file.
func (b *tableBaseline) rewritten(now *tableState) bool {
	return slices.ContainsFunc(now.Partitions, func(part partitionState) bool {
		known := b.linked(&part)
		return known != nil && known.File != part.File
	})
}

// newLevels returns how many links between a new partition and the table are not in the baseline.
func (b *tableBaseline) newLevels(p *partitionState) int {
	links := strings.SplitAfter(p.Link, "/")
	links = links[:len(links)-1]
	for n := len(links) - 1; n > 0; n-- {
		prefix := strings.Join(links[:n], "")
		if slices.ContainsFunc(b.Partitions, func(known partitionBaseline) bool { return strings.HasPrefix(known.Link, prefix) }) {
			return len(links) - n
		}
	}
	return len(links)
}

// alteredColumn returns a column that the job has read and whose definition has been updated, or "".
func (b *tableBaseline) alteredColumn(now *tableState, fields []string) string {
	for _, c := range now.Columns {
		if known := b.column(c.Num); known != nil && known.Use == columnRead && known.Version != c.Version && slices.Contains(fields, c.Name) {
			return c.Name
		}
	}
	return ""
}

// needsProbe reports whether the catalogs alone do not show that a partition has the rows of the baseline.
//
// A new file is harmless in an ordinary table that the publication names, unless a column was altered too: the stream
// reports its TRUNCATE, and PostgreSQL does not allow it to become unlogged. Neither holds for a partition.
func (b *tableBaseline) needsProbe(now *tableState, p *partitionState, altered string) bool {
	known := b.linked(p)
	return known == nil || known.File != p.File && (altered != "" || !now.Listed || p.OID != now.OID)
}

// advance moves the baseline to the present state, or returns the error that stops the job. The partitions for which
// needsProbe is true must have been probed. After an error the baseline must not be used.
func (b *tableBaseline) advance(now *tableState, fields []string, p *policy) error {
	switch {
	case now.Named != 0 && now.Named != b.OID:
		return flow.CodeSourceChanged.Wrap(userFailure("table %s was replaced by another table of the same name, whose rows the job has "+
			"not read", b.Configured),
			dbrow.Resnapshot)
	case now.OID == 0:
		return flow.CodeSourceChanged.Wrap(userFailure("table %s was dropped", b.Name), dbrow.Resnapshot.Prefix("create it again, and "))
	case now.Named == 0 && now.Name != b.Name:
		p.warn(fmt.Sprintf("table %s was renamed to %s; the job continues to read it", b.Name, now.Name))
	}
	if err := now.checkStorage(); err != nil {
		return err
	}
	altered := b.alteredColumn(now, fields)
	if err := b.advanceColumns(now, fields, p); err != nil {
		return err
	}
	return b.advanceRows(now, altered, p)
}

// advanceRows finds the operations that affect whole rows, for all kinds of sources. The policy decides on the reaction. altered
// names a captured column whose definition has been updated.
func (b *tableBaseline) advanceRows(now *tableState, altered string, p *policy) error {
	b.Name = now.Name
	b.versions = now.versions()
	if err := b.advancePartitions(now, altered, p); err != nil {
		return err
	}
	if err := b.advanceKey(now, p); err != nil {
		return err
	}
	return b.advancePublication(now, p)
}

func (b *tableBaseline) advancePublication(now *tableState, p *policy) (err error) {
	switch {
	case now.Publication != b.Publication:
		err = p.diverged(omission, "publication %s was altered or replaced, so it may have omitted changes of table %s", p.publication, now.Name)
	case now.Membership != b.Membership:
		err = p.diverged(omission, "table %s was removed from publication %s, or its row filter or column list was changed, "+
			"so the publication may have omitted changes", now.Name, p.publication)
	}
	b.Publication, b.Membership = now.Publication, now.Membership
	return err
}

// advanceKey accepts a primary key that has kept its constraint or its index. ALTER TYPE without a rewrite replaces only
// the constraint, and REINDEX only the index.
func (b *tableBaseline) advanceKey(now *tableState, p *policy) (err error) {
	if b.Key.Constraint == 0 {
		return nil
	}
	if now.Key.Constraint != b.Key.Constraint && (now.Key.File != b.Key.File || now.Key.File == 0) {
		err = p.diverged(omission, "the primary key of table %s was dropped or replaced, so it may no longer identify the rows", now.Name)
	}
	b.Key = now.Key
	return err
}

func (b *tableBaseline) advanceColumns(now *tableState, fields []string, p *policy) error {
	for _, known := range b.Columns {
		if known.Use != columnRead || !slices.Contains(fields, known.Name) {
			continue
		}
		if err := known.checkName(now, p); err != nil {
			return err
		}
	}
	rewritten := b.rewritten(now)
	columns := make([]columnBaseline, len(now.Columns))
	for i, c := range now.Columns {
		next := columnBaseline{Num: c.Num, Name: c.Name, Use: columnNull, Identity: b.Full, Pending: true}
		if known := b.column(c.Num); known != nil {
			next = *known
		}
		if next.Use == columnNull && (c.Filled || next.Name != c.Name || rewritten && next.Version != c.Version) {
			next.Use = columnIgnored
		}
		if next.Name != c.Name {
			next.Former, next.Name = next.Name, c.Name
		}
		next.Version = c.Version
		if err := next.advanceUse(now, &c, slices.Contains(fields, c.Name), p); err != nil {
			return err
		}
		columns[i] = next
	}
	b.Columns = columns
	return nil
}

// checkName returns an error unless the name by which the job reads the column still refers to it.
func (c *columnBaseline) checkName(now *tableState, p *policy) error {
	byName := slices.IndexFunc(now.Columns, func(n columnState) bool { return n.Name == c.Name })
	byNum := slices.IndexFunc(now.Columns, func(n columnState) bool { return n.Num == c.Num })
	then := flow.Remedy{Before: "the program", Action: flow.Restart, After: ", which resumes from its position"}
	if p.sql { // SQL cannot keep the state of a changelog source whose columns change.
		then = dbrow.Resnapshot.Prefix("the SQL, and ")
	}
	switch {
	case byName >= 0 && byName == byNum:
		return nil
	case byName >= 0:
		return p.diverged(alteration, "column %q of table %s was replaced by another column of the same name, whose values are not in the WAL",
			c.Name, now.Name)
	case byNum >= 0:
		return flow.CodeSourceChanged.Wrap(userFailure("column %q of table %s was renamed to %q", c.Name, now.Name, now.Columns[byNum].Name),
			then.Prefix("rename it in "))
	}
	return flow.CodeSourceChanged.Wrap(userFailure("column %q of table %s was dropped", c.Name, now.Name), then.Prefix("remove it from "))
}

// advanceUse records whether the job reads the column from now on.
func (c *columnBaseline) advanceUse(table *tableState, now *columnState, read bool, p *policy) (err error) {
	switch cause := now.convertedSince(c.Type, c.Labels); {
	case !read:
		c.Labels = nil
		if c.Use == columnRead {
			c.Use = columnIgnored
		}
		return nil
	case c.Use == columnIgnored:
		err = p.diverged(alteration, "the job now reads column %q of table %s, but the rows that it has read so far lack the values "+
			"of that column, such as its default", c.Name, table.Name)
	case cause != "":
		err = p.diverged(alteration, "column %q of table %s %s", c.Name, table.Name, cause)
	}
	c.Use = columnRead
	c.Labels = now.Labels
	c.Type = now.Type
	return err
}

// convertedSince says how the values of a column that had a type and its labels have changed without a rewrite, or returns "".
// The result completes a sentence whose subject is the column.
func (c *columnState) convertedSince(typ uint32, labels []string) string {
	switch {
	case slices.ContainsFunc(labels, func(label string) bool { return !slices.Contains(c.Labels, label) }):
		return "has a type that was altered, for example by RENAME VALUE, which changes values without logging them"
	case c.reinterprets(typ):
		return "has another type, which changes the text of its values without logging them"
	}
	return ""
}

// reinterprets reports whether the job reads the stored values of a former type differently now. ALTER TYPE converts
// between these types without rewriting the table.
func (c *columnState) reinterprets(former uint32) bool {
	switch [2]uint32{min(former, c.Type), max(former, c.Type)} {
	case [2]uint32{pgtype.TimestampOID, pgtype.TimestamptzOID}:
		return !c.AsTime
	case [2]uint32{pgtype.CIDROID, pgtype.InetOID}, [2]uint32{pgtype.Int4OID, pgtype.OIDOID}:
		return true
	}
	return false
}

func (b *tableBaseline) advancePartitions(now *tableState, altered string, p *policy) error {
	links := make(map[uint32]string, len(now.Partitions))
	for _, part := range now.Partitions {
		links[part.OID] = part.Link
	}
	for _, known := range b.Partitions {
		if link, ok := links[known.OID]; known.Written && (!ok || link != known.Link) {
			err := p.diverged(truncation, "%s was dropped or detached, and the WAL does not identify its rows", now.describe(known.OID, known.Name))
			if err != nil {
				return err
			}
		}
	}
	partitions := make([]partitionBaseline, len(now.Partitions))
	for i := range now.Partitions {
		part := &now.Partitions[i]
		next := partitionBaseline{OID: part.OID, Link: part.Link}
		known := b.linked(part)
		if known != nil {
			next = *known
		}
		next.Name = part.Name
		next.File = part.File
		if b.needsProbe(now, part, altered) {
			if err := next.admit(now, part, known == nil, altered, p); err != nil {
				return err
			}
		}
		partitions[i] = next
	}
	b.Partitions = partitions
	return nil
}

// admit decides about a partition that is new or has a new file.
func (b *partitionBaseline) admit(table *tableState, now *partitionState, isNew bool, altered string, p *policy) error {
	switch {
	case now.KeptRows, isNew && now.Created && now.File == now.OID: // The first file of a relation is named after its OID.
		return nil
	case now.EmptyAt != 0 && !b.Written:
		b.EmptyAt = now.EmptyAt
		return nil
	}
	b.Written = true
	b.EmptyAt = 0
	name := table.describe(now.OID, now.Name)
	switch {
	case isNew && !now.Created:
		return p.diverged(alteration, "%s was attached, and may have had rows, which are not in the WAL", name)
	case altered != "":
		return p.diverged(alteration, "%s was rewritten and its column %q was altered, as by ALTER TYPE, "+
			"which changes values without logging them", name, altered)
	}
	return p.diverged(truncation, "%s was truncated, rewritten or unlogged for a time, and the WAL does not identify the affected rows "+
		"(VACUUM FULL and CLUSTER look the same if no older row remains)", name)
}
