package main

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirflow/weir/internal/node/sqljob/local"
	"github.com/weirflow/weir/sql/session"
)

// typed is a terminal that delivers its input in pieces and records the echo.
type typed struct {
	pieces []string
	echo   bytes.Buffer
}

func (k *typed) Read(b []byte) (int, error) {
	if len(k.pieces) == 0 {
		return 0, io.EOF
	}
	n := copy(b, k.pieces[0])
	if k.pieces[0] = k.pieces[0][n:]; k.pieces[0] == "" {
		k.pieces = k.pieces[1:]
	}
	return n, nil
}

func (k *typed) Write(b []byte) (int, error) { return k.echo.Write(b) }

func TestSQLPrompt(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	if err := os.WriteFile("people.csv", []byte("name,birthday\nAda,1815-12-10\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	keys := &typed{pieces: []string{
		"select 1 +\r", "2 as three;\r", // two lines
		"select 'a;\r", "b' as text;\r", // a semicolon in a string
		"\\o json\r", "select 4 as x\x03", "select 5 as five;\r", // Ctrl-C clears the input
		"sele\tbirth\t from 'peo\t;\r",           // completion of a keyword, a column and a path
		"select name from 'people.csv';\r",       // the line to recall
		"\x1b[A\r",                               // the up arrow
		"select nothing;\r", "\\nope\r", "\\?\r", // errors do not end the shell
		"create table t (a int); insert into t values (7); select a from t;\r",
		"\\d\r", "\\d t\r", "\\q\r", "select 99;\r"}}
	p := &sqlPrompt{session: &session.Session{Options: session.Options{Runner: local.Runner{}, Parallelism: 1}}, format: "table", out: &out, keys: keys,
		raw: func() (func(), error) { return func() {}, nil }, size: func() (int, int, error) { return 200, 50, nil }, history: history{path: filepath.Join(dir, "h", "history")}}
	if err := p.run(t.Context()); err != nil {
		t.Fatal(err)
	}
	got := out.String()
	for _, want := range []string{"three\n-----\n    3\n", `a;\nb`, `{"five":5}`, `{"name":"Ada"}` + "\n" + `{"name":"Ada"}`, `"nothing" is not a known column`, "\n  select nothing;\n         ^\n",
		`\nope is not a command`, "Tab completes", `{"a":7}`, `{"table":"t"}`, `{"column":"a","type":"integer","nullable":"yes"}`} {
		if !strings.Contains(got, want) {
			t.Errorf("there is no %q in\n%s", want, got)
		}
	}
	if strings.Contains(got, `"x"`) || strings.Contains(got, "99") {
		t.Errorf("ran what was not asked for:\n%s", got)
	}
	b, err := os.ReadFile(p.history.path)
	if err != nil || !strings.Contains(string(b), "2 as three;\n") {
		t.Errorf("the history is %q, %v", b, err)
	}
}

func TestSQLComplete(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("people.csv", []byte("name,birthday\nAda,1815-12-10\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"café.csv", "cafè.csv"} { // the accented letters share their first byte
		if err := os.WriteFile(name, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	said := ""
	c := &completer{session: &session.Session{}, say: func(s string) { said += s }}
	for line, want := range map[string]string{
		"sel": "select ", "SEL": "SELECT ", "select * from 'peo": "select * from 'people.csv'", "select birth| from 'people.csv'": "select birthday | from 'people.csv'",
		"select * from 'ca": "select * from 'caf", "select regexp_rep": "select regexp_replace(", "select zzz": "select zzz",
	} {
		before, after, _ := strings.Cut(line, "|")
		got, pos, ok := c.complete(t.Context(), before+after, len(before), '\t')
		if strings.Contains(want, "|") {
			got = got[:pos] + "|" + got[pos:]
		}
		if !ok || got != want {
			t.Errorf("%q becomes %q, want %q", line, got, want)
		}
	}
	for range 2 {
		c.complete(t.Context(), "select ltr", 10, '\t')
		c.complete(t.Context(), "cre", 3, 'x')
		c.complete(t.Context(), "in", 2, '\t')
		c.complete(t.Context(), "in", 2, '\t')
	}
	if !strings.Contains(said, "insert") || !strings.Contains(said, "intersect") {
		t.Errorf("shown: %q", said)
	}
}
