package postgres

import (
	"context"
	"encoding/hex"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/jackc/pgx/v5"

	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/table"
)

// statement collects the parameters of a query with pushed-down conditions.
type statement struct {
	table      *sourceTable
	utf8       bool     // the database's encoding is UTF-8
	parameters [][]byte // in text format
}

// translate implements [dbrow.Translator].
func (s *statement) translate(field int, declared table.Type, c table.Condition) (sql string, exact bool) {
	name := s.table.Fields[field].Column
	column := s.table.columns[slices.IndexFunc(s.table.columns, func(col sourceColumn) bool { return col.Name == name })]
	typ := operandType(declared, column)
	if declared.Kind == table.Text && column.Send == "uuid_send" && dbrow.IsEquality(c) {
		typ = "uuid"
		c = asUUIDs(c)
	}
	if declared.Kind == table.Text && column.padded() && dbrow.IsEquality(c) && (s.utf8 || dbrow.IsASCII(c)) {
		typ = "bpchar" // The server also returns the rows that differ in trailing spaces.
	}
	if typ == "" || typ == "text" && !s.utf8 && (!dbrow.IsEquality(c) || !dbrow.IsASCII(c)) {
		return "", false
	}
	operands := make([][]byte, len(c.Values))
	for i, v := range c.Values {
		text, ok := operandText(typ, v)
		if !ok {
			return "", false
		}
		operands[i] = []byte(text)
	}
	first := len(s.parameters) + 1
	s.parameters = append(s.parameters, operands...)
	placeholder := func(i int) string { return fmt.Sprintf("$%d::%s", first+i, typ) }
	quotedName := quoted(pgx.Identifier{name})
	if typ == "bpchar" {
		return dbrow.Comparison(quotedName, c, placeholder), false
	} else if typ != "text" {
		// NaN is greater than all numbers in PostgreSQL, and unordered in a condition.
		return dbrow.Comparison(quotedName, c, placeholder), typ != "float8" || c.Relation != table.IsGreater && c.Relation != table.IsAtLeast
	}
	sql = dbrow.Comparison(quotedName+` COLLATE "C"`, c, placeholder)
	if dbrow.IsEquality(c) { // An index serves only the column's own collation.
		sql = dbrow.Comparison(quotedName, c, placeholder) + " AND " + sql
	}
	return sql, true
}

// asUUIDs converts an equality on the text of a UUID. Strings that are not such a text match no row.
func asUUIDs(c table.Condition) table.Condition {
	converted, v := table.Condition{Column: c.Column, Relation: table.IsOneOf}, table.NewVector(table.InTexts, 1)
	for _, value := range c.Values {
		if text, _ := value.(string); v.SetText(table.UUID.Of(), 0, text) == nil && v.Text(table.UUID.Of(), 0) == text {
			converted.Values = append(converted.Values, v.Texts[0])
		}
	}
	return converted
}

// operandType returns the type of the parameters with which a column is compared. It returns "" unless the server
// compares the values as SQL does after reading them with the declared type: char(n) ignores trailing spaces, citext
// ignores case, an enum has its own order, and a narrower declared type rounds.
func operandType(declared table.Type, c sourceColumn) string {
	sends := func(functions ...string) bool { return slices.Contains(functions, c.Send) }
	switch k := declared.Kind; {
	case (k == table.Int16 || k == table.Int32 || k == table.Int64) && sends("int2send", "int4send", "int8send"):
		return "int8"
	case k == table.Float32 && sends("float4send"), k == table.Float64 && sends("float4send", "float8send"):
		return "float8"
	case k == table.Decimal && sends("numeric_send"):
		if stored := typeNamed(c.SQL); declared.Digits == 0 || stored.Digits > 0 && stored.Scale <= declared.Scale {
			return "numeric"
		}
	case k == table.Text && sends("textsend", "varcharsend"):
		return "text"
	case (k == table.Timestamp || k == table.Instant) && sends("timestamp_send", "timestamptz_send"):
		return strings.TrimSuffix(c.Send, "_send") // The column's own type keeps the session's time zone out of it.
	case k == table.Date && sends("date_send"), k == table.UUID && sends("uuid_send"):
		return strings.TrimSuffix(c.Send, "_send")
	case k == table.Bool && sends("boolsend"), k == table.Bytes && sends("byteasend"):
		return strings.TrimSuffix(c.Send, "send")
	}
	return ""
}

// operandText returns an operand in the text format of a type, and whether the type can represent it.
func operandText(typ string, v any) (string, bool) {
	switch v := v.(type) {
	case bool:
		return strconv.FormatBool(v), typ == "bool"
	case int64:
		return strconv.FormatInt(v, 10), typ == "int8"
	case float64:
		return strconv.FormatFloat(v, 'g', -1, 64), typ == "float8" && !math.IsNaN(v)
	case table.Number:
		return v.String(), typ == "numeric"
	case time.Time:
		text, ok := dbrow.Timestamp(v)
		return text + "+00", ok && (strings.HasPrefix(typ, "timestamp") || typ == "date")
	case string:
		switch typ {
		case "bytea":
			return `\x` + hex.EncodeToString([]byte(v)), true
		case "uuid":
			return hex.EncodeToString([]byte(v)), len(v) == 16
		}
		return v, (typ == "text" || typ == "bpchar") && utf8.ValidString(v) && !strings.Contains(v, "\x00")
	}
	return "", false
}

// estimate returns the planner's estimates for the source's table, summed over its partitions.
func (s *source) estimate(ctx context.Context) (estimate table.Statistics, err error) {
	if s.err != nil {
		return estimate, s.err
	}
	conn, err := s.connect(ctx, "source")
	if err != nil {
		return estimate, err
	}
	defer hangUp(conn)
	err = conn.QueryRow(ctx, `SELECT coalesce(sum(greatest(reltuples, 0)), 0)::bigint, coalesce(sum(pg_relation_size(oid)), 0)::bigint
		FROM pg_class WHERE relkind <> 'p' AND (oid = to_regclass($1) OR oid IN (SELECT relid FROM pg_partition_tree(to_regclass($1))))`,
		quoted(s.tables[0].name)).Scan(&estimate.Rows, &estimate.Bytes)
	return estimate, err
}
