package hive

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/collect/scantest"
	"github.com/weirflow/weir/connector/confine"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/internal/format/metastore"
	"github.com/weirflow/weir/table"
)

func TestScanContract(t *testing.T) {
	columns := scantest.Columns(table.Bool, table.Int16, table.Int64, table.Float64, table.Decimal, table.Text, table.Bytes, table.Date, table.Timestamp)
	for _, format := range []string{"parquet", "textfile"} {
		f := newFixture(t)
		for batch := range 4 {
			must(t, f.insert(columns, options{"partition-by": "c_boolean, c_date", "hive.storage.file-format": format}, scantest.Sample(columns, 2*batch, 8)...))
		}
		p, err := f.open(nil)
		must(t, err)
		scantest.Check(t, p, scantest.Options{Rounds: 60})
	}
}

func TestPartitions(t *testing.T) {
	f := newFixture(t)
	f.create("id int; note string", "n int; city string")
	shared := t.TempDir()
	f.add("n=10/city=a%2Fb%3A%25 ü", "1,x\n")
	f.add("n=9/city=__HIVE_DEFAULT_PARTITION__", "2,x\n", at("s3a://one/elsewhere/t=1%3A2"))
	f.add("n=9/city=b", "3;x\n", at("s3://two/b"), func(p *metastore.Partition) { p.SerDeParameters = options{"field.delim": ";"} })
	f.add("n=8/city=b", "4,x\n", at(shared), func(p *metastore.Partition) { p.Columns = p.Columns[:1] })
	f.add("n=7/city=b", "", at("file://"+shared))
	f.add("n=6/city=no directory", "")
	last := f.add("n=__HIVE_DEFAULT_PARTITION__/city=b", "5,x\n")
	for _, hidden := range []string{"_SUCCESS", ".000000_0.crc", "_temporary/0/a", ".hive-staging/a", "a._COPYING_", "../city=unregistered/a"} {
		f.put(last, hidden, "0,hidden\n")
	}
	f.put(last, "HIVE_UNION_SUBDIR_1/000000_0", "6,x\n")
	f.scan(nil).want("5|x|NULL|b", "6|x|NULL|b", "4|x|7|b", "4|NULL|8|b", "2|x|9|NULL", "3|x|9|b", "1|x|10|a/b:% ü")

	// A partition that cannot be read shows whether it is pruned.
	f.add("n=11/city=c", "", func(p *metastore.Partition) { p.SerDe = "org.apache.hadoop.hive.serde2.OpenCSVSerde" })
	f.scan(nil).fails(`partition n=11/city=c: it has the SerDe "org.apache.hadoop.hive.serde2.OpenCSVSerde"`)
	f.scan(nil, table.Less("n", int64(11)), table.Greater("n", int64(9))).want("1|x|10|a/b:% ü")
	f.scan(nil, table.Null("city")).want("2|x|9|NULL")
	f.scan(nil, table.Equal("city", "a/b:% ü")).want("1|x|10|a/b:% ü")
}

func TestText(t *testing.T) {
	var compressed bytes.Buffer
	z := gzip.NewWriter(&compressed)
	_, err := z.Write([]byte("1,a\n"))
	must(t, errors.Join(err, z.Close()))
	f := newFixture(t)
	for _, c := range []struct {
		columns, property, contents string
		want                        []string
	}{
		{"a int; b string", "", "1,a,surplus\r\n2\n\n,\\N\n-3.9,", []string{"1|a", "2|NULL", "NULL|NULL", "NULL|NULL", "-3|"}},
		{"a int; b string", "", compressed.String(), []string{"1|a"}},
		{"a string; b int", "field.delim=1", "ORCHARD\x011\n", []string{"ORCHARD|1"}},
		{"a int; b string", "skip.header.line.count=1", "a,b\n1,x\n", []string{"1|x"}},
		{"a int; b string", "serialization.last.column.takes.rest=true", "1,x,y\n", []string{"1|x,y"}},
		{"a string; b string", `escape.delim=\`, `a\,b\\\n,\N`, []string{"a,b\\\n|NULL"}},
		{"a string; b string", "serialization.null.format=", `,\N`, []string{`NULL|\N`}},
		{"a uniontype<int>; b binary; c timestamp", "", "x,AAE=,2026-05-06 07:08:09.123456789", []string{`\x0001|2026-05-06 07:08:09.123456`}},
		{"a array<int>; m map<string,array<boolean>>; s struct<x:int,y:string>", "", "1\x02\\N,k\x03true\x04FALSE\x02k\x03\x02j,7\n,,",
			[]string{`{1,NULL}|{"k":[true,false],"j":null}|{"x":7,"y":null}`, `{}|{}|{"x":null,"y":null}`}},
	} {
		name, value, _ := strings.Cut(c.property, "=")
		f.create(c.columns, "", property(name, value))
		f.put(f.table.Location, "data", c.contents)
		f.scan(nil).want(c.want...)
	}
	for typ, value := range map[string]string{"int": "1e3", "smallint": "40000", "boolean": "yes", "string": "\xff", "date": "x", "decimal(3,1)": "100",
		"timestamp": "2026-05-06 07:00:00+02"} {
		f.create("a "+typ, "")
		f.put(f.table.Location, "data", value+"\n")
		f.scan(nil).fails("'bad-values' = 'null'")
		f.scan(options{"bad-values": "null"}).want("NULL")
	}
	f.put(f.table.Location, "data.deflate", "x")
	f.scan(nil).fails("codec that is not supported")
}

func TestRejectedTables(t *testing.T) {
	f := newFixture(t)
	for want, edit := range map[string]func(*metastore.Table){
		"ACID":                    property("transactional", "TRUE"),
		"HBaseStorageHandler":     property("storage_handler", "org.apache.hadoop.hive.hbase.HBaseStorageHandler"),
		"skip.footer.line.count":  property("skip.footer.line.count", "1"),
		"serialization.encoding":  property("serialization.encoding", "GBK"),
		"is a view":               func(t *metastore.Table) { t.Type = "VIRTUAL_VIEW" },
		"SequenceFileInputFormat": func(t *metastore.Table) { t.InputFormat = "org.apache.hadoop.mapred.SequenceFileInputFormat" },
		"has URL parameters":      func(t *metastore.Table) { t.Location = f.s3.Location("lake/t") },
		"absolute path":           func(t *metastore.Table) { t.Location = "t" },
		"viewfs":                  func(t *metastore.Table) { t.Location = "viewfs://cluster/t" },
	} {
		f.create("id int", "", edit)
		f.scan(nil).fails(want)
		wantError(t, f.insert([]table.Column{{Name: "id", Type: table.Int32.Of()}}, nil), want)
	}
	f.create("id int", "k string")
	for _, o := range []options{{orderOption: "size"}, {startOption: "j=1"}, {triggerOption: "never"}, {policyOption: "custom"}, {delayOption: "soon"},
		{zoneOption: "Mars"}, {timeFormatter: "yyyy-ww"}, {successOption: "done"}, {"uri": "http://localhost"}, {"folow": "1 s"}} {
		for option := range o {
			f.scan(o).fails(option)
		}
	}
}

func TestFollow(t *testing.T) {
	f := newFixture(t)
	f.create("id int", "dt string")
	f.add("dt=1", "1\n")
	first := f.add("dt=3", "3\n")
	s := f.scan(options{streamingOption: "true", startOption: "dt=2"})
	s.want("3|3")
	s.want()
	f.put(first, "late", "0\n")
	f.add("dt=4", "4\n")
	f.add("dt=2", "2\n") // It is added after a later one.
	s.want("2|2", "4|4")
	f.Drop("default.t", "dt=4")
	s.want()
	f.add("dt=4", "5\n")
	s.want("5|4")

	f.table.Columns = columnsOf("id int; added int")
	must(t, f.client.AlterTable(t.Context(), f.table, "", ""))
	f.add("dt=5", "6,7\n")
	s.want("6|5")
	f.table.Columns = columnsOf("added int; id int")
	must(t, f.client.AlterTable(t.Context(), f.table, "", ""))
	s.fails(`column "id" was dropped`)
	f.create("id int", "dt string")
	s.fails("dropped and recreated")

	f.create("id int", "")
	s = f.scan(options{"follow": "1 s"})
	for i := range 3 {
		f.put(f.table.Location, fmt.Sprint(9-i), fmt.Sprint(i))
		s.want(fmt.Sprint(i))
	}
}

func TestLatest(t *testing.T) {
	f := newFixture(t)
	f.create("id int", "dt string; hr int")
	f.scan(options{includeOption: "latest"}).want()
	for i, name := range []string{"dt=20260506/hr=10", "dt=20260506/hr=9", "dt=__HIVE_DEFAULT_PARTITION__/hr=1", "dt=20260505/hr=23"} {
		f.add(name, fmt.Sprint(i))
	}
	f.scan(options{includeOption: "latest"}).want("0|20260506|10")
	f.scan(options{includeOption: "latest"}, table.Less("hr", int64(10))).want()
	f.scan(options{includeOption: "latest", orderOption: byCreationTime}).want("3|20260505|23")
	f.scan(options{includeOption: "latest", orderOption: byTime, timeFormatter: "yyyyMMdd"}).want("1|20260506|9", "0|20260506|10")
	f.scan(options{orderOption: byTime, timePattern: "$dt $hr", timeFormatter: "yyyyMMdd H", startOption: "2026-05-06 10:00"}).want("0|20260506|10")
	f.scan(options{orderOption: byTime}).fails(timeFormatter)
}

func TestConfined(t *testing.T) {
	f := newFixture(t)
	f.create("id int", "k string")
	outside := t.TempDir()
	inside := lake.Path(f.add("k=inside", "1\n"))
	f.add("k=bucket", "2\n", at("s3://lake/allowed/a"))
	f.add("k=disk", "3\n", at(outside))
	f.add("k=dots", "", at("s3://lake/allowed/../private"))
	f.add("k=prefix", "4\n", at("s3://lake/private"))
	link := lake.Path(f.add("k=link", "5\n"))
	must(t, os.Symlink(outside+"/000000_0", link+"/linked"))

	confine.Set(&confine.Policy{Allow: []string{inside, link, f.s3.Location("lake/allowed")}})
	defer confine.Set(nil)
	f.scan(nil, table.OneOf("k", "inside", "bucket")).want("2|bucket", "1|inside")
	for _, k := range []string{"disk", "dots", "prefix", "link"} {
		f.scan(nil, table.OneOf("k", "bucket", k)).fails("access denied")
	}
	columns := []table.Column{{Name: "id", Type: table.Int32.Of()}, {Name: "k", Type: table.Text.Of()}}
	for _, name := range []string{"t", "created"} {
		wantError(t, f.insert(columns, options{"table": name}, connector.Row{{}, {}}), "access denied")
	}
	if _, err := f.client.Table(t.Context(), "default", "created"); err == nil {
		t.Error("a table was created outside the allowed locations")
	}
}
