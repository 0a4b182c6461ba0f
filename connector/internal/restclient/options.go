package restclient

import (
	"cmp"
	"strings"

	"github.com/weirflow/weir/connector"
)

// Configure applies the table options that all catalogs have: token, credential, oauth2-server-uri, scope and header.*.
// server and scope are the defaults of a login.
func (c *Client) Configure(d *connector.Definition, server, scope string) error {
	c.Token = d.Option("token")
	server = cmp.Or(d.Option("oauth2-server-uri"), server)
	scope = cmp.Or(d.Option("scope"), scope)
	if credential := d.Option("credential"); credential != "" {
		id, secret, ok := strings.Cut(credential, ":")
		if !ok {
			return &connector.OptionError{Option: "credential", Reason: "must be a client id and a client secret, separated by a colon"}
		}
		c.Login = NewLogin(server, id, secret, strings.Fields(scope))
	}
	for name, value := range d.Options("header.") {
		if err := checkHeader(name, value); err != nil {
			return &connector.OptionError{Option: "header." + name, Reason: err.Error()}
		}
		c.Header.Set(name, value)
	}
	return nil
}
