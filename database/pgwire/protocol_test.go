package pgwire

import (
	"testing"

	p "github.com/jackc/pgx/v5/pgproto3"
)

func TestProtocol(t *testing.T) { testProtocol(t, startServer(t, Options{}).url) }

// testProtocol also runs against PostgreSQL, which confirms the expected answers.
func testProtocol(t *testing.T, url string) {
	execute(t, connect(t, url), "CREATE TABLE n (i int PRIMARY KEY)", "INSERT INTO n VALUES (1), (2), (3)", "CREATE TABLE w (i int PRIMARY KEY)")
	const all = "SELECT i FROM n ORDER BY i"
	sync, bind, run := &p.Sync{}, &p.Bind{}, &p.Execute{}
	parse := func(text string, oids ...uint32) *p.Parse { return &p.Parse{Query: text, ParameterOIDs: oids} }
	values := func(all ...string) (b [][]byte) {
		for _, s := range all {
			b = append(b, []byte(s))
		}
		return b
	}
	type step struct {
		send messages
		want string
	}
	for name, steps := range map[string][]step{
		"empty query": {
			{messages{query("-- ping")}, "EmptyQueryResponse | ready I"},
			{messages{parse(""), bind, &p.Describe{ObjectType: 'P'}, run, sync}, "ParseComplete | BindComplete | NoData | EmptyQueryResponse | ready I"},
		},
		"several statements": {
			{messages{query("SELECT 1 AS a; SELECT 1.5::numeric(5,2) AS b")},
				`columns a:23 | row ["1"] | SELECT 1 | columns b:1700(327686) | row ["1.50"] | SELECT 1 | ready I`},
			{messages{query("INSERT INTO w VALUES (1); SELECT * FROM missing; SELECT 1")}, "INSERT 0 1 | ERROR 42P01 | ready I"},
			{messages{query("SELECT i FROM w WHERE i = 1")}, "columns i:23 | SELECT 0 | ready I"},
			{messages{parse("SELECT 1; SELECT 2"), sync}, "ERROR 42601 | ready I"},
		},
		"transaction status": {
			{messages{query("BEGIN")}, "BEGIN | ready T"},
			{messages{&p.Bind{PreparedStatement: "missing"}, sync}, "ERROR 26000 | ready E"},
			{messages{query("SELECT 1")}, "ERROR 25P02 | ready E"},
			{messages{query("COMMIT")}, "ROLLBACK | ready I"},
			{messages{query("COMMIT")}, "WARNING 25P01 | COMMIT | ready I"},
		},
		"settings": {
			{messages{query("SET application_name = 'a'")}, "SET | application_name=a | ready I"},
			{messages{query("BEGIN; SET application_name = 'b'")}, "BEGIN | SET | application_name=b | ready T"},
			{messages{query("ROLLBACK")}, "ROLLBACK | application_name=a | ready I"},
		},
		"parameter types": {
			{messages{parse("SELECT i, $2 AS s FROM n WHERE i = $1", 0, 1043), &p.Describe{ObjectType: 'S'}, sync}, "ParseComplete | parameters [23 1043]"},
		},
		"formats": {
			{messages{parse("SELECT i, i AS j FROM n WHERE i = $1", 705), &p.Bind{Parameters: values("2"), ResultFormatCodes: []int16{1, 0}},
				&p.Describe{ObjectType: 'P'}, run, sync},
				`ParseComplete | BindComplete | columns i:23b j:23 | row ["\x00\x00\x00\x02" "2"] | SELECT 1 | ready I`},
			{messages{bind, sync}, "ERROR 08P01 | ready I"},
			{messages{&p.Bind{Parameters: values("2"), ResultFormatCodes: []int16{1, 0, 1}}, sync}, "ERROR 08P01 | ready I"},
			{messages{&p.Bind{Parameters: values("12345"), ParameterFormatCodes: []int16{1}}, sync}, "ERROR 22P03 | ready I"},
			{messages{&p.Bind{Parameters: values("\xff")}, sync}, "ERROR 22021 | ready I"},
		},
		"suspended portals": {
			{messages{query("BEGIN"), parse(all), &p.Bind{DestinationPortal: "a"}, &p.Bind{DestinationPortal: "b"}, &p.Execute{Portal: "a", MaxRows: 2}, sync},
				`BEGIN | ready T | ParseComplete | BindComplete | BindComplete | row ["1"] | row ["2"] | PortalSuspended | ready T`},
			{messages{&p.Execute{Portal: "b", MaxRows: 1}, &p.Execute{Portal: "a", MaxRows: 2}, &p.Execute{Portal: "a"}, &p.Flush{}},
				`row ["1"] | PortalSuspended | row ["3"] | SELECT 1 | SELECT 0`},
			{messages{query("COMMIT; BEGIN"), &p.Execute{Portal: "b"}, sync}, "COMMIT | BEGIN | ready T | ERROR 34000 | ready E"},
		},
		"portal ends at Sync": {
			{messages{parse(all), bind, &p.Execute{MaxRows: 1}, sync, run, sync},
				`ParseComplete | BindComplete | row ["1"] | PortalSuspended | ready I | ERROR 34000 | ready I`},
		},
		"pipeline": {
			{messages{parse("INSERT INTO w VALUES ($1)"), &p.Bind{Parameters: values("10")}, run, &p.Bind{PreparedStatement: "missing"}, run,
				query("SELECT 1"), sync, &p.Bind{Parameters: values("11")}, run, sync},
				"ParseComplete | BindComplete | INSERT 0 1 | ERROR 26000 | ready I | BindComplete | INSERT 0 1 | ready I"},
			{messages{query("SELECT i FROM w WHERE i >= 10")}, `columns i:23 | row ["11"] | SELECT 1 | ready I`},
		},
		"names": {
			{messages{&p.Parse{Name: "s", Query: all}, &p.Parse{Name: "s", Query: all}, sync}, "ParseComplete | ERROR 42P05 | ready I"},
			{messages{&p.Bind{PreparedStatement: "s", DestinationPortal: "a"}, &p.Bind{PreparedStatement: "s", DestinationPortal: "a"}, sync},
				"BindComplete | ERROR 42P03 | ready I"},
			{messages{&p.Close{ObjectType: 'S', Name: "s"}, &p.Close{ObjectType: 'P', Name: "none"}, &p.Describe{ObjectType: 'S', Name: "s"}, sync},
				"CloseComplete | CloseComplete | ERROR 26000 | ready I"},
			{messages{query("PREPARE q (bigint) AS SELECT $1 + 1 AS x"), &p.Bind{PreparedStatement: "q", Parameters: values("4")}, run, sync},
				`PREPARE | ready I | BindComplete | row ["5"] | SELECT 1 | ready I`},
		},
		"cursor as portal": {
			{messages{query("BEGIN; DECLARE c CURSOR FOR " + all), &p.Describe{ObjectType: 'P', Name: "c"}, &p.Execute{Portal: "c", MaxRows: 1}, sync},
				`BEGIN | DECLARE CURSOR | ready T | columns i:23 | row ["1"] | PortalSuspended | ready T`},
			{messages{parse("FETCH 1 FROM c"), bind, &p.Describe{ObjectType: 'P'}, run, sync},
				`ParseComplete | BindComplete | columns i:23 | row ["2"] | FETCH 1 | ready T`},
			{messages{&p.Close{ObjectType: 'P', Name: "c"}, sync, query("FETCH c")}, "CloseComplete | ready T | ERROR 34000 | ready E"},
		},
		"binary cursor": {
			{messages{query("BEGIN; DECLARE c BINARY CURSOR FOR " + all + "; FETCH c")},
				`BEGIN | DECLARE CURSOR | columns i:23b | row ["\x00\x00\x00\x01"] | FETCH 1 | ready T`},
		},
		"copy": {
			{messages{query("COPY (" + all + " LIMIT 1) TO STDOUT")}, `CopyOutResponse | data "1\n" | CopyDone | COPY 1 | ready I`},
			{messages{query("COPY (" + all + " LIMIT 1) TO STDOUT (FORMAT binary)")}, `CopyOutResponse | data "PGCOPY\n\xff\r\n\x00` +
				`\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x04\x00\x00\x00\x01" | data "\xff\xff" | CopyDone | COPY 1 | ready I`},
			{messages{parse("COPY w FROM STDIN"), bind, run, sync, &p.CopyData{Data: []byte("-")}, &p.CopyData{Data: []byte("1\n-2")}, &p.CopyDone{}, sync},
				"ParseComplete | BindComplete | CopyInResponse | COPY 2 | ready I"},
			{messages{query("COPY w FROM STDIN"), &p.CopyData{Data: []byte("-3\n")}, &p.CopyFail{Message: "no"}, &p.CopyData{}, &p.CopyDone{}},
				"CopyInResponse | ERROR 57014 | ready I"},
			{messages{query("SELECT count(*) AS n FROM w WHERE i < 0")}, `columns n:20 | row ["2"] | SELECT 1 | ready I`},
		},
		"unknown message": {{messages{rawBytes("?\x00\x00\x00\x04")}, "FATAL 08P01 | closed"}},
	} {
		t.Run(name, func(t *testing.T) {
			c := connectRaw(t, url)
			for _, s := range steps {
				c.expect(s.want, s.send...)
			}
		})
	}
}

func TestChangedResultType(t *testing.T) {
	c := connectRaw(t, startServer(t, Options{}).url)
	c.expect("CREATE VIEW | ready I | ParseComplete | ready I", query("CREATE VIEW v AS SELECT 1 AS a"), &p.Parse{Name: "s", Query: "SELECT * FROM v"}, &p.Sync{})
	c.expect("DROP VIEW | CREATE VIEW | ready I", query("DROP VIEW v; CREATE VIEW v AS SELECT 'x' AS a"))
	c.expect("BindComplete | ERROR 0A000 | ready I", &p.Bind{PreparedStatement: "s"}, &p.Execute{}, &p.Sync{})
}

func TestMalformedMessages(t *testing.T) {
	s := startServer(t, Options{})
	c := connectRaw(t, s.url)
	for _, kind := range "PBDEC" {
		for _, body := range []string{"", "x", "\x00\x00\xff\xff"} {
			c.expect("ERROR 08P01 | ready I", rawBytes(be.AppendUint32([]byte{byte(kind)}, uint32(4+len(body))))+rawBytes(body), &p.Execute{}, &p.Sync{})
		}
	}
	c.expect("ERROR 08P01 | ready I", rawBytes("Q\x00\x00\x00\x05x"))
	c.expect("ERROR 22021 | ready I", query("SELECT '\xff'"))
	c.expect("ERROR 0A000 | ready I", &p.FunctionCall{})
	c.expect("ERROR 42704 | ready I", &p.Parse{Query: "SELECT $1", ParameterOIDs: []uint32{600}}, &p.Sync{})
	c.expect("FATAL 08P01 | closed", rawBytes("Q\x00\x00\x00\x03"))
	connectRaw(t, s.url).expect("FATAL 08P01 | closed", rawBytes("Q\xff\xff\xff\xff"))
	connectRaw(t, s.url).expect("CREATE TABLE | CopyInResponse | FATAL 08P01 | closed", query("CREATE TABLE t (i int); COPY t FROM STDIN"), query("SELECT 1"))
}
