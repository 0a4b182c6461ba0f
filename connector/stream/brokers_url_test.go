package stream

import "testing"

func TestBrokerURLs(t *testing.T) {
	for _, c := range []struct {
		broker, server string
		accepted       bool
	}{
		{"https://broker.invalid", "https://server.invalid", true},
		{"http://127.0.0.1:2", "http://localhost:1", true},
		{"http://127.0.0.1:2", "https://localhost:1", false},
		{"http://127.0.0.1:2", "http://server.invalid", false},
		{"http://broker.invalid", "http://localhost:1", false},
		{"", "http://localhost:1", false},
	} {
		if err := checkBrokerURL(c.broker, []string{c.server}); (err == nil) != c.accepted {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
