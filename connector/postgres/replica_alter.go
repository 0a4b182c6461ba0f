package postgres

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/weirflow/weir/connector/evolve"
	"github.com/weirflow/weir/connector/internal/replica"
)

// markColumns returns the statements that mark columns as the job's, each after a semicolon.
func markColumns(n replica.Name, columns []replica.Column) string {
	var b strings.Builder
	for _, c := range columns {
		fmt.Fprintf(&b, "; COMMENT ON COLUMN %s.%s IS %s", qualified(n), quotedName(c.Name), literal(replica.ColumnComment))
	}
	return b.String()
}

func (d *replicaDatabase) Alter(ctx context.Context, n replica.Name, t *replica.Table, a replica.Alteration, _ string) error {
	delete(d.types, n)
	a.Modify = slices.Clone(a.Modify)
	for i, m := range a.Modify {
		if declaration(t, m.From) == declaration(t, m.To) {
			a.Modify[i].From.Native = m.To.Native
		}
	}
	alter := "ALTER TABLE " + qualified(n)
	var statements, conversions, converted []string
	convert := func(c replica.Column, using string) {
		conversions = append(conversions, " ALTER COLUMN "+quotedName(c.Name)+" TYPE "+declaration(t, c)+using)
		converted = append(converted, c.Name)
	}
	for _, step := range a.Steps() {
		name := quotedName(step.Column.Name)
		at := slices.IndexFunc(t.Columns, func(c replica.Column) bool { return c.Name == step.Column.Name })
		switch step.Kind {
		case evolve.DropColumn:
			statements = append(statements, alter+" DROP COLUMN "+name)
		case evolve.RenameColumn:
			statements = append(statements, alter+" RENAME COLUMN "+quotedName(step.From)+" TO "+name)
		case evolve.AlterType:
			convert(t.Columns[at], "")
		default:
			statements = append(statements, alter+" ADD COLUMN "+name+" "+declaration(t, t.Columns[at])+markColumns(n, t.Columns[at:at+1]))
		}
	}
	for _, c := range a.Reset {
		statements = append(statements, alter+" ALTER COLUMN "+quotedName(c.Name)+" DROP NOT NULL")
		convert(c, " USING NULL")
	}
	if err := d.Exec(ctx, statements...); err != nil || converted == nil {
		return err
	}
	var drop, create string
	err := d.tx.QueryRow(ctx, viewsQuery, qualified(n), converted).Scan(&drop, &create)
	if err != nil {
		return err
	}
	return d.Exec(ctx, drop, alter+strings.Join(conversions, ","), create)
}

// viewsQuery selects the statements that drop the views which depend on the columns $2 of the table $1, and those that create them
// again with their options, owners, comments and grants. PostgreSQL cannot change the type of a column that a view uses. The
// query omits a view that would not be restored exactly, for which the server then rejects the change.
const viewsQuery = `WITH RECURSIVE used(oid, depth) AS (
	SELECT to_regclass($1)::oid, 0 UNION
	SELECT ev_class, depth + 1 FROM used JOIN pg_depend ON refclassid = 'pg_class'::regclass AND refobjid = used.oid
		JOIN pg_rewrite r ON classid = 'pg_rewrite'::regclass AND r.oid = objid AND ev_class <> used.oid AND ev_type = '1'
	WHERE depth < 64 AND (depth > 0 OR refobjsubid IN (SELECT attnum FROM pg_attribute WHERE attrelid = used.oid AND attname = ANY ($2::text[]))))
SELECT coalesce(string_agg('DROP VIEW ' || name, ';' ORDER BY depth DESC), ''), coalesce(string_agg(concat_ws(';',
	format('CREATE VIEW %s %s AS %s', name, 'WITH (' || array_to_string(reloptions, ',') || ')', pg_get_viewdef(c.oid)),
	(SELECT string_agg(format('REVOKE ALL ON %s FROM %s', name, coalesce(nullif(grantee, 0)::regrole::text, 'PUBLIC')), ';')
		FROM pg_default_acl, aclexplode(defaclacl) WHERE defaclobjtype = 'r'),
	format('ALTER VIEW %s OWNER TO %s', name, relowner::regrole),
	(SELECT string_agg(format('COMMENT ON %s IS %L', coalesce('COLUMN ' || name || '.' || quote_ident(attname), 'VIEW ' || name), description), ';')
		FROM pg_description LEFT JOIN pg_attribute ON attrelid = objoid AND attnum = objsubid
		WHERE classoid = 'pg_class'::regclass AND objoid = c.oid),
	(SELECT string_agg(format('GRANT %s ON %s TO %s %s', privilege_type, name, coalesce(nullif(grantee, 0)::regrole::text, 'PUBLIC'),
		CASE WHEN is_grantable THEN 'WITH GRANT OPTION' END), ';') FROM aclexplode(coalesce(relacl, acldefault('r', relowner))))
	), ';' ORDER BY depth), '')
FROM (SELECT oid, oid::regclass::text, max(depth) FROM used GROUP BY 1) AS v(oid, name, depth) JOIN pg_class c ON c.oid = v.oid
WHERE relkind = 'v' AND relpersistence = 'p' AND NOT relhastriggers AND pg_has_role(relowner, 'USAGE')
	AND NOT EXISTS (SELECT FROM pg_rewrite WHERE ev_class = c.oid AND ev_type <> '1')
	AND NOT EXISTS (SELECT FROM pg_attribute WHERE attrelid = c.oid AND (atthasdef OR attacl IS NOT NULL))`

func (d *replicaDatabase) DropKey(ctx context.Context, n replica.Name, e *replica.Existing) error {
	var constraint string
	err := d.tx.QueryRow(ctx, "SELECT quote_ident(conname) FROM pg_constraint WHERE conrelid = to_regclass($1) AND contype = 'p'",
		qualified(n)).Scan(&constraint)
	if err != nil {
		return err
	}
	alter := "ALTER TABLE " + qualified(n)
	statements := []string{alter + " DROP CONSTRAINT " + constraint}
	for _, name := range e.Key {
		statements = append(statements, alter+" ALTER COLUMN "+quotedName(name)+" DROP NOT NULL")
	}
	return d.Exec(ctx, statements...)
}

func (d *replicaDatabase) AddKey(ctx context.Context, n replica.Name, t *replica.Table) error {
	return d.Exec(ctx, "SET CONSTRAINTS ALL IMMEDIATE",
		"ALTER TABLE "+qualified(n)+" ADD PRIMARY KEY ("+names(t.Names(t.Key))+")")
}

func (d *replicaDatabase) Save(ctx context.Context, c *replica.Carry) error {
	equal := "s.%s = it.%[1]s"
	if c.AsText {
		equal = "s.%s::text = it.%[1]s::text"
	}
	return d.Exec(ctx, "LOCK TABLE "+qualified(c.Target),
		fmt.Sprintf("CREATE TABLE %s AS SELECT %s, %s FROM %s AS s JOIN %s AS it ON %s", qualified(c.Name), eachName(c.By, "s.%s", ", "),
			eachName(c.Own, "it.%s", ", "), qualified(c.Staging), qualified(c.Target), eachName(c.Match, equal, " AND ")))
}

func (d *replicaDatabase) Restore(ctx context.Context, c *replica.Carry) error {
	return d.Exec(ctx, fmt.Sprintf("UPDATE %s AS it SET %s FROM %s AS s WHERE %s",
		qualified(c.Target), eachName(c.Own, "%s = s.%[1]s", ", "), qualified(c.Name), eachName(c.By, "s.%s = it.%[1]s", " AND ")))
}
