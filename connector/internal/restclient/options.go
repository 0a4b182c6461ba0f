package restclient

import (
	"cmp"
	"strings"

	"github.com/weirflow/weir/connector"
)

// Configure applies the table options that all catalogs have: token, credential, oauth2-server-uri, scope, audience,
// resource and header.*. server and scope are the defaults of a login.
func (c *Client) Configure(d *connector.Definition, server, scope string) error {
	c.Token = d.Option("token")
	server = cmp.Or(d.Option("oauth2-server-uri"), server)
	scope = cmp.Or(d.Option("scope"), scope)
	c.LoginParameters.Set("audience", d.Option("audience"))
	c.LoginParameters.Set("resource", d.Option("resource"))
	if credential := d.Option("credential"); credential != "" {
		id, secret, ok := strings.Cut(credential, ":")
		if !ok {
			id = ""
			secret = credential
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
