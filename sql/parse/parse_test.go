package parse

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

// TestPrint wants a printed tree to be parsed to the same tree, and to print as it was.
func TestPrint(t *testing.T) {
	for line := range strings.Lines(read(t, "testdata/valid.sql")) {
		if line = strings.TrimSpace(line); line != "" && !strings.HasPrefix(line, "--") {
			again(t, line)
		}
	}
}

// TestOfOthers parses the queries that Flink runs in the benchmarks.
func TestOfOthers(t *testing.T) {
	files, _ := filepath.Glob("../../bench/peers/flink/sql/*.sql")
	if len(files) < 22 {
		t.Fatalf("%d texts", len(files))
	}
	for _, f := range files {
		again(t, read(t, f))
	}
}

func read(t *testing.T, name string) string {
	t.Helper()
	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func again(t testing.TB, text string) {
	t.Helper()
	trees, err := Parse(text)
	if err != nil {
		t.Errorf("%s\n%v", text, err)
		return
	}
	for _, tree := range trees {
		printed := Print(tree)
		second, err := Parse(printed)
		if err != nil && strings.Contains(err.Error(), "levels deep") {
			continue // by the brackets that it is printed with
		}
		if err != nil || len(second) != 1 {
			t.Errorf("%s\nis printed as %s\n%v", text, printed, err)
			return
		}
		forget(reflect.ValueOf(tree))
		forget(reflect.ValueOf(second[0]))
		if !reflect.DeepEqual(tree, second[0]) {
			t.Errorf("%s\nis printed as %s\nwhich is %s", text, printed, Print(second[0]))
		}
	}
}

// forget clears all places, which differ in a printed text.
func forget(v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		if !v.IsNil() {
			forget(v.Elem())
		}
	case reflect.Slice:
		for i := range v.Len() {
			forget(v.Index(i))
		}
	case reflect.Struct:
		if v.Type() == reflect.TypeFor[Place]() {
			v.SetZero()
			return
		}
		for i := range v.NumField() {
			forget(v.Field(i))
		}
	}
}

// TestErrors has texts with a mistake, and the message for each behind an arrow.
func TestErrors(t *testing.T) {
	for line := range strings.Lines(read(t, "testdata/errors.txt")) {
		text, want, found := strings.Cut(strings.TrimSpace(line), " → ")
		if !found {
			continue
		}
		_, err := Parse(strings.ReplaceAll(text, `\n`, "\n"))
		if err == nil || err.Error() != want {
			t.Errorf("%s\n%v\nwant %s", text, err, want)
		}
	}
}

func TestBounds(t *testing.T) {
	for want, text := range map[string]string{
		"levels deep":     "select " + strings.Repeat("(", 100_000) + "1",
		"levels deep ":    "select " + strings.Repeat("- ", 100_000) + "1",
		"levels deep  ":   "select " + strings.Repeat("(select ", 100_000),
		"levels deep   ":  strings.Repeat("(", 100_000) + "select 1",
		"operators":       "select 1" + strings.Repeat("+1", 100_000),
		"the limit is":    "select '" + strings.Repeat("x", MaxSize) + "'",
		"not valid UTF-8": "select '\xff'",
		"too many":        "select 1::int" + strings.Repeat("[]", 1000),
	} {
		if _, err := Parse(text); err == nil || !strings.Contains(err.Error(), strings.TrimSpace(want)) {
			t.Errorf("%.40s: %v, want %q", text, err, want)
		}
	}
	again(t, "select 1"+strings.Repeat("+1", 5000))
}

func FuzzParse(f *testing.F) {
	for _, name := range []string{"testdata/valid.sql", "testdata/errors.txt"} {
		b, err := os.ReadFile(name)
		if err != nil {
			f.Fatal(err)
		}
		for line := range strings.Lines(string(b)) {
			f.Add(line)
		}
	}
	f.Fuzz(func(t *testing.T, text string) {
		if _, err := Parse(text); err == nil {
			again(t, text)
		}
	})
}
