package replica

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/table"
)

// The values of [Column.As].
const (
	asText = "text"
	asHash = "sha256"
)

// columnPattern is the pattern of a table, followed by a dot and that of a column.
type columnPattern struct{ table, column pattern }

func (p columnPattern) String() string { return p.table.text + "." + p.column.text }

func (p columnPattern) matches(n Name, column string) bool {
	return p.table.matches(n) && p.column.table.MatchString(column)
}

func (p columnPattern) matchesIn(d *Definition) bool {
	return d != nil && slices.ContainsFunc(d.Columns, func(c Column) bool { return p.matches(d.Name, c.Name) })
}

type columnPatterns []columnPattern

func parseColumnPatterns(texts []string, defaultSchema string) (all columnPatterns, _ error) {
	for _, text := range texts {
		parts := splitUnquoted(text, '.')
		last := len(parts) - 1
		if last < 1 || last > 2 {
			return nil, fmt.Errorf("the pattern %q is invalid: write table.column or schema.table.column", text)
		}
		both, err := parsePatterns([]string{strings.Join(parts[:last], "."), "*." + parts[last]}, defaultSchema)
		if err != nil {
			return nil, err
		}
		both[1].text = parts[last]
		all = append(all, columnPattern{both[0], both[1]})
	}
	return all, nil
}

func (all columnPatterns) match(n Name, column string) bool {
	return slices.ContainsFunc(all, func(p columnPattern) bool { return p.matches(n, column) })
}

// Excludes reports whether the user has excluded a column of the source.
func (j *Job) Excludes(n Name, column string) bool {
	return !j.isSignal(n) && j.excluded.match(n, column)
}

func (j *Job) folded(name string) string {
	if j.LowerCase {
		return strings.ToLower(name)
	}
	return name
}

// stored returns a column of the source as the target is to have it, without an ID.
func (j *Job) stored(d *Definition, c Column) Column {
	to := Column{Name: j.folded(c.Name), Type: table.Text.Of(), From: c.ID, Identity: c.Identity}
	switch {
	case c.ID == softDeleteID:
		to.Type = c.Type
	case j.hashed.match(d.Name, c.Name):
		to.As = asHash
	case j.texts.match(d.Name, c.Name):
		to.As = asText
	default:
		to.Type = j.Target.Type(d.Dialect, c)
		to.Native = c.Native
	}
	return to
}

// checkHidden returns an error if a value that the user wants excluded or hashed might be copied.
func (j *Job) checkHidden(d *Definition) error {
	if j.isSignal(d.Name) {
		return nil
	}
	for _, p := range slices.Concat(j.excluded, j.hashed) {
		if p.table.literal && p.table.matches(d.Name) && !p.matchesIn(d) {
			return fmt.Errorf("it has no column to exclude or hash that matches %s, as after a rename: correct or remove that pattern", p)
		}
		for _, at := range d.Key {
			if name := d.Columns[at].Name; p.matches(d.Name, name) {
				return fmt.Errorf("its column %q is part of its key, so it cannot be excluded or hashed: change the pattern %s", name, p)
			}
		}
	}
	return nil
}

// digest is the text of a hashed value.
type digest [2 * sha256.Size]byte

func (d *digest) of(text []byte) []byte {
	sum := sha256.Sum256(text)
	return hex.AppendEncode(d[:0], sum[:])
}

// These are the IDs of the columns that the source does not have.
const (
	commitTimeID = -1
	softDeleteID = -2
)

// withOwnColumns adds the columns for which the user has asked.
func (j *Job) withOwnColumns(d *Definition) *Definition {
	for _, c := range []Column{{ID: commitTimeID, Name: j.CommitTimeColumn, Type: table.Instant.Of()},
		{ID: softDeleteID, Name: j.SoftDeleteColumn, Type: table.Bool.Of()}} {
		if c.Name != "" {
			d = new(*d)
			d.Columns = append(slices.Clip(d.Columns), c)
		}
	}
	return d
}

// changeClock formats the time of the rows that are being read.
type changeClock struct {
	now  func() flow.Time
	last flow.Time
	text []byte
}

func (c *changeClock) value() Value {
	if now := c.now(); now != c.last || c.text == nil {
		c.last = now
		c.text = now.Std().UTC().AppendFormat(c.text[:0], "2006-01-02 15:04:05.999999-07")
	}
	return Value{Present, c.text}
}
