package localcluster

import (
	"encoding/json"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/weirflow/weir/web/token"
)

// DatabaseURL connects a PostgreSQL client to the database weir through this node, with a token of the role.
func (n *Node) DatabaseURL(role token.Role) string {
	u := url.URL{Scheme: "postgres", User: url.User("weir"), Host: n.Postgres, Path: "/weir", RawQuery: "sslmode=disable"}
	if n.c.o.Secure {
		u.User = url.UserPassword("weir", n.c.tokens[role])
		u.RawQuery = "sslmode=verify-full&sslrootcert=" + strings.ReplaceAll(url.QueryEscape(n.c.Files("ca").CA), "+", "%20")
	}
	return u.String()
}

// writeClients writes clients.json, in which programs such as examples/warehouse find the cluster.
func (c *Cluster) writeClients() error {
	var all struct {
		HTTP, Kafka, Postgres    []string
		CA, Cert, Key, TokenFile string
	}
	for _, n := range c.Servers() {
		all.HTTP, all.Kafka, all.Postgres = append(all.HTTP, n.HTTP), append(all.Kafka, n.Kafka), append(all.Postgres, n.Postgres)
	}
	if f := c.Files("user"); c.o.Secure {
		all.CA = f.CA
		all.Cert = f.Cert
		all.Key = f.Key
		all.TokenFile = c.TokenFile(token.Submit)
	}
	text, err := json.Marshal(&all)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(c.dir, "clients.json"), text, 0o600)
}
