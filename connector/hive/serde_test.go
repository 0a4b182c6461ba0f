//go:build integration

package hive

import (
	"encoding/json"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/internal/format/jsonrow"
	"github.com/weirflow/weir/internal/format/metastore"
	"github.com/weirflow/weir/table"
)

// agreeWithHive compares the rows of the table's only file with those that Hive's LazySimpleSerDe reads.
func (f *fixture) agreeWithHive(rows int) {
	t, jars := f.t, os.Getenv("WEIR_HIVE_JARS")
	if jars == "" {
		t.Fatal("WEIR_HIVE_JARS is not set; make integration sets it")
	}
	own, err := f.client.Table(t.Context(), "default", "t")
	must(t, err)
	files, _ := filepath.Glob(lake.Path(own.Location) + "/[a-z]*")
	var names, types []string
	for _, c := range own.Columns {
		names, types = append(names, c.Name), append(types, c.Type)
	}
	args := []string{"-XX:TieredStopAtLevel=1", "-cp", jars + "/*", "testdata/ReadText.java", files[0], "columns=" + strings.Join(names, ","),
		"columns.types=" + strings.Join(types, ":")}
	for name, value := range own.SerDeParameters {
		args = append(args, name+"="+value)
	}
	java := exec.CommandContext(t.Context(), "java", args...)
	java.Stderr = os.Stderr
	out, err := java.Output()
	must(t, err)

	s := f.scan(options{"bad-values": "null"})
	_, err = s.poll()
	must(t, err)
	data, _ := os.ReadFile(files[0])
	lines, theirs, n := strings.Split(string(data), "\n"), strings.Split(string(out), "\n"), 0
	for _, c := range s.chunks {
		for row := range c.Rows {
			ours, err := jsonrow.NewEncoder(s.columns).Append(nil, &c, row)
			var got, want any
			if err != nil || json.Unmarshal(ours, &got) != nil || json.Unmarshal([]byte(theirs[n]), &want) != nil || !gocmp.Equal(got, want) {
				t.Fatalf("%q is read as\n%s, but Hive reads\n%s (%v)", lines[n], ours, theirs[n], err)
			}
			n++
		}
	}
	if n != rows {
		t.Errorf("%d rows were read, want %d", n, rows)
	}
}

func TestTextAsHiveReadsIt(t *testing.T) {
	f, r := newFixture(t), rand.New(rand.NewPCG(1, 2))
	f.create("s string; i int; a array<string>; m map<string,array<int>>; r struct<x:boolean,y:string>; z string", "", func(t *metastore.Table) {
		t.SerDeParameters = options{"field.delim": ",", "collection.delim": "|", "mapkey.delim": "58", "escape.delim": `\`}
	})
	tokens := []string{",", ",", ",", ",", "|", "|", ":", "\x04", `\N`, `\,`, `\\`, `\n`, `\|`, "1", "-23", "4.5", "é", "TRUE", "k"}
	var text strings.Builder
	for range 3000 {
		for range r.IntN(20) {
			text.WriteString(tokens[r.IntN(len(tokens))])
		}
		text.WriteByte('\n')
	}
	f.put(f.table.Location, "data", text.String())
	f.agreeWithHive(3000)
}

func TestHiveReadsWrittenText(t *testing.T) {
	f := newFixture(t)
	var columns []table.Column
	for i, typ := range []string{"string", "bigint", "double", "decimal(9,2)", "boolean", "date", "timestamp"} {
		columns = append(columns, table.Column{Name: string(rune('a' + i)), Type: metastore.ParseType(typ)})
	}
	row := func(text string) connector.Row {
		return connector.Row{{Text: text}, {Integer: -7}, {Float: 1.5e-20}, {Text: "-1.50"}, {Integer: 1}, {Integer: -400}, {Integer: 1_778_050_800_123_456}}
	}
	nulls := connector.Row{{Null: true}, {Null: true}, {Null: true}, {Null: true}, {Null: true}, {Null: true}, {Null: true}}
	must(t, f.insert(columns, options{"hive.storage.file-format": "textfile"}, row("a\x01b\x02\r\né"), row(`\N`), row(""), nulls))
	const rest = "|-7|1.5e-20|-1.50|true|1968-11-27|2026-05-06 07:00:00.123456"
	f.scan(nil).want("a\x01b\x02\r\né"+rest, `\N`+rest, rest, "NULL|NULL|NULL|NULL|NULL|NULL|NULL")
	f.agreeWithHive(4)
}
