package confine_test

import (
	"errors"
	"testing"

	"github.com/weirflow/weir/connector/confine"
)

// TestCheckSigning only compares URLs, and sends no request.
func TestCheckSigning(t *testing.T) {
	const glue, gateway = "https://glue.eu-central-1.amazonaws.com/iceberg", "https://catalog.example.com/api"
	foreign := []string{"http://glue.eu-central-1.amazonaws.com/iceberg", "https://glue.s3.amazonaws.com", "https://glue.s3-us-west-2.amazonaws.com",
		"https://glue.eu-central-1.amazonaws.com.example.com", "https://glue.eu-central-1.amazonaws.com@example.com",
		"https://id.execute-api.eu-central-1.amazonaws.com", gateway + "/other", gateway + "s"}
	for _, c := range []struct{ allow, allowed, denied []string }{
		{nil, nil, []string{glue, gateway}},
		{[]string{"s3://lake", gateway + "/"}, []string{gateway}, []string{glue}},
		{[]string{confine.Anywhere}, []string{glue, "https://s3tables.us-gov-west-1.amazonaws.com/iceberg"}, []string{gateway}},
	} {
		set(t, &confine.Policy{Allow: c.allow})
		for _, url := range c.allowed {
			if err := errors.Join(confine.CheckSigning(url), confine.CheckLocation(url)); err != nil {
				t.Errorf("allow %v: %v", c.allow, err)
			}
		}
		for _, url := range append(c.denied, foreign...) {
			if err := confine.CheckSigning(url); !errors.Is(err, confine.ErrDenied) {
				t.Errorf("allow %v: %s: got %v", c.allow, url, err)
			}
		}
	}
}
