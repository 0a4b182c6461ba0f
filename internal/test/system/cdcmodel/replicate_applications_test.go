//go:build integration

package cdcmodel

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// equals waits until some tables of the target have the rows that they have in the source.
func (r *replication) equals(tables ...string) {
	r.t.Helper()
	source := r.source.destination(r.t)
	for _, table := range tables {
		rows, err := source.read(table)
		if table == "ir_actions" { // An inheritance parent is replicated with only its own rows.
			rows = rowTexts([]string{"id", "name"}, r.do("SELECT id, name FROM ONLY ir_actions"))
		}
		if err != nil || len(rows) < 2 {
			r.t.Fatalf("table %s of the source has no rows: %v", table, err)
		}
		r.has(table, rows[1:]...)
	}
}

// correction matches the verdict on a table that cannot be replicated, and the statements that correct it.
var correction = regexp.MustCompile(`(?m)table \w+\.(\w+) cannot be replicated: .*?\brun (ALTER .*?)(?:[,;] (?:and|or) .*)?$`)

// TestReplicationOfApplications applies what one dry run prints to schemas with the awkward features of some applications.
func TestReplicationOfApplications(t *testing.T) {
	for kind, s := range findServers(t) {
		applications := map[string]string{"magento": "catalog_product_entity_varchar catalog_product_index_tmp sales_order search_log"}
		if kind == postgres {
			applications = map[string]string{"rails": "accounts_tags events roles_users schema_migrations", "odoo": "res_groups_users_rel wizard_rel"}
		}
		for name, refused := range applications {
			t.Run(name+"_"+string(kind), func(t *testing.T) {
				t.Parallel()
				replicateApplication(t, s, name, strings.Fields(refused))
			})
		}
	}
}

func replicateApplication(t *testing.T, s *server, name string, refused []string) {
	script, err := os.ReadFile("testdata/" + name + ".sql")
	if err != nil {
		t.Fatal(err)
	}
	schema, changes, _ := strings.Cut(string(script), "-- Changes\n")
	r := newReplication(t, s, name, s.createDatabase(t, fmt.Sprint(name, "_copy_", os.Getpid())).destination(t))
	run := func(statements, separator string) {
		for statement := range strings.SplitSeq(strings.TrimSpace(statements), separator) {
			r.do(statement)
		}
	}
	run(schema, ";\n")
	from := r.source.destination(t).options
	if s.flavour == postgres {
		from += ", slot = '" + r.source.database() + "'"
	}
	r.job.sql = fmt.Sprintf("REPLICATE ALL TABLES FROM (%s) TO (%s)", from, r.to.options)
	r.job.start(1, "--dry-run")
	r.stops(fmt.Sprint(len(refused), " tables cannot be replicated"))
	var corrected []string
	for _, m := range correction.FindAllStringSubmatch(r.job.output(), -1) {
		corrected = append(corrected, m[1])
		run(m[2], "; ")
	}
	if !slices.Equal(corrected, refused) {
		t.Fatalf("the dry run has statements for %q, want %q:\n%s", corrected, refused, r.job.output())
	}
	var tables []string
	for _, m := range regexp.MustCompile(`CREATE TABLE (\w+) \(`).FindAllStringSubmatch(schema, -1) {
		tables = append(tables, m[1])
	}
	r.job.signal(os.Kill)
	r.job.start(1)
	r.equals(tables...)
	run(changes, ";\n")
	r.equals(tables...)
}
