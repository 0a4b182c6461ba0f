package pgwire

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

// load copies data into the empty table c, and returns its rows in the text format, or the error.
func load(t *testing.T, c *pgx.Conn, options, data string) string {
	execute(t, c, "BEGIN")
	defer execute(t, c, "ROLLBACK")
	_, err := c.PgConn().CopyFrom(t.Context(), iotest.OneByteReader(strings.NewReader(data)), "COPY c FROM STDIN "+options)
	if e := (*pgconn.PgError)(nil); errors.As(err, &e) {
		return fmt.Sprintf("%s %s; %s; %s", e.Code, e.Message, e.Where, e.Hint)
	}
	check(t, err)
	return unload(t, c, "(SELECT * FROM c ORDER BY id)", "")
}

func unload(t *testing.T, c *pgx.Conn, source, options string) string {
	var b bytes.Buffer
	if _, err := c.PgConn().CopyTo(t.Context(), &b, "COPY "+source+" TO STDOUT "+options); err != nil {
		return sqlState(err)
	}
	return b.String()
}

func TestCopy(t *testing.T) { testCopy(t, startServer(t, Options{}).url) }

// testCopy also runs against PostgreSQL, which confirms the expected results.
func testCopy(t *testing.T, url string) {
	c := connect(t, url)
	execute(t, c, "CREATE TABLE c (id int NOT NULL, s text)")
	for _, v := range []struct{ options, data, want string }{
		{"", "", ""},
		{"", "1\t\\N\n2\t\\\\N\n3\t\\101\\x42\\q\\xz\\\t\\b\n4\ta\\\nb\n5\t", "1\t\\N\n2\t\\\\N\n3\tABqxz\\t\\b\n4\ta\\nb\n5\t\n"},
		{"", "1\ta\r\n2\tb\r\n\\.\r\n", "1\ta\n2\tb\n"},
		{"", "1\ta\r2\tb\r", "1\ta\n2\tb\n"},
		{"(DELIMITER '|', NULL 'nil', HEADER)", "x\n1|nil\n2|a\\|b\n", "1\t\\N\n2\ta|b\n"},
		{"CSV HEADER", "id,s\n1,\n2,\"\"\n3,\"a,\"\"\r\n\"\n4,a\"b,\"c\n\"5\",\\N", "1\t\\N\n2\t\n3\ta,\"\\r\\n\n4\tab,c\n5\t\\\\N\n"},
		{"(FORMAT csv, HEADER match)", "id,\"s\"\r\n1,a\r\n", "1\ta\n"},
		{`(FORMAT csv, QUOTE '''', ESCAPE '\')`, "1,'a\\'\n\\\\'\n2,b\\\n", "1\ta'\\n\\\\\n2\tb\\\\\n"},
		{"(FORMAT csv, FORCE_NULL (s))", "1,\"\"\n2,\n", "1\t\\N\n2\t\\N\n"},
		{"(FORMAT csv, FORCE_NOT_NULL (s))", "1,\n", "1\t\n"},
		{"(FORMAT csv, FORCE_NULL (s), FORCE_NOT_NULL (s))", "1,\"\"\n2,\n", "1\t\\N\n2\t\n"},
		{"(FORMAT csv, ENCODING 'windows-1252')", "1,\x80\xe9\n", "1\t€é\n"},
		{"", "1\n", "22P04"},
		{"", "1\ta\tb\n", "22P04"},
		{"", "1\ta\n2\tb\rc\n", "22P04"},
		{"", "x\ta\n", "22P02"},
		{"", "99999999999\ta\n", "22003"},
		{"", "\\N\ta\n", "23502"},
		{"", "1\t\\0\n", "22021"},
		{"CSV", "1,\"a\n", "22P04"},
		{"CSV", "1,\xe9\n", "22021"},
		{"(FORMAT csv, HEADER match)", "s,id\n", "22P04"},
		{"BINARY", "1,a\n", "22P04"},
		{"BINARY", binaryHeader + "\x00\x01", "22P04"},
		{"BINARY", binaryHeader + "\x00\x02\x00\x00\x00\x04\x00", "22P04"},
		{"BINARY", binaryHeader + binaryTrailer + "x", "22P04"},
		{"(FORMAT yaml)", "", "22023"},
		{"(QUOTE 'x')", "", "0A000"},
		{"(FORMAT csv, FORCE_NULL (x))", "", "42"},
		{"(SPEED 1)", "", "42601"},
	} {
		if got := load(t, c, v.options, v.data); got != v.want && (v.want == "" || strings.Contains(v.want, "\n") || !strings.HasPrefix(got, v.want)) {
			t.Errorf("%s %q: got %q, want %q", v.options, v.data, got, v.want)
		}
	}

	const source = `(SELECT * FROM (VALUES (1, ''), (2, NULL), (3, 'é,"\')) v (id, s) ORDER BY id)`
	for options, want := range map[string]string{
		"(HEADER, DELIMITER ',', NULL '-')":           "id,s\n1,\n2,-\n3,é\\,\"\\\\\n",
		"CSV HEADER":                                  "id,s\n1,\"\"\n2,\n3,\"é,\"\"\\\"\n",
		`(FORMAT csv, FORCE_QUOTE *, ESCAPE '\')`:     "\"1\",\"\"\n\"2\",\n\"3\",\"é,\\\"\\\\\"\n",
		"(FORMAT csv, ENCODING 'latin1', NULL 'nil')": "1,\n2,nil\n3,\"\xe9,\"\"\\\"\n",
		"(ENCODING 'koi8r')":                          "22P05",
	} {
		if got := unload(t, c, source, options); got != want {
			t.Errorf("%s: got %q, want %q", options, got, want)
		}
	}

	// Each type survives each format.
	var columns, texts []string
	for i, v := range valueCases {
		columns = append(columns, fmt.Sprintf("c%d %s", i, v.typ))
		texts = append(texts, `"`+strings.ReplaceAll(v.text, `"`, `""`)+`"`)
	}
	want := strings.Join(texts, ",") + "\n" + strings.Repeat(",", len(texts)-1) + "\n"
	execute(t, c, "SET TIME ZONE 'Asia/Kolkata'", "CREATE TABLE every ("+strings.Join(columns, ", ")+")")
	must(c.PgConn().CopyFrom(t.Context(), strings.NewReader(want), "COPY every FROM STDIN CSV"))(t)
	for _, format := range []string{"(FORMAT text)", "(FORMAT csv)", "(FORMAT binary)"} {
		data := unload(t, c, "every", format)
		execute(t, c, "DELETE FROM every")
		must(c.PgConn().CopyFrom(t.Context(), strings.NewReader(data), "COPY every FROM STDIN "+format))(t)
		if got := unload(t, c, "(SELECT * FROM every ORDER BY c0 NULLS LAST)", "(FORMAT csv, FORCE_QUOTE *)"); got != want {
			t.Errorf("%s:\ngot  %s\nwant %s", format, got, want)
		}
	}
}

func TestCopyNamesTheCause(t *testing.T) {
	c := connect(t, startServer(t, Options{}).url)
	execute(t, c, "CREATE TABLE c (id int NOT NULL, s text)")
	for data, want := range map[string]string{
		"\ufeff1,a\r\n":             "1\ta\n",
		"\xff\xfe1\x00,\x00":        "UTF-16",
		"1,a\n2,caf\xe9\n":          `line 2, column s: "caf\xe9"; the file is not in UTF-8`,
		"id,s\n1,a\n":               "add the option HEADER",
		"1;a\n":                     "DELIMITER ';'",
		"1,a\n\n":                   "line 2; the line is empty",
		"1,\"a\nb\"\nx,c\n3\n":      `line 3, column id: "x"`,
		"1,a\n2,b\r\n":              "ends with CRLF, but the first line ends with LF",
		"1,a\n\\.\n2,b\n":           "data follows the end-of-data marker",
		"1,a\n2,5\" disk\n3,c\n4,d": "unterminated CSV quoted field; COPY, line 2",
	} {
		if got := load(t, c, "CSV", data); !strings.Contains(got, want) {
			t.Errorf("%q: got %q, want %q", data, got, want)
		}
	}
}

func TestCopyWarnsOfColumnOrder(t *testing.T) {
	c := connectRaw(t, startServer(t, Options{}).url)
	c.expect("CREATE TABLE | ready I", query("CREATE TABLE c (a text, b text)"))
	for header, warning := range map[string]string{"b,a": "WARNING 01000 | ", "A,other": ""} {
		c.expect("CopyInResponse | "+warning+"COPY 1 | ready I",
			query("COPY c FROM STDIN CSV HEADER"), &pgproto3.CopyData{Data: []byte(header + "\n1,2\n")}, &pgproto3.CopyDone{})
	}
}

func TestCopyManyRows(t *testing.T) {
	c := connect(t, startServer(t, Options{}).url)
	execute(t, c, "CREATE TABLE c (id int PRIMARY KEY, s text)")
	const rows = 10_000
	long := strings.Repeat("x", 3*copyBufferSize)
	n := must(c.CopyFrom(t.Context(), pgx.Identifier{"c"}, []string{"id", "s"}, pgx.CopyFromSlice(rows, func(i int) ([]any, error) {
		return []any{i, long[:len(long)*max(0, 3-i)/3]}, nil
	})))(t)
	data := unload(t, c, "(SELECT * FROM c ORDER BY id)", "")
	if n != rows || strings.Count(data, "\n") != rows || strings.Count(data, "x") != 2*len(long) {
		t.Fatalf("loaded %d rows, and read %d bytes", n, len(data))
	}
	execute(t, c, "DELETE FROM c")
	_, err := c.PgConn().CopyFrom(t.Context(), strings.NewReader(data+"x\ty\n"), "COPY c FROM STDIN")
	if e := (*pgconn.PgError)(nil); !errors.As(err, &e) || e.Where != `COPY, line 10001, column id: "x"` {
		t.Errorf("got %#v, want an error in the last line", err)
	}
	if got := unload(t, c, "c", ""); got != "" {
		t.Errorf("a COPY that failed has left %d bytes", len(got))
	}
}
