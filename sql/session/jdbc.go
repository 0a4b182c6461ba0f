package session

import (
	"slices"
	"strings"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/sql/catalog"
	"github.com/weirflow/weir/sql/parse"
)

// jdbcConnectors maps the subprotocols of JDBC URLs to connectors.
var jdbcConnectors = map[string]string{"postgresql": "postgres", "mysql": "mysql", "mariadb": "mysql"}

// resolveJDBC replaces Flink's connector jdbc with that of the table's database. As in Flink, a lookup join then queries
// the database by default.
func (n *Session) resolveJDBC(t *parse.CreateTable) (*parse.CreateTable, error) {
	given := optionMap(t.Options)
	if given["connector"] != "jdbc" || slices.ContainsFunc(n.Drivers, func(d connector.Driver) bool { return d.Name == "jdbc" }) {
		return t, nil
	}
	url, err := n.option(parse.Option{Place: t.Place, Key: "url", Value: given["url"]})
	if err != nil {
		return nil, err
	}
	subprotocol, _, _ := strings.Cut(strings.TrimPrefix(url, "jdbc:"), "://")
	if jdbcConnectors[subprotocol] == "" {
		return nil, atOption(t, invalidOption("url", "must begin with jdbc:postgresql://, jdbc:mysql:// or jdbc:mariadb://"))
	}
	options := []parse.Option{{Place: t.Place, Key: "connector", Value: jdbcConnectors[subprotocol]}}
	if given[lookupCache] == "" && given["lookup.cache.ttl"] == "" {
		options = append(options, parse.Option{Place: t.Place, Key: lookupCache, Value: "NONE"})
	}
	return catalog.WithOptions(t, options), nil
}
