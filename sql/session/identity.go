package session

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/sql/internal/physical"
)

// A job recognises its sources and sinks by their identity: the connector, and the options that select the data. The
// addresses of servers are not among them, so that a job can follow a server that has moved.

// identifyingOptions maps the options that select a table's data, and their synonyms, to their names in an identity.
var identifyingOptions = map[string]string{
	"path": "path", "topic": "topic", "table": "table", "table-name": "table", "index": "index", "key-prefix": "key-prefix",
	"warehouse": "warehouse", "slot": "slot", "slot.name": "slot", "url": "database", "number-of-rows": "number-of-rows",
	"history": "history", "history.until": "history.until", "history.overlap": "history.overlap",
}

// snapshotOptions select the version of a lake table. With the option follow they only say where a new job starts.
var snapshotOptions = []string{"at", "snapshot", "version"}

// namedByDefault maps connectors to the option that defaults to the table's SQL name.
var namedByDefault = map[string]string{
	"postgres": "table", "postgres-cdc": "table", "mysql": "table", "mysql-cdc": "table", "iceberg": "table",
	"opensearch": "index", "redis": "key-prefix",
}

// discardingConnectors are the sinks that store no rows.
var discardingConnectors = []string{"print", "blackhole"}

const streamIdentity = "stream "

// identify sets the identities of a plan's sources and sinks from the session's tables. It leaves out the tables that
// the session does not have.
func (n *Session) identify(p *physical.Plan) {
	for _, o := range p.Operators {
		if scan, ok := o.Node.(*logical.Scan); ok {
			o.Identity = n.sourceIdentity(scan.From)
		} else if o.Sink != nil && n.tables[o.Sink.Table] != nil {
			o.Identity = n.tableIdentity(n.tables[o.Sink.Table])
		}
	}
}

func (n *Session) sourceIdentity(from *parse.Table) string {
	switch {
	case from == nil:
		return ""
	case from.Path != "":
		return fmt.Sprintf("file path='%s'", cleanPath(from.Path))
	case len(from.Name) > 1 && from.Name[0] == behind && n.tables[strings.Join(from.Name[1:], ".")] != nil:
		return n.tableIdentity(n.tables[strings.Join(from.Name[1:], ".")])
	case n.Given[strings.Join(from.Name, ".")] != nil:
		return streamIdentity + strings.Join(from.Name, ".")
	}
	return "table " + strings.Join(from.Name, ".")
}

// tableIdentity returns the identity of a table, such as kafka topic='clicks'. It contains no secrets.
func (n *Session) tableIdentity(t *parse.CreateTable) string {
	given := map[string]string{}
	for _, o := range t.Options {
		given[o.Key], _ = n.option(o) // Opening the table reports a variable that is not set.
	}
	connector := cmp.Or(strings.Replace(given["connector"], "filesystem", "file", 1), "file")
	chosen := map[string]string{}
	for key, value := range given {
		switch name := identifyingOptions[key]; {
		case name == "database":
			chosen[name] = databaseName(value)
		case name == "path", name == "history":
			chosen[name] = cleanPath(value)
		case name != "":
			chosen[name] = value
		case slices.Contains(snapshotOptions, key) && given["follow"] == "", connector == "datagen" && strings.HasPrefix(key, "fields."):
			chosen[key] = value
		}
	}
	if connector == "file" {
		chosen["format"] = given["format"]
		if given["source.monitor-interval"] != "" { // A directory's positions differ from those of a growing file.
			chosen["mode"] = "monitor"
		}
	}
	if option := namedByDefault[connector]; option != "" && chosen[option] == "" && chosen["path"] == "" {
		chosen[option] = strings.Join(t.Name, ".")
	}
	var parts []string
	for name, value := range chosen {
		if n.substituted.set().String(value) != value {
			value = fmt.Sprintf("#%.4x", sha256.Sum256([]byte(value)))
		}
		if value != "" {
			parts = append(parts, fmt.Sprintf("%s='%s'", name, value))
		}
	}
	slices.Sort(parts)
	return strings.Join(append([]string{connector}, parts...), " ")
}

// cleanPath normalises a path or URL, and removes credentials from the latter.
func cleanPath(location string) string {
	scheme, rest, isURL := strings.Cut(location, "://")
	if !isURL {
		return path.Clean(location)
	}
	host, rest, _ := strings.Cut(rest, "/")
	if strings.Contains(rest, "=") {
		rest, _, _ = strings.Cut(rest, "?")
	}
	if user, after, found := strings.Cut(host, "@"); found && strings.Contains(user, ":") {
		host = after
	}
	return scheme + "://" + host + path.Clean("/"+rest)
}

// databaseInDSN finds the database in PostgreSQL's keyword form and in the form of Go's MySQL driver.
var databaseInDSN = regexp.MustCompile(`(?:^|\s)dbname\s*=\s*'?([^\s']+)|\)/([^/?@]+)(?:\?|$)`)

// databaseName returns the database that a connection string selects, or "".
func databaseName(connection string) string {
	if u, err := url.Parse(strings.TrimPrefix(connection, "jdbc:")); err == nil && u.Host != "" {
		return strings.Trim(u.Path, "/")
	}
	if m := databaseInDSN.FindStringSubmatch(connection); m != nil {
		return m[1] + m[2]
	}
	return ""
}
