package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func read(t *testing.T, events string) (string, []result) {
	t.Helper()
	var out strings.Builder
	p := printer{out: &out, packages: 2}
	if err := p.read(strings.NewReader(events)); err != nil {
		t.Fatal(err)
	}
	return out.String(), p.results
}

func TestOutputOfFailures(t *testing.T) {
	got, _ := read(t, `
		{"Action": "output", "Package": "a", "Test": "TestGood", "Output": "noise\n"}
		{"Action": "pass", "Package": "a", "Test": "TestGood"}
		{"Action": "output", "Package": "a", "Test": "TestBad", "Output": "got 1, want 2\n"}
		{"Action": "fail", "Package": "a", "Test": "TestBad"}
		{"Action": "output", "Package": "a", "Test": "TestHangs", "Output": "panic: test timed out\n"}
		{"Action": "fail", "Package": "a", "Elapsed": 2}
		{"Action": "output", "Package": "b", "Output": "ok b (cached)\n"}
		{"Action": "pass", "Package": "b"}`)
	if want := "got 1, want 2\npanic: test timed out\n[  1/2] FAIL a (2.0 s)\n[  2/2] ok   b (cached)\n"; got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestSummaryNamesHangingTests(t *testing.T) {
	_, results := read(t, `
		{"Action": "run", "Package": "a", "Test": "TestGood"}
		{"Action": "pass", "Package": "a", "Test": "TestGood"}
		{"Action": "run", "Package": "a", "Test": "TestWaits"}
		{"Action": "pause", "Package": "a", "Test": "TestWaits"}
		{"Action": "run", "Package": "a", "Test": "TestHangs"}
		{"Action": "fail", "Package": "a"}`)
	var got strings.Builder
	summarise(&got, results)
	if want := "FAIL a TestHangs\nFAIL a\n1 passed, 2 failed, 0 skipped\n"; got.String() != want {
		t.Errorf("got\n%s\nwant\n%s", &got, want)
	}
}

func TestSkips(t *testing.T) {
	dir := t.TempDir()
	for _, events := range []string{`
		{"Action": "skip", "Package": "a", "Test": "TestAllocations"}
		{"Action": "skip", "Package": "a", "Test": "TestGap/mariadb"}
		{"Action": "output", "Package": "a", "Test": "TestGap/mysql", "Output": "    no server\n"}
		{"Action": "output", "Package": "a", "Test": "TestGap/mysql", "Output": "--- SKIP: TestGap/mysql\n"}
		{"Action": "skip", "Package": "a", "Test": "TestGap/mysql"}`,
		`{"Action": "pass", "Package": "a", "Test": "TestAllocations"}`,
	} {
		_, results := read(t, events)
		if err := save(dir, results); err != nil {
			t.Fatal(err)
		}
	}
	for list, want := range map[string]string{
		"a TestGap/* no GTIDs":       "1 passed, 0 failed, 2 skipped\n",
		"a TestGap/mariadb no GTIDs": "SKIPPED a TestGap/mysql: no server\n1 passed, 0 failed, 2 skipped\n1 tests were skipped",
		"b TestGap/* no GTIDs":       "2 tests were skipped",
		"a TestGap/*":                "a line needs a package, a test and a reason",
	} {
		skips := filepath.Join(t.TempDir(), "skips")
		if err := os.WriteFile(skips, []byte(list), 0o666); err != nil {
			t.Fatal(err)
		}
		var out strings.Builder
		err := report(&out, dir, skips)
		if err != nil {
			out.WriteString(err.Error())
		}
		if !strings.Contains(out.String(), want) || (err == nil) != strings.HasSuffix(want, "\n") {
			t.Errorf("%s: got\n%s\nwant %q", list, &out, want)
		}
	}
}
