package config

import (
	"slices"
	"strings"
	"testing"
)

func TestSQLLocations(t *testing.T) {
	for _, c := range []struct {
		config Config
		want   []string
	}{
		{Config{}, []string{"*"}},
		{Config{TokenFile: "tokens.json"}, nil},
		{Config{TLS: TLS{CA: "ca.pem", Cert: "a.pem", Key: "a-key.pem"}}, nil},
		{Config{SQL: SQL{Locations: []string{"/data"}}}, []string{"/data"}},
	} {
		if got := c.config.SQLLocations(); !slices.Equal(got, c.want) {
			t.Errorf("%+v: got %q, want %q", c.config, got, c.want)
		}
	}
	for location, valid := range map[string]bool{"/data": true, "file:///data": true, "s3://lake/a": true, "*": true, "data": false, "": false, "s3://": false} {
		c := Default()
		c.Join, c.SQL.Locations = []string{"127.0.0.1:1"}, []string{location}
		if err := c.Check(); valid != (err == nil) || err != nil && !strings.HasPrefix(err.Error(), "sql.locations: ") {
			t.Errorf("%q: %v", location, err)
		}
	}
}
