package function

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/weirflow/weir/flow/jsonvalue"
	"github.com/weirflow/weir/table"
)

func randomJSON(r *rand.Rand, depth int) string {
	scalars := []string{`"a"`, `"b"`, `"\u0061"`, `""`, `"\ud800\n"`, "\"\xff\"", "null", "true", "0", "-1.50e+3"}
	if depth == 0 {
		return scalars[r.IntN(len(scalars))]
	}
	brackets := []string{"[]", "{}"}[r.IntN(2)]
	parts := make([]string, r.IntN(4))
	for i := range parts {
		parts[i] = randomText(r, 1, " ") + randomJSON(r, r.IntN(depth)) + randomText(r, 1, "\n")
		if brackets == "{}" {
			parts[i] = scalars[r.IntN(5)] + ":" + parts[i]
		}
	}
	return brackets[:1] + strings.Join(parts, ",") + brackets[1:]
}

// TestJSONReader compares validation, elements and members with the general code, also for damaged documents.
func TestJSONReader(t *testing.T) {
	r := rand.New(rand.NewPCG(63, 9))
	parse := ParserOf(table.JSON.Of())
	to := table.NewVector(table.InTexts, 1)
	var reader JSONReader
	for range 30_000 {
		s := randomJSON(r, r.IntN(4))
		if at := r.IntN(2 * len(s)); at < len(s) {
			s = s[:at] + randomText(r, 1, ",", `"`, `\`, "0", "]", "}", "\t", "\x00", ".") + s[at+r.IntN(2):]
		}
		if err := parse(&to, 0, s); (err == nil) != json.Valid([]byte(s)) {
			t.Fatalf("the cast of %q has the error %v", s, err)
		}
		var want []json.RawMessage
		isArray := json.Unmarshal([]byte(s), &want) == nil && want != nil
		if got, err := reader.Elements(s); (err == nil) != isArray || fmt.Sprint(got) != fmt.Sprint(want) {
			t.Fatalf("%q has the elements %q (%v), want %q", s, got, err, want)
		}
		members := map[string]string{}
		jsonvalue.EachMember([]byte(s), func(key string, value []byte) { members[key] = string(value) })
		for _, key := range []string{"a", "b"} {
			if got := reader.member([]byte(s), key); string(got) != members[key] {
				t.Fatalf("%q has %q under %s, want %q", s, got, key, members[key])
			}
		}
	}
}
