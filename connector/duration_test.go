package connector

import (
	"testing"
	"time"
)

func TestParseDuration(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"500ms": 500 * time.Millisecond, "5 s": 5 * time.Second, "1.5 sec": 1500 * time.Millisecond, "30 minutes": 30 * time.Minute,
		"1h30min": 90 * time.Minute, "1 hour": time.Hour, "2 d": 48 * time.Hour, "999999 days": 0, "soon": 0,
	} {
		if got, err := parseDuration(text); got != want || (err != nil) != (want == 0) {
			t.Errorf("%q: got %s (%v), want %s", text, got, err, want)
		}
	}
}
