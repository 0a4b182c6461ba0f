package delta

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/format/parquet"
)

// either returns the text for the interface by which the sink was defined.
func (w *writing) either(inSQL, inGo string) string {
	if w.sql {
		return inSQL
	}
	return inGo
}

// rejected returns the error for a table that cannot take the sink's rows.
func (c *committer) rejected(format string, args ...any) error {
	return &flow.Failure{Domain: flow.DomainUser, Message: "delta: the table " + c.log.at + " " + fmt.Sprintf(format, args...)}
}

// checkTable returns an error unless the table accepts rows with the sink's columns.
func (c *committer) checkTable(s *state) error {
	if s.Version == newest {
		return nil
	}
	if err := s.protocol.writable(&s.metaData); err != nil {
		return fmt.Errorf("delta: writing to %s: %w", c.log.at, err)
	}
	schema, err := s.metaData.schema()
	if err != nil {
		return err
	}
	w := c.w
	if w.keyed() && s.metaData.enabled(appendOnlyProperty) {
		return c.rejected("is append-only (%s), so it cannot take updates and deletions; change the table, or %s", appendOnlyProperty,
			w.either("remove the PRIMARY KEY", "use delta.Sink"))
	}
	for _, col := range w.columns.Columns {
		f := schema.find(col.Name)
		switch want := typeName(col.Type); {
		case f == nil:
			return c.rejected("has no column %q; its columns are %q; add the column, or %s", col.Name, schema.names(),
				w.either("remove it from CREATE TABLE", "exclude the field with the tag `parquet:\"-\"`"))
		case f.Name != col.Name:
			remedy := fmt.Sprintf(w.either("write its name as %q in CREATE TABLE", "map it with the tag `parquet:%q`"), f.Name)
			return c.rejected("has the column %q, not %q; %s", f.Name, col.Name, remedy)
		case w.sql && (want == "" || f.simple() == ""):
			if reason := new(f.field()).Mismatch(col.Type, types); reason != "" {
				return c.rejected("has %s", reason)
			}
		case !writableType(f.simple()):
			return c.rejected("has the column %q of type %s, which the sink cannot write; omit it from the job if it may be null, "+
				"or write to another table", f.Name, f.Type)
		case f.simple() != want:
			return c.rejected("has the column %q of type %s, but the job writes the type %s; change the type %s", col.Name, f.Type, want,
				w.either("in CREATE TABLE", "of the field"))
		}
		if !f.Nullable && col.Optional {
			return c.rejected("has the NOT NULL column %q; %s", col.Name,
				w.either("declare it NOT NULL in CREATE TABLE", "its field must not be a pointer"))
		}
	}
	for _, f := range schema.Fields {
		switch add := w.either("add it to CREATE TABLE", "add a field for it"); {
		case w.columns.Find(f.Name) >= 0:
		case !f.Nullable:
			return c.rejected("has the NOT NULL column %q, which the job does not write; %s", f.Name, add)
		case f.annotated("CURRENT_DEFAULT"):
			return c.rejected("has a default value for the column %q, which the job does not write and cannot compute; %s", f.Name, add)
		}
	}
	if by := s.metaData.PartitionColumns; !slices.Equal(by, w.partitions) {
		remedy := w.either(fmt.Sprintf("set 'partition-by' = '%s'", strings.Join(by, ", ")), "set delta.PartitionBy")
		if len(by) == 0 {
			remedy = "remove " + w.either("'partition-by'", "delta.PartitionBy")
		}
		return c.rejected("is partitioned by %q, not by %q; %s", by, w.partitions, remedy)
	}
	return nil
}

// writableType reports whether a sink can have a column of a Delta type.
func writableType(typ string) bool {
	return strings.HasPrefix(typ, "decimal(") || slices.Contains(slices.Collect(maps.Values(types)), typ)
}

// checkFiles returns an error unless the table accepts the files. Those of a restored checkpoint may have been written
// for another schema than the sink now has.
func (c *committer) checkFiles(s *state, files []dataFile) error {
	if s.Version == newest {
		return nil
	}
	st, err := s.storage()
	if err != nil {
		return err
	}
	for i := range files {
		at := st.locate(files[i].columns)
		for j := 0; j < len(at) && c.recovered; j++ {
			if name := st.Fields[j].Name; at[j] < 0 && c.w.columns.Find(name) >= 0 {
				return c.rejected("has replaced the column %q by another one since the job started; resume the job to write to the new "+
					"column, which is NULL in the rows that the job has already written", name)
			}
		}
		if reason := files[i].mismatch(st, at); reason != "" {
			return flow.CodeTargetRejected.Wrap(c.rejected("does not accept the job's file %s, which %s", files[i].Path, reason),
				c.w.rewrite().Prefix("change the table back, or correct the job and "))
		}
	}
	return nil
}

// mismatch returns why the file does not conform to a table, or "". at is the result of [storage.locate].
func (d *dataFile) mismatch(st *storage, at []int) string {
	if by := slices.Sorted(maps.Keys(d.PartitionValues)); !slices.Equal(by, slices.Sorted(slices.Values(st.partitions))) {
		return fmt.Sprintf("is partitioned by %q", by)
	}
	for j, f := range st.Fields {
		i := at[j]
		value, partition := d.PartitionValues[st.physical[j]]
		switch {
		case i >= 0 && !f.accepts(&d.columns[i]):
			return fmt.Sprintf("has the column %q with another type than %s", f.Name, f.Type)
		case f.Nullable:
		case partition && value == nil:
			return fmt.Sprintf("has NULL or an empty string, which counts as NULL, in the NOT NULL partition column %q", f.Name)
		case i < 0 || d.nulls[d.columns[i].Name] > 0:
			return fmt.Sprintf("has NULL in the NOT NULL column %q", f.Name)
		}
	}
	return ""
}

// accepts reports whether a Parquet column holds the column's type, or one from which it was widened.
func (c *column) accepts(stored *parquet.Schema) bool {
	return stores(stored, c.simple()) ||
		slices.ContainsFunc(c.annotations().TypeChanges, func(t typeChange) bool { return stores(stored, t.FromType) })
}

// stores reports whether a Parquet column holds a Delta type ("Delta Data Type to Parquet Type Mappings" in
// PROTOCOL.md).
func stores(c *parquet.Schema, typ string) bool {
	switch typ {
	case "":
		return !c.Flat
	case "boolean":
		return c.Physical == parquet.Bool
	case "short":
		return c.Meaning == parquet.Signed && c.Bits == 16
	case "integer":
		return c.Physical == parquet.Int32 && (c.Meaning == parquet.Plain || c.Meaning == parquet.Signed)
	case "long": // Fields of the types time.Duration and sdk.Time are annotated.
		return c.Physical == parquet.Int64 && c.Meaning != parquet.Decimal
	case "float":
		return c.Physical == parquet.Float
	case "double":
		return c.Physical == parquet.Double
	case "string":
		return c.Meaning == parquet.Text
	case "binary":
		return c.Physical == parquet.Bytes
	case "date":
		return c.Meaning == parquet.Date
	case "timestamp", "timestamp_ntz":
		return c.Meaning == parquet.Timestamp && c.Local == (typ == "timestamp_ntz")
	}
	return c.Meaning == parquet.Decimal && strings.ReplaceAll(typ, " ", "") == fmt.Sprintf("decimal(%d,%d)", c.Digits, c.Scale)
}
