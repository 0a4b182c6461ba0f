package replica

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/table"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the golden files")

// row returns the values of a text, in which - is NULL and = is an unchanged value.
func row(text string) (values []Value) {
	for v := range strings.FieldsSeq(text) {
		switch v {
		case "-":
			values = append(values, Value{})
		case "=":
			values = append(values, Value{State: Unchanged})
		default:
			values = append(values, Value{Present, []byte(v)})
		}
	}
	return values
}

// loaded returns a tracker's table whose snapshot has one row.
func loaded(t *testing.T, j *Job) *Captured {
	t.Helper()
	tracker, err := NewTracker(j, "", nil)
	must(t, err)
	c, err := tracker.Define(&Definition{Name: Name{"sales", "orders"}, Dialect: "postgres", Key: []int{0}, Columns: []Column{
		{ID: 1, Name: "id", Type: table.Int64.Of(), Native: "bigint"}, {ID: 2, Name: "total", Type: decimal(10, 2)},
		{ID: 3, Name: "tags", Type: table.ArrayOf(table.Text.Of())}}})
	must(t, err)
	chunk := c.beginChunk(1)
	chunk.add(row("1 2.50 {a}"))
	chunk.end()
	return c
}

func prepare(t *testing.T, c *Captured, staging *memoryStaging) []byte {
	t.Helper()
	w := newTestWriter(t, c.tracker.Job, staging)
	records, _ := c.tracker.take()
	for some := range slices.Chunk(records, 100) {
		must(t, w.Write(&flow.Batch[Record]{Values: some}))
	}
	data, err := w.Prepare(flow.Barrier{})
	must(t, err)
	return data
}

// committed returns the rows that a target receives for a committable.
func committed(t *testing.T, j *Job, staging *memoryStaging, data []byte) (rows []string, _ error) {
	p, err := decodePrepared(data)
	if err != nil {
		return nil, err
	}
	set, err := j.newChangeSet([]*prepared{p})
	if err != nil {
		return nil, err
	}
	defer set.close()
	if err := set.load(t.Context(), staging, []*prepared{p}); err != nil {
		return nil, err
	}
	for _, c := range set.changes {
		err = errors.Join(err, set.each(c, func(*loadedRun) bool { return true }, func(b *Batch) error {
			for _, values := range b.Rows {
				text := map[Op]string{Insert: "insert", Upsert: "upsert", Update: "update", Delete: "delete", CopyNew: "copy"}[b.Op]
				for _, i := range b.Columns {
					text += fmt.Sprintf(" %s=%s", c.after.Columns[i].Name, values[i].Text)
				}
				rows = append(rows, text)
			}
			return nil
		}))
	}
	return rows, err
}

func golden(t *testing.T, name string, data []byte) []byte {
	t.Helper()
	if *rewrite {
		must(t, os.WriteFile("testdata/"+name, data, 0o600))
	}
	stored, err := os.ReadFile("testdata/" + name)
	must(t, err)
	if !bytes.Equal(stored, data) {
		t.Errorf("the format of %s has changed: got %q", name, data)
	}
	return stored
}

func TestStoredFormat(t *testing.T) {
	j := testJob(t, Options{})
	c := loaded(t, j)
	c.Insert(row("2 - {}"))
	must(t, errors.Join(c.Update(nil, row("2 3.00 =")), c.Update(nil, row("1 4.00 =")), c.Update(row("5 - -"), row("6 1.00 -"))))
	data := golden(t, "committable.msgpack", prepare(t, c, &memoryStaging{}))
	rows, err := committed(t, j, nil, data)
	want := []string{"copy id=1 total=2.50 tags={a}", "delete id=5", "upsert id=6 total=1.00 tags=", "insert id=2 total=3.00 tags={}",
		"update id=1 total=4.00"}
	must(t, err)
	if !slices.Equal(rows, want) {
		t.Errorf("got %q, want %q", rows, want)
	}

	state, err := c.tracker.State()
	must(t, err)
	encoded, err := msgpack.Marshal(&position{Log: []byte("log"), State: state, Bytes: 7})
	must(t, err)
	var at position
	must(t, msgpack.Unmarshal(golden(t, "position.msgpack", encoded), &at))
	restored, err := NewTracker(j, at.State, nil)
	must(t, err)
	if got := restored.tables[c.Name]; !got.Table.sameColumns(c.Table) || !got.Running || string(got.Cursor[0]) != "1" {
		t.Errorf("the restored table is %+v", got)
	}

	for i := range data { // No corruption may cause a panic.
		for _, b := range []byte{0, 1, 0x7f, 0xff} {
			_, _ = committed(t, j, &memoryStaging{files: make([][]byte, 256)}, slices.Concat(data[:i], []byte{b}, data[i+1:]))
		}
	}
}

func TestSeveralSegments(t *testing.T) {
	j, staging, random := testJob(t, Options{}), &memoryStaging{}, rand.NewChaCha8([32]byte{})
	c, want := loaded(t, j), []string{"copy id=1 total=2.50 tags={a}"}
	for i := range 1250 {
		large := make([]byte, 4<<10)
		_, _ = random.Read(large)
		c.Insert(row(fmt.Sprintf("%d - %x", 10+i, large)))
		want = append(want, fmt.Sprintf("insert id=%d total= tags=%x", 10+i, large))
	}
	rows, err := committed(t, j, staging, prepare(t, c, staging))
	must(t, err)
	if len(staging.files) != 3 || !slices.Equal(rows, want) {
		t.Errorf("got %d rows from %d files", len(rows), len(staging.files))
	}
}

// TestCommitOmitsTables checks the remedies for a table that the target rejects: its pending rows must not be committed again.
func TestCommitOmitsTables(t *testing.T) {
	data := prepare(t, loaded(t, testJob(t, Options{})), nil)
	for _, o := range []Options{{Except: []string{"sales.*"}}, {Resync: "sales.orders"}, {TableName: "raw_{table}"}} {
		if rows, err := committed(t, testJob(t, o), nil, data); rows != nil || err != nil {
			t.Errorf("%+v: got %q, %v", o, rows, err)
		}
	}
}
