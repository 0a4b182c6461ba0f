package database

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/internal/base/lazyregexp"
	"github.com/weirflow/weir/sql/parse"
)

// shownKinds has the kinds that SHOW lists, by their plurals.
var shownKinds = map[string][]metadata.Kind{
	"databases": {metadata.Database}, "schemas": {metadata.Schema}, "secrets": {metadata.Secret}, "catalogs": {metadata.ExternalCatalog},
	"tables": {metadata.Table, metadata.External}, "sources": {metadata.Source}, "views": {metadata.View},
	"materialized views": {metadata.MaterializedView}, "indexes": {metadata.Index}, "sinks": {metadata.Sink},
}

func (r *resolver) show(ctx context.Context, s *parse.Show) (*Result, error) {
	switch s.Name {
	case "streams":
		return r.showStreams(ctx)
	case "dropped":
		return r.showDropped(), nil
	case "jobs":
		return r.showJobs(ctx)
	}
	kinds, catalog := shownKinds[s.Name], r.catalog
	if kinds == nil {
		rows, err := r.conn.showSetting(s.Name)
		if err != nil {
			return nil, err
		}
		return rows.result("SHOW"), nil
	}
	var names []string
	if kinds[0] == metadata.Database {
		names = []string{DefaultName}
		catalog = r.d.server.first.catalog()
	}
	for _, o := range catalog.Objects() {
		if slices.Contains(kinds, o.Kind) {
			names = append(names, catalog.QualifiedName(o))
		}
	}
	slices.Sort(names)
	rows := newRows("name text")
	for _, name := range names {
		rows.add(name)
	}
	return rows.result("SHOW"), nil
}

func (r *resolver) showStreams(ctx context.Context) (*Result, error) {
	rows := newRows("name text", "partitions bigint")
	if list := r.d.server.o.ClusterStreams; list != nil {
		all, err := list(ctx)
		if err != nil {
			return nil, Errorf("58000", "the streams cannot be listed: %v", err)
		}
		for _, s := range all {
			rows.add(s.Name, int64(s.Partitions))
		}
	}
	return rows.result("SHOW"), nil
}

func (r *resolver) replicationRows() *rowsOf {
	rows := newRows("name text", "runs_in text", "state text", "detail text")
	for _, o := range r.catalog.Objects() {
		if o.Kind == metadata.Job {
			state, detail := r.d.replicationStatus(o)
			rows.add(o.Name, "database", state, orNull(detail))
		}
	}
	return rows
}

// showJobs lists the replications of the database, and then the jobs of the cluster.
func (r *resolver) showJobs(ctx context.Context) (_ *Result, err error) {
	rows := r.replicationRows()
	if rows.chunk.Rows > 0 && r.d.server.jobsAreRemote() {
		if rows, err = r.primaryRows(ctx, peerJobs, ""); err != nil {
			return nil, err
		}
	}
	if list := r.d.server.o.ClusterJobs; list != nil {
		all, err := list(ctx)
		if err != nil {
			r.conn.notify("WARNING", "01000", "the jobs of the cluster cannot be listed: %v", err)
		}
		for _, j := range all {
			rows.add(j.Name, "cluster", j.State, orNull(j.Detail))
		}
	}
	return rows.result("SHOW"), nil
}

func (r *resolver) showCreate(s *parse.ShowCreate) (*Result, error) {
	var kinds []metadata.Kind
	if s.Kind == "job" {
		kinds = kindsOf(s.Kind)
	}
	o, err := r.find(s.Place, s.Name, kinds...)
	if err != nil {
		return nil, err
	}
	text, err := r.createStatement(o)
	rows := newRows("statement text")
	rows.add(text + r.shownSettings(o))
	return rows.result("SHOW"), err
}

// sensitiveValue matches a password in a URL or in a connection string. One of its two groups is the password.
var sensitiveValue = lazyregexp.New(`(?i)[^:/@\s]+:([^/@\s][^@\s]*)@|(?:password|secret|token|sig)[a-z_]*\s*=\s*('[^']*'|[^\s&;]+)`)

// withoutPasswords masks the passwords in a URL or in a connection string.
func withoutPasswords(value string) string {
	var shown strings.Builder
	done := 0
	for _, match := range sensitiveValue.FindAllStringSubmatchIndex(value, -1) {
		from, to := max(match[2], match[4]), max(match[3], match[5])
		shown.WriteString(value[done:from] + maskedPassword(value[from:to]))
		done = to
	}
	return shown.String() + value[done:]
}

// maskedPassword returns a password if it is only a reference to a secret, which may be quoted, and otherwise a mask.
func maskedPassword(password string) string {
	if bare := strings.Trim(password, `'"`); bare != "" && secretReference.FindString(bare) == bare {
		return password
	}
	return "***"
}

// shownValue returns the value of an option without passwords.
func shownValue(key, value string) string {
	if connector.IsSecretOption(key) {
		return maskedPassword(value)
	}
	return withoutPasswords(value)
}

// shownOptions returns a WITH clause. It has no passwords, other than as references to secrets.
func shownOptions(o *metadata.Object) string {
	var all []string
	for _, option := range o.Options {
		all = append(all, parse.QuoteString(option.Key)+" = "+parse.QuoteString(shownValue(option.Key, option.Value)))
	}
	if o.Retention > 0 {
		all = append(all, fmt.Sprintf("%s = '%s'", retentionOption, o.Retention))
	}
	if o.CommitInterval > 0 {
		all = append(all, fmt.Sprintf("'%s' = '%s'", intervalOption, o.CommitInterval))
	}
	all = append(all, shownAppendOnlyOptions(o)...)
	if o.SkipsFailingRows {
		all = append(all, parse.QuoteString(badRecordsOption)+" = 'skip'")
	}
	if all == nil {
		return ""
	}
	return " WITH (" + strings.Join(all, ", ") + ")"
}

// createStatement returns the statement that defines an object, or "" for a secret.
func (r *resolver) createStatement(o *metadata.Object) (string, error) {
	head := "CREATE " + strings.ToUpper(strings.TrimPrefix(string(o.Kind), "external ")) + " " + r.catalog.QualifiedName(o)
	key := make([]string, len(o.Key))
	for i, column := range o.Key {
		key[i] = parse.QuoteName(o.Columns[column].Name)
	}
	switch o.Kind {
	case metadata.Secret:
		return "", nil
	case metadata.Database, metadata.Schema, metadata.ExternalCatalog:
		return head + shownOptions(o), nil
	case metadata.Job:
		statement, err := shownReplication(o)
		return head + " AS " + statement, err
	case metadata.Index:
		return fmt.Sprintf("CREATE INDEX %s ON %s (%s)", parse.QuoteName(o.Name), r.catalog.QualifiedName(r.catalog.Get(o.Inputs[0])), strings.Join(key, ", ")), nil
	case metadata.View, metadata.MaterializedView:
		query, err := r.catalog.QueryText(o.Query)
		return head + shownOptions(o) + " AS " + query, err
	case metadata.Sink:
		query, err := r.catalog.QueryText(o.Query)
		return head + " AS " + query + shownOptions(o), err
	case metadata.Source, metadata.External:
		t, err := r.d.definitionOf(o)
		if err != nil {
			return "", err
		}
		t.Name = []string{"t"}
		t.Options = nil
		return head + strings.TrimPrefix(parse.Print(t), "create table t") + shownOptions(o), nil
	case metadata.Table:
	}
	var parts []string
	for _, c := range o.Columns {
		part := parse.QuoteName(c.Name) + " " + c.Type.Declaration()
		if c.Padded {
			part = parse.QuoteName(c.Name) + " bpchar"
		}
		if c.Always {
			part += " GENERATED ALWAYS AS IDENTITY"
		} else if c.Identity {
			part += " GENERATED BY DEFAULT AS IDENTITY"
		} else if c.Default != "" {
			part += " DEFAULT (" + c.Default + ")"
		}
		if c.NotNull {
			part += " NOT NULL"
		}
		parts = append(parts, part)
	}
	if o.Unique {
		parts = append(parts, "PRIMARY KEY ("+strings.Join(key, ", ")+")")
	}
	appendOnly := map[bool]string{true: " APPEND ONLY"}[o.AppendOnly]
	return head + " (" + strings.Join(append(parts, shownWatermark(o)...), ", ") + ")" + appendOnly + shownOptions(o), nil
}
