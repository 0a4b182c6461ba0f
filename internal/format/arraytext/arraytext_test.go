package arraytext

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/weirflow/weir/table"
)

func TestAgreesWithPackageTable(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	parts := []string{"", "a", "12", "NULL", "nUll", "é", "\u00a0", "\xff", ",", "{", "}", `"`, `\`, " ", "\t", "\r", "\n", "\v", "\f"}
	part := func() string { return parts[r.IntN(1+r.IntN(len(parts)))] }
	var got []table.Element
	for range 50_000 {
		all := make([]table.Element, r.IntN(4))
		for i := range all {
			all[i] = table.Element{Text: part() + part(), Null: r.IntN(8) == 0}
		}
		text := table.ArrayText(all)
		if b := Append([]byte("x"), all); string(b) != "x"+text {
			t.Fatalf("%v is written as %q, want %q", all, b[1:], text)
		}
		at := r.IntN(len(text))
		for _, s := range []string{text, text[:at] + part() + text[at+r.IntN(2):]} {
			var err error
			got, err = Parse(got, s)
			if want, wantErr := table.Elements(s); !slices.Equal(got, want) || fmt.Sprint(err) != fmt.Sprint(wantErr) {
				t.Fatalf("%q is read as %v (%v), want %v (%v)", s, got, err, want, wantErr)
			}
		}
	}
}
