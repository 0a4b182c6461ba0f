package mysql

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/connector/internal/replica"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/table"
)

// orderedTypes are compared with a literal in the order in which they are sorted.
var orderedTypes = strings.Fields("tinyint smallint mediumint int bigint decimal date datetime timestamp char varchar binary varbinary uuid")

// isComparable reports whether a condition can select the rows that follow a value of a column.
func isComparable(dataType, charset string) bool {
	// Other character sets have codes that do not survive a conversion to UTF-8 and back.
	lossless := slices.Contains([]string{"", "binary", "ascii", "latin1", "utf8", "utf8mb3", "utf8mb4"}, charset)
	return lossless && slices.Contains(orderedTypes, dataType)
}

// comparableKey returns the table's key if the job reads it, and a [keyList] has its order. That of a uuid depends on the version
// of MariaDB that has created the table.
func (t *sourceTable) comparableKey() []string {
	for _, name := range t.found.key {
		if c := t.found.column(name); !t.reads(name) || !isComparable(c.dataType, c.charset) || c.dataType == "uuid" {
			return nil
		}
	}
	return t.found.key
}

// collations returns the present collations of the cursor's columns.
func (t *sourceTable) collations() map[string]string {
	all := map[string]string{}
	for _, name := range t.tracked.Order {
		if c := t.found.column(name); c != nil && c.collation != "" {
			all[name] = c.collation
		}
	}
	return all
}

func lostCursor(t *sourceTable) error {
	return flow.CodeSourceChanged.Wrap(userFailure("table %v is being loaded in the order of the columns %q, which were converted or are no longer read",
		t.name, t.tracked.Order), dbrow.Resnapshot)
}

// Cursor implements [cdc.Chunk].
func (c *typedChunk) Cursor(context.Context) ([][]byte, error) { return c.Key(), nil }

// keyList is a list of constants that the server compares as it does the columns of a cursor. It does not refer to the table, so
// it waits for no lock.
type keyList struct{ sql, text []byte }

// of returns the list for a row, which is valid until the next call.
func (k *keyList) of(r *relation, m image) []byte {
	k.sql = k.sql[:0]
	for i, name := range r.tracked.Order {
		state := replica.Null // The key may have been dropped.
		if v := &m[r.order[i]]; v.form != 0 {
			state = replica.Present
			k.text = v.appendAs(k.text[:0], kinds[r.types[name]])
		}
		k.add(r.sourceTable, name, state)
	}
	return k.sql
}

// zeroTime completes dates and times, which are compared as text of one length, because a cast would reject zero dates.
const zeroTime = "0000-00-00 00:00:00.000000"

// add appends the value in k.text.
func (k *keyList) add(t *sourceTable, column string, state replica.State) {
	if len(k.sql) > 0 {
		k.sql = append(k.sql, ',')
	}
	kind := kinds[t.types[column]]
	if kind == table.Date || kind == table.Timestamp || kind == table.Instant {
		k.text = bytes.TrimSuffix(k.text, []byte("+00"))
		k.text = append(k.text, zeroTime[min(len(k.text), len(zeroTime)):]...)
	}
	v := replica.Value{State: state, Text: k.text}
	collation := t.tracked.Collations[column]
	if collation == "" {
		k.sql = appendValue(k.sql, kind, v)
		return
	}
	charset, _, _ := strings.Cut(collation, "_")
	k.sql = appendValue(append(k.sql, "CONVERT("...), kind, v)
	k.sql = append(append(k.sql, " USING "...), charset...)
	k.sql = append(append(k.sql, ") COLLATE "...), collation...)
}

// Follow implements [cdc.Loader].
func (l *changelog) Follow(ctx context.Context, index int, keys, cursor [][]byte) (follow []bool, _ error) {
	t := l.followedTable(l.tables[index].name.qualified())
	var last keyList
	for i, text := range cursor {
		last.text = slices.Clone(text)
		last.add(t, t.tracked.Order[i], replica.Present)
	}
	query := []byte("SELECT CONCAT(''")
	for _, key := range keys {
		query = append(append(query, ", (("...), key...)
		query = append(append(query, ") > ("...), last.sql...)
		query = append(query, ")) IS TRUE"...)
	}
	c, err := l.session(ctx)
	if err != nil {
		return nil, err
	}
	digits, err := c.one(ctx, string(query)+") AS follow")
	if err != nil || len(digits) != len(keys) {
		return nil, l.failure("comparing keys of table "+t.name.String(), cmp.Or(err, errShort))
	}
	for _, digit := range digits {
		follow = append(follow, digit == '1')
	}
	return follow, nil
}
