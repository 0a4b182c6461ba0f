package database

import (
	"testing"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/sql/parse"
)

func TestInlinePasswordsAreMasked(t *testing.T) {
	for _, c := range []struct{ key, value, want string }{
		{"url", "postgres://app:hunter2@db/shop", "postgres://app:***@db/shop"},
		{"url", "postgres://app:hunter2@${host}/shop", "postgres://app:***@${host}/shop"},
		{"url", "postgres://${user}:hunter2@db/shop", "postgres://${user}:***@db/shop"},
		{"url", "postgres://app:${password}@db:5432/shop", "postgres://app:${password}@db:5432/shop"},
		{"url", "postgres://app:hunter${suffix}@db/shop", "postgres://app:***@db/shop"},
		{"url", "host=${host} password='hunter 2' sslpassword='${key}'", "host=${host} password=*** sslpassword='${key}'"},
		{"path", "https://${account}/files?sig=hunter2&sv=1", "https://${account}/files?sig=***&sv=1"},
		{"password", "hunter2", "***"},
		{"password", "${password}", "${password}"},
		{"password", "hunter${suffix}", "***"},
		{"properties.sasl.jaas.config", `PlainLoginModule required username="${user}" password="hunter2";`, "***"},
	} {
		got := shownOptions(&metadata.Object{Options: []metadata.Option{{Key: c.key, Value: c.value}}})
		if want := " WITH ('" + c.key + "' = " + parse.QuoteString(c.want) + ")"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
