package file

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/format/parquet"
	"github.com/weirflow/weir/table"
)

// openColumn opens a column of the file, if it can be read as the table's column.
func (c *parquetChunks) openColumn(v *vectorColumn) error {
	s, want := &c.footer.Columns[v.index], v.is.Type
	stored, field, err := columnType(c.footer, v.index)
	leaves := projection{}
	switch {
	case err != nil:
		return err
	case field != nil && c.d.Named:
		var m *parquet.Mapping
		if c.view != nil {
			m = c.view.Nested[c.names[v.index]]
		}
		if err := leaves.field(field, want, m); err != nil {
			return flow.CodeSourceChanged.Wrap(refused(c.d.Path, "does not match the table in the column %q: %v", v.is.Name, err),
				flow.StartFresh.Remedy().Prefix("if the table's schema was changed, ").Suffix("; otherwise rewrite the file, or do not "+
					"select the column"))
		}
	case field == nil && stored.Equal(want), c.d.Named && storedAs(want, stored, s):
	case c.d.Named && widens(stored, want),
		c.view != nil && c.view.IntegersAsText && want.Kind == table.Text && (stored.Kind == table.Int32 || stored.Kind == table.Int64):
		v.is.Type = stored
		v.wider = &want
	case c.d.Named:
		return refused(c.d.Path, "has the column %q of type %s, but the table has it as %s: if the table's schema was changed, "+
			"start the job again; otherwise rewrite the file, or do not select the column", v.is.Name, stored, want)
	case !holdsType(want, stored):
		return typeConflict(c.d.Path, v.is, stored)
	case field == nil && (!isNumber(want.Kind) || want.Kind.Store() != stored.Kind.Store()):
		v.is.Type = stored
		v.wider = &want
	}
	if field != nil {
		v.nested, err = c.newNestedColumn(field, want, leaves)
		return err
	}
	v.schema = s
	if v.Column, err = c.footer.Column(c.in, v.index); err != nil {
		return err
	}
	v.Use(c.buffers)
	v.InPlace()
	if c.lends {
		v.lender = newColumnLender(v, c.buffers)
	}
	return nil
}

// storedAs reports whether a data file may store a table's column of the type declared as s, which has the type stored.
// The file may be older than a type promotion, and the table's schema takes precedence over the annotations of
// strings, UUIDs and timestamps, which writers omit or set differently.
func storedAs(declared, stored table.Type, s *parquet.Schema) bool {
	switch to := declared.Kind; stored.Kind {
	case table.Int16, table.Int32:
		return to == table.Int32 || to == table.Int64
	case table.Float32:
		return to == table.Float64
	case table.Decimal:
		return to == table.Decimal && stored.Scale == declared.Scale && stored.Digits <= declared.Digits
	case table.Timestamp, table.Instant:
		return to == table.Timestamp || to == table.Instant
	case table.Text, table.UUID:
		return to == table.Bytes
	case table.Bytes:
		return to == table.Text && s.Physical == parquet.Bytes || to == table.UUID && s.Physical == parquet.Fixed && s.Length == 16
	}
	return false
}

// widens reports whether a table's column may have been widened from one type to another in a way that changes the
// representation of its values. The conversion rejects an integer that does not fit.
func widens(from, to table.Type) bool {
	switch from.Kind {
	case table.Int16, table.Int32:
		return to.Kind == table.Float64 || to.Kind == table.Decimal
	case table.Int64:
		return to.Kind == table.Decimal
	case table.Decimal:
		return to.Kind == table.Decimal && to.Scale > from.Scale && to.Digits-to.Scale >= from.Digits-from.Scale
	}
	return from.Kind == table.Date && to.Kind == table.Timestamp
}

// parquetType returns the SQL type of a column, and whether it has one.
func parquetType(s *parquet.Schema) (table.Type, bool) {
	whole := s.Physical == parquet.Int32 || s.Physical == parquet.Int64
	bytes := s.Physical == parquet.Bytes || s.Physical == parquet.Fixed
	switch s.Meaning {
	case parquet.Text:
		return table.Text.Of(), bytes
	case parquet.Decimal:
		const longest = 1000
		valid := s.Scale >= 0 && s.Scale <= s.Digits && s.Digits <= longest
		if s.Digits > table.MaxDigits { // Only a string holds all digits.
			return table.Text.Of(), valid && bytes
		}
		return table.Type{Kind: table.Decimal, Digits: s.Digits, Scale: s.Scale}, valid && (whole || bytes)
	case parquet.Half:
		return table.Float32.Of(), s.Physical == parquet.Fixed && s.Length == 2
	case parquet.Interval:
		return table.Interval.Of(), s.Physical == parquet.Fixed && s.Length == 12
	case parquet.Date:
		return table.Date.Of(), s.Physical == parquet.Int32
	case parquet.TimeOfDay:
		return table.TimeOfDay.Of(), whole
	case parquet.Timestamp:
		if s.Local {
			return table.Timestamp.Of(), s.Physical == parquet.Int64
		}
		return table.Instant.Of(), s.Physical == parquet.Int64
	case parquet.Signed:
		switch {
		case s.Bits <= 16:
			return table.Int16.Of(), whole
		case s.Bits <= 32:
			return table.Int32.Of(), whole
		}
		return table.Int64.Of(), whole
	case parquet.Unsigned:
		switch {
		case s.Bits <= 8:
			return table.Int16.Of(), whole
		case s.Bits <= 16:
			return table.Int32.Of(), whole
		case s.Bits <= 32:
			return table.Int64.Of(), whole
		}
		return table.Type{Kind: table.Decimal, Digits: 20}, s.Physical == parquet.Int64
	case parquet.UUID:
		return table.UUID.Of(), s.Physical == parquet.Fixed && s.Length == 16
	case parquet.Null:
		return table.Text.Of(), true
	case parquet.Plain:
		switch s.Physical {
		case parquet.Bool:
			return table.Bool.Of(), true
		case parquet.Int32:
			return table.Int32.Of(), true
		case parquet.Int64:
			return table.Int64.Of(), true
		case parquet.Int96:
			return table.Timestamp.Of(), true
		case parquet.Float:
			return table.Float32.Of(), true
		case parquet.Double:
			return table.Float64.Of(), true
		case parquet.Bytes, parquet.Fixed:
			return table.Bytes.Of(), true
		}
	}
	return table.Type{}, false
}
