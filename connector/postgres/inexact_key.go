package postgres

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// keyTypesQuery returns the base type of each column $2 of the table $1, or that of its elements; whether that is a string
// or an enum; and whether the column is an array.
const keyTypesQuery = `WITH RECURSIVE key (number, name, type, modifier, is_array) AS (
	SELECT attnum, attname::text, atttypid, atttypmod, false FROM pg_attribute WHERE attrelid = to_regclass($1) AND attname::text = ANY ($2::text[])
	UNION ALL SELECT number, name, CASE typtype WHEN 'd' THEN typbasetype ELSE typelem END, CASE typtype WHEN 'd' THEN typtypmod ELSE modifier END,
		is_array OR typtype <> 'd' FROM key JOIN pg_type t ON t.oid = type WHERE typtype = 'd' OR typcategory = 'A')
	SELECT name, format_type(type, modifier), typcategory IN ('S', 'E'), is_array FROM key JOIN pg_type t ON t.oid = type
	WHERE typtype <> 'd' AND typcategory <> 'A' ORDER BY number`

// checkKey applies the option 'inexact-key'.
func (u *upsert) checkKey(ctx context.Context, log *slog.Logger) error {
	if u.keyCheck == nil {
		return nil
	}
	rows, _ := u.tx.Query(ctx, keyTypesQuery, quoted(u.table), u.keys) // CollectRows returns the error.
	key, err := pgx.CollectRows(rows, u.scanKeyColumn)
	if err != nil {
		return fmt.Errorf("inspecting the key of table %s: %w", quoted(u.table), err)
	}
	return u.keyCheck.Check(quoted(u.table), key, log)
}

// keyLength returns n if a column is a varchar(n) in a key that is checked, and otherwise 0.
func (u *upsert) keyLength(column int) int {
	if u.keyCheck == nil || u.types[column] != pgtype.VarcharOID || !slices.Contains(u.keys, u.columns[column]) {
		return 0
	}
	return max(int(u.fields[column].TypeModifier)-ofModifier, 0)
}

// checkKeyLengths rejects a change from whose key the server would remove trailing spaces. It runs at the commit, because
// the column may have been altered since the rows were staged.
func (u *upsert) checkKeyLengths(ctx context.Context) error {
	for i, column := range u.columns {
		limit := u.keyLength(i)
		if limit == 0 {
			continue
		}
		var key string
		err := u.tx.QueryRow(ctx, fmt.Sprintf("SELECT %s FROM %s AS rows WHERE char_length(%[1]s) > %[3]d LIMIT 1",
			quoted(pgx.Identifier{column}), u.changed(), limit)).Scan(&key)
		if err == nil {
			return &flow.Failure{Domain: flow.DomainUser, Cause: flow.CodeTargetRejected.Wrap(fmt.Errorf("table %s rejects the key %q: %w",
				quoted(u.table), operator.Excerpt(key, 60), dbrow.LongKeyError(column, utf8.RuneCountInString(key), limit)),
				flow.Restart.Remedy().Prefix("widen the column"))}
		} else if !errors.Is(err, pgx.ErrNoRows) {
			return fmt.Errorf("checking the length of the keys: %w", err)
		}
	}
	return nil
}

func (u *upsert) scanKeyColumn(row pgx.CollectableRow) (c dbrow.KeyColumn, _ error) {
	var isString, isArray bool
	if err := row.Scan(&c.Name, &c.Native, &isString, &isArray); err != nil {
		return c, err
	}
	c.Type = typeNamed(c.Native)
	c.TimeDigits = 6
	_, modifiers, _ := strings.Cut(c.Native, "(")
	switch { // A type without modifiers keeps the defaults, so Sscanf may fail.
	case c.Type.Kind == table.Decimal: // The scale may be negative.
		_, _ = fmt.Sscanf(modifiers, "%d,%d", &c.Type.Digits, &c.Type.Scale)
	case c.Type.Kind == table.Text && !isString:
		c.Type = table.Type{}
	default:
		_, _ = fmt.Sscanf(modifiers, "%d", &c.TimeDigits)
	}
	if isArray {
		if isString && (modifiers != "" || c.Native == "bpchar" || strings.HasSuffix(c.Native, "citext")) {
			c.ExactString = "text[]"
		}
		c.Native, c.Type = c.Native+"[]", table.ArrayOf(c.Type)
	}
	if collate, ok := u.target.collated[c.Name]; ok {
		c.Native += collate
		c.ExactString = "text with a deterministic collation"
	}
	return c, nil
}
