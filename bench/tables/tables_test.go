package main

import (
	"testing"
)

// TestIceberg wants both ways of reading to give what was written.
func TestIceberg(t *testing.T) {
	folder := t.TempDir()
	var want int64
	for i := range int64(3000) {
		r := tripOf(i)
		want += r.check()
	}
	if _, err := measure(t.Context(), []string{"write-trips", "3000", folder}); err != nil {
		t.Fatal(err)
	}
	for _, how := range []string{"scan", "scan-files"} {
		if r, err := measure(t.Context(), []string{how, folder}); err != nil || r.Results != 3000 || r.Check != want {
			t.Errorf("%s: %d rows that add up to %d, want 3000 and %d: %v", how, r.Results, r.Check, want, err)
		}
	}
	if _, err := measure(t.Context(), []string{"commit", folder}); err != nil {
		t.Fatal(err)
	}
	if r, err := measure(t.Context(), []string{"scan", folder}); err != nil || r.Results != 3010 {
		t.Errorf("%d rows after ten commits: %v", r.Results, err)
	}
}

func TestDeletionVectors(t *testing.T) {
	folder := t.TempDir()
	var want int64
	for i := range int64(3000) {
		if r := tripOf(i); i%10 != 0 {
			want += r.check()
		}
	}
	if _, err := measure(t.Context(), []string{"write-deleted", "3000", folder}); err != nil {
		t.Fatal(err)
	}
	if r, err := measure(t.Context(), []string{"scan-delta", folder}); err != nil || r.Results != 2700 || r.Check != want {
		t.Errorf("%d rows that add up to %d, want 2700 and %d: %v", r.Results, r.Check, want, err)
	}
}
