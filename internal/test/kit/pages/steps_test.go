package pages

import (
	"reflect"
	"strings"
	"testing"
)

func TestSteps(t *testing.T) {
	page := strings.ReplaceAll(`# Title

    weir agent
    psql -d weir

~~~sql
SELECT 1;
~~~

~~~text
1
~~~

## Left out

~~~
rm -r data
~~~

## Files

Write ~a/main.go~:

~~~go
# not a heading

    indented
~~~

This is only shown:

~~~go
shown()
~~~

~~~
$ go run .
hello
~~~
`, "~", "`")
	want := WalkThrough{
		Script: "weir agent\npsql -d weir\npsql -d weir -v ON_ERROR_STOP=1 <<'END'\nSELECT 1;\nEND\n" +
			"cat >a/main.go <<'END'\n# not a heading\n\n    indented\nEND\ngo run .\n",
		Output: []string{"1\n", "hello\n"},
	}
	if got, err := Steps(page, "Title", "Files"); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %q and the error %v, want %q", got, err, want)
	}
	if _, err := Steps(page, "Renamed"); err == nil {
		t.Error("a heading that the page lacks is accepted")
	}
}
