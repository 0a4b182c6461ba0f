package dbrow

import (
	"cmp"
	"net/url"
	"strings"

	"github.com/weirflow/weir/connector"
)

// URLOf returns the connection string of a table. Like Flink's JDBC connector, it accepts the prefix jdbc:, and the options
// username and password.
func URLOf(d *connector.Definition) (string, error) {
	text, err := d.Need("url")
	d.Ignore("driver", "has no effect, because the driver is built in; remove it")
	text, jdbc := strings.CutPrefix(text, "jdbc:")
	user, password := d.Option("username"), d.Option("password")
	if err != nil || !jdbc && user+password == "" {
		return text, err
	}
	u, err := url.Parse(text)
	if err != nil || u.Host == "" { // The parser's error could reveal a password.
		return "", &connector.OptionError{Option: "url", Reason: "must have the form scheme://host:port/database"}
	}
	parameters := u.Query()
	own, _ := u.User.Password()
	user = cmp.Or(user, parameters.Get("user"), u.User.Username())
	password = cmp.Or(password, parameters.Get("password"), own)
	if password != "" {
		u.User = url.UserPassword(user, password)
	} else if user != "" {
		u.User = url.User(user)
	}
	if schema := parameters.Get("currentSchema"); schema != "" {
		parameters.Set("search_path", schema)
	}
	for _, name := range []string{"user", "password", "currentSchema"} {
		parameters.Del(name)
	}
	u.Scheme = strings.Replace(u.Scheme, "mariadb", "mysql", 1)
	u.RawQuery = parameters.Encode()
	return u.String(), nil
}
