package session

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/weirflow/weir/internal/base/lazyregexp"
	"github.com/weirflow/weir/sql/catalog"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/physical"
)

// A job recognises its sources and sinks by their identity: the connector, and the options that select the data. The
// addresses of servers are compared separately, so that a job can follow a server that has moved.

// locatingOptions maps the options that say where on its server a table is, and their synonyms, to their names in an
// identity.
var locatingOptions = map[string]string{
	"path": "path", "topic": "topic", "table": "table", "table-name": "table", "index": "index", "key-prefix": "key-prefix",
	"warehouse": "warehouse", "topic-pattern": "topic-pattern", "url": "database",
}

// selectingOptions is like locatingOptions, for the options that decide which rows of that table are read.
var selectingOptions = map[string]string{
	"slot": "slot", "slot.name": "slot", "shared-source": "shared-source", "changelog-mode": "changelog-mode",
	"number-of-rows": "number-of-rows", "branch": "branch", "read-change-feed": "read-change-feed",
	"history": "history", "history.until": "history.until", "history.overlap": "history.overlap",
}

// toleranceOptions are the options of files that change no row which a job has read without them. All others are part of
// the identity of a source.
var toleranceOptions = []string{"format", "union_by_name", "null_padding", "ignore_changed", "max_files", "max_line_size",
	"maximum_object_size", "sample_size", "split_size", "compression", "if_exists"}

// serverOptions hold the addresses of servers.
var serverOptions = []string{"url", "hosts", "brokers", "properties.bootstrap.servers", "catalog", "uri"}

// verifyingConnectors store the identity of their topic or server with their read positions.
var verifyingConnectors = []string{"kafka", "upsert-kafka", "stream", "upsert-stream", "postgres-cdc", "mysql-cdc"}

// snapshotOptions select the version of a lake table. With the option follow they only say where a new job starts.
var snapshotOptions = []string{"at", "instant", "snapshot", "starting-version", "tag", "version"}

// namedByDefault maps connectors to the option that defaults to the table's SQL name.
var namedByDefault = map[string]string{
	"postgres": "table", "postgres-cdc": "table", "mysql": "table", "mysql-cdc": "table", "iceberg": "table", "delta": "table",
	"hive": "table", "opensearch": "index", "redis": "key-prefix", "stream": "stream", "upsert-stream": "stream",
}

// discardingConnectors are the sinks that store no rows.
var discardingConnectors = []string{"print", "blackhole"}

const streamIdentity = "stream "

// location says where a table's rows are. Its maps have the names of options as keys.
type location struct {
	connector string
	servers   []string
	place     map[string]string
	selection map[string]string
}

// locate derives a table's location from its options, whose values it obtains from value.
func locate(t *parse.CreateTable, value func(parse.Option) string) location {
	given := map[string]string{}
	for _, o := range t.Options {
		given[o.Key] = value(o)
	}
	l := location{connector: cmp.Or(strings.Replace(given["connector"], "filesystem", "file", 1), "file"),
		place: map[string]string{}, selection: map[string]string{}}
	if namedByDefault[l.connector] == "stream" { // Only for these connectors, so that the stored identities of others stay the same.
		l.servers = serverAddresses(given["address"])
		l.place["stream"] = cmp.Or(given["stream"], given["topic"])
		l.selection["checkpoint"], l.selection["checkpoint.job"] = given["checkpoint"], given["checkpoint.job"]
		if readsArchive(given) {
			l.selection[archiveOption] = "true"
		}
		delete(given, "topic")
	}
	for key, value := range given {
		if slices.Contains(serverOptions, key) {
			l.servers = append(l.servers, serverAddresses(value)...)
		}
		switch key {
		case "url":
			value = databaseName(value)
		case "path", "history":
			value = cleanPath(value)
		case "changelog-mode", historyOverlap:
			value = strings.ToLower(value)
		}
		switch {
		case locatingOptions[key] != "":
			l.place[locatingOptions[key]] = value
		case selectingOptions[key] != "":
			l.selection[selectingOptions[key]] = value
		case slices.Contains(snapshotOptions, key) && given["follow"] == "", l.connector == "datagen" && strings.HasPrefix(key, "fields."):
			l.selection[key] = value
		}
	}
	slices.Sort(l.servers)
	if l.selection["changelog-mode"] == "all" { // the default
		delete(l.selection, "changelog-mode")
	}
	if l.connector == "file" {
		l.selection["format"] = given["format"]
		if given["source.monitor-interval"] != "" { // A directory's positions differ from those of a growing file.
			l.selection["mode"] = "monitor"
		}
	}
	if option := namedByDefault[l.connector]; option != "" && l.place[option] == "" && l.place["path"] == "" {
		l.place[option] = strings.Join(t.Name, ".")
	}
	return l
}

// identify sets the identities and servers of a plan's sources and sinks from the session's tables. It leaves out the
// tables that the session does not have.
func (n *Session) identify(p *physical.Plan) {
	for _, o := range p.Operators {
		if scan, ok := o.Node.(*logical.Scan); ok {
			o.Identity, o.Servers = n.sourceIdentity(scan.From)
		} else if o.Sink != nil && strings.HasPrefix(o.Sink.Table, relationSink) && n.Database != nil {
			o.Identity = o.Sink.Table
		} else if o.Sink != nil && n.catalog.Table(o.Sink.Table) != nil {
			t := n.catalog.Table(o.Sink.Table)
			o.Identity, o.Servers = n.tableIdentity(t)
			if key := optionMap(t.Options)["key.format"]; t.Key != nil && key != "" && key != "json" {
				o.Identity += fmt.Sprintf(" key.format='%s'", key) // Keys in another format do not replace those that were written.
			}
		}
	}
}

// checkVariables returns the error of a variable or a secret that cannot be read, if that makes a table of the next plan
// differ from the stored ones. The difference would otherwise be reported as an edit, with the advice to discard the state.
func (n *Session) checkVariables(next, stored *physical.Plan) error {
	for _, o := range next.Operators {
		var t *parse.CreateTable
		if scan, ok := o.Node.(*logical.Scan); ok && scan.From != nil && scan.From.Path == "" {
			t = n.catalog.ScannedTable(scan.From.Name)
		} else if o.Sink != nil {
			t = n.catalog.Table(o.Sink.Table)
		}
		if t == nil || slices.ContainsFunc(stored.Operators, func(old *physical.Operator) bool { return sameTable(o, old) }) {
			continue
		}
		if _, err := n.expand(t.Options); err != nil {
			return err
		}
	}
	return nil
}

// sameTable reports whether two operators have the same identity and servers.
func sameTable(a, b *physical.Operator) bool {
	return a.Identity == b.Identity && slices.Equal(a.Servers, b.Servers)
}

// verifiesPositions implements the field Verifies of [evolve.Options].
func verifiesPositions(source *physical.Operator) bool {
	connector, _, _ := strings.Cut(source.Identity, " ")
	return slices.Contains(verifyingConnectors, connector)
}

func (n *Session) sourceIdentity(from *parse.Table) (identity string, servers []string) {
	switch {
	case from == nil:
		return "", nil
	case from.Path != "":
		expanded, _ := n.expandFiles(from) // Opening the table reports a variable that is not set.
		place := cleanPath(expanded.Path)
		if expanded.Path != from.Path {
			place = fingerprint(place)
		}
		identity := fmt.Sprintf("file path='%s'", place)
		options := optionMap(from.Options)
		for _, o := range expanded.Options {
			if o.Value != options[o.Key] {
				options[o.Key] = fingerprint(o.Value)
			}
		}
		for _, key := range slices.Sorted(maps.Keys(options)) {
			if !slices.Contains(toleranceOptions, key) && !slices.Contains(badRecordOptions, key) && !strings.HasPrefix(key, lookupPrefix) {
				identity += fmt.Sprintf(" %s='%s'", key, options[key])
			}
		}
		return identity, nil
	case n.catalog.ScannedTable(from.Name) != nil:
		return n.tableIdentity(catalog.WithOptions(n.catalog.ScannedTable(from.Name), from.Options))
	case n.Given[strings.Join(from.Name, ".")] != nil:
		return streamIdentity + strings.Join(from.Name, "."), nil
	}
	return "table " + strings.Join(from.Name, "."), nil
}

// tableIdentity returns the identity of a table, such as kafka topic='clicks', and its servers. They contain no secrets.
func (n *Session) tableIdentity(t *parse.CreateTable) (identity string, servers []string) {
	l := locate(t, func(o parse.Option) string {
		value, _ := n.option(o) // Opening the table reports a variable that is not set.
		return value
	})
	var parts []string
	maps.Copy(l.selection, l.place)
	for name, value := range l.selection {
		if value != "" {
			parts = append(parts, fmt.Sprintf("%s='%s'", name, n.conceal(value)))
		}
	}
	slices.Sort(parts)
	for _, s := range l.servers {
		servers = append(servers, n.conceal(s))
	}
	return strings.Join(append([]string{l.connector}, parts...), " "), servers
}

// conceal replaces a text that contains the value of a variable with its hash.
func (n *Session) conceal(text string) string {
	if n.substituted.set().String(text) != text {
		return fingerprint(text)
	}
	return text
}

func fingerprint(text string) string { return fmt.Sprintf("#%.4x", sha256.Sum256([]byte(text))) }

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
var databaseInDSN = lazyregexp.New(`(?:^|\s)dbname\s*=\s*'?([^\s']+)|\)/([^/?@]+)(?:\?|$)`)

// databaseName returns the database that a connection string selects, or "".
func databaseName(connection string) string {
	if u, err := url.Parse(strings.TrimPrefix(connection, "jdbc:")); err == nil && u.Host != "" {
		return cmp.Or(u.Query().Get("dbname"), u.Query().Get("database"), u.Query().Get("db"), strings.Trim(u.Path, "/"))
	}
	if m := databaseInDSN.FindStringSubmatch(connection); m != nil {
		return m[1] + m[2]
	}
	return ""
}

// Addresses in PostgreSQL's keyword form and in the form of Go's MySQL driver.
var (
	hostInDSN    = lazyregexp.New(`(?:^|\s)(?:host|hostaddr)\s*=\s*'?([^\s']+)`)
	portInDSN    = lazyregexp.New(`(?:^|\s)port\s*=\s*'?(\d+)`)
	addressInDSN = lazyregexp.New(`(?:^|@)(?:tcp|unix)\(([^()]*)\)/[^@]*$`)
	plainAddress = lazyregexp.New(`^[\w.:\[\]-]+$`)
)

// serverAddresses returns the hosts and ports in a connection string, or in a list of URLs or addresses. It leaves out
// whatever it does not recognise, which could be a password.
func serverAddresses(connection string) (all []string) {
	if m := addressInDSN.FindStringSubmatch(connection); m != nil {
		return []string{m[1]}
	}
	if u, err := url.Parse(strings.TrimPrefix(connection, "jdbc:")); err == nil && u.Host != "" && strings.Count(connection, "://") == 1 {
		connection = u.Host
		if q := u.Query(); q.Has("host") || q.Has("port") { // In PostgreSQL's URLs, these parameters take precedence.
			connection = strings.TrimSuffix(cmp.Or(q.Get("host"), u.Hostname())+":"+cmp.Or(q.Get("port"), u.Port()), ":")
		}
	} else if m := hostInDSN.FindStringSubmatch(connection); m != nil {
		if port := portInDSN.FindStringSubmatch(connection); port != nil {
			return []string{m[1] + ":" + port[1]}
		}
		return m[1:]
	} else if strings.Count(connection, "://") < 2 && strings.ContainsAny(connection, "@=/") {
		return nil
	}
	for address := range strings.FieldsFuncSeq(connection, func(r rune) bool { return r == ',' || r == ';' || r == ' ' }) {
		if u, err := url.Parse(address); err == nil && u.Host != "" {
			address = u.Host
		}
		if plainAddress.MatchString(address) {
			all = append(all, strings.ToLower(address))
		}
	}
	return all
}
