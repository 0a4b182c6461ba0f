package graph

import (
	"testing"

	"github.com/vmihailenco/msgpack/v5"
)

// A release that knows no stored plans must reject a checkpoint that has them, and only such a checkpoint.
func TestSQLRaisesTheFormVersion(t *testing.T) {
	for version, g := range map[int]*Graph{1: {}, 2: {SQL: &SQL{Plans: []byte("plans"), Base: []byte("not stored")}}} {
		data, err := Marshal(g)
		if err != nil {
			t.Fatal(err)
		}
		var f form
		if err := msgpack.Unmarshal(data, &f); err != nil || f.Version != version {
			t.Errorf("got version %d, %v; want %d", f.Version, err, version)
		}
		read, err := Unmarshal(data)
		if err != nil || string(read.StoredPlans()) != string(g.StoredPlans()) || read.SQL != nil && read.SQL.Base != nil {
			t.Errorf("version %d is read as %+v, %v", version, read, err)
		}
	}
}
