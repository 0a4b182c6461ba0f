package dbrow

import (
	"reflect"
	"strings"
	"testing"
	"unsafe"
)

// TestTexts: what is kept is right, whatever comes later.
func TestTexts(t *testing.T) {
	var in Texts
	var kept []string
	b := []byte("0123456789")
	for i := range 10_000 {
		b[0] = byte('a' + i%26)
		kept = append(kept, in.Keep(b[:i%11]))
	}
	for i, s := range kept {
		if len(s) != i%11 || len(s) > 0 && s[0] != byte('a'+i%26) {
			t.Fatalf("text %d is %q", i, s)
		}
	}
}

// TestTables: records with a pointer for each table, and rows with fields of all kinds.
func TestTables(t *testing.T) {
	type base struct{ ID int64 }
	type order struct {
		base
		Note *string `db:"remark"`
		Skip int     `db:"-"`
	}
	type shop struct {
		Orders *order
		People *base `db:"sales.people"`
	}
	names, tables, err := Tables(reflect.TypeFor[shop](), "db")
	if err != nil || strings.Join(names, " ") != "orders sales.people" || strings.Join(Columns(tables[0].Fields), " ") != "id remark" {
		t.Fatal(names, tables, err)
	}
	var record shop
	row := tables[0].In(unsafe.Pointer(&record))
	for i, f := range tables[0].Fields {
		p, kind := PlaceOf(tables[0].Row, f)
		at := p.In(row)
		if kind.Kind() == reflect.String {
			*(*string)(at) = "x"
		} else if err := Signed(kind)(at, int64(7+i)); err != nil {
			t.Error(err)
		}
	}
	if o := record.Orders; record.People != nil || o.ID != 7 || *o.Note != "x" {
		t.Errorf("%+v", o)
	}
	for want, bad := range map[string]reflect.Type{"is not a struct": reflect.TypeFor[int](), "not a pointer": reflect.TypeFor[order](), "no exported field": reflect.TypeFor[struct{ A *struct{} }]()} {
		if _, _, err := Tables(bad, "db"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: %v", bad, err)
		}
	}
}

func TestNumbersThatDoNotFit(t *testing.T) {
	var small int8
	var natural uint8
	for _, err := range []error{Signed(reflect.TypeFor[int8]())(unsafe.Pointer(&small), 128), Unsigned(reflect.TypeFor[int8]())(unsafe.Pointer(&small), 1<<63),
		Signed(reflect.TypeFor[uint8]())(unsafe.Pointer(&natural), -1), Unsigned(reflect.TypeFor[uint8]())(unsafe.Pointer(&natural), 256)} {
		if err == nil {
			t.Error("it was taken")
		}
	}
	if small != 0 || natural != 0 {
		t.Error(small, natural)
	}
}
