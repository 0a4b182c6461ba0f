package iceberg

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/table"
)

// TestForm pins what docs/format/iceberg.md describes: checkpoints are made of it.
func TestForm(t *testing.T) {
	id := int64(3)
	for _, c := range []struct {
		v    any
		want string
	}{
		{&prepared{Data: []byte("d"), Table: "u"}, "map[data:[100] table:u]"},
		{&prepared{Data: []byte("d"), Deletes: []byte("e"), Spec: 1, Changes: 2, After: map[string]int64{"0": 7}}, "map[after:map[0:7] changes:2 data:[100] deletes:[101] spec:1 table:]"},
		{&prepared{Table: "u", Dir: "d"}, "map[dir:d table:u]"},
		{&sinkState{Name: "t", Table: "u", Columns: fieldIDs{"n": 1}, Snapshot: 3, Sequence: 2},
			"map[columns:map[n:1] name:t sequence:2 snapshot:3 table:u]"},
		{&found{Begun: true, Sequence: 2, Table: "u", Columns: fieldIDs{"n": 1}, Version: table.Version{ID: "3"}},
			"map[begun:true columns:map[n:1] sequence:2 table:u version:map[after:<nil> id:3]]"},
		{&note{Table: "u", Columns: map[int32]string{1: "n"}}, "map[columns:map[1:n] table:u]"},
		{&note{Columns: map[int32]string{1: "n"}}, "map[columns:map[1:n]]"},
		{&note{Columns: map[int32]string{1: "n"}, Names: map[string]string{"m": "n"}, Snapshot: 1, Sequence: 2, Partition: "0", Path: "p"},
			"map[columns:map[1:n] names:map[m:n] partition:0 path:p sequence:2 snapshot:1]"},
		{&found{Begun: true, ID: &id, Version: table.Version{ID: "3", After: table.Position{"0": "7"}}}, "map[begun:true id:3 version:map[after:map[0:7] id:3]]"},
	} {
		b, err := msgpack.Marshal(c.v)
		no(t, err)
		d := msgpack.NewDecoder(bytes.NewReader(b))
		d.SetMapDecoder(func(d *msgpack.Decoder) (any, error) { return d.DecodeUntypedMap() })
		m, err := d.DecodeInterface()
		no(t, err)
		if got := fmt.Sprint(m); got != c.want {
			t.Errorf("got %s, want %s", got, c.want)
		}
	}
}
