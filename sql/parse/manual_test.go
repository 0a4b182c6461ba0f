package parse

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// statementPages has the parser for each page of the manual that describes statements.
var statementPages = map[string]func(string) error{
	"sql-statements.md": func(text string) error {
		_, err := Parse(text)
		return err
	},
	"sql-database-statements.md": func(text string) error {
		_, err := ParseCommands(text, nil)
		return err
	},
}

func fileText(t *testing.T, path string) string {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

// sourceWords returns the words that are string literals in the parser's source, and the pairs that it passes to takeAll.
func sourceWords(t *testing.T) (words []string) {
	t.Helper()
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	literals := regexp.MustCompile(`takeAll\("([a-z]+)", "([a-z]+)"|"([a-z]+)"`)
	for _, file := range files {
		for _, m := range literals.FindAllStringSubmatch(fileText(t, file), -1) {
			words = append(words, strings.ToUpper(strings.TrimSpace(strings.Join(m[1:], " "))))
		}
	}
	slices.Sort(words)
	return slices.Compact(words)
}

// statementOpenings returns the words with which a parser lets a statement begin, alone or after CREATE.
func statementOpenings(words []string, parse func(string) error) (openings []string) {
	accepts := func(text string) bool {
		var failure *Error
		return !errors.As(parse(text), &failure) || failure.Column > len(text)
	}
	for _, prefix := range []string{"", "CREATE "} {
		for _, w := range words {
			first, _, isPair := strings.Cut(w, " ")
			if accepts(prefix+w) && (!isPair || !accepts(prefix+first)) {
				openings = append(openings, prefix+w)
			}
		}
	}
	return openings
}

// TestManualListsStatements checks that each statement has a section with its syntax and an example that parses. It finds the
// statements by trying the parser's keywords, so a new statement fails the test until the manual describes it.
func TestManualListsStatements(t *testing.T) {
	entry := regexp.MustCompile("(?s)\n\n```\n(.*?)```\n.*?```sql\n(.*?)```\n")
	words := sourceWords(t)
	var syntax strings.Builder
	var openings []string
	for page, parse := range statementPages {
		openings = append(openings, statementOpenings(words, parse)...)
		for _, section := range strings.Split(fileText(t, "../../docs/reference/"+page), "\n##")[1:] {
			heading, _, _ := strings.Cut(section, "\n")
			m := entry.FindStringSubmatch(section)
			if m == nil {
				t.Errorf("%s:%s lacks its syntax or an example", page, heading)
				continue
			}
			syntax.WriteString(m[1])
			if err := parse(m[2]); err != nil {
				t.Errorf("%s:%s: %v", page, heading, err)
			}
		}
	}
	if len(openings) < 70 {
		t.Errorf("found only the statements %q", openings)
	}
	for _, opening := range openings {
		// The first word begins a line, where it may be optional or one of several alternatives.
		line := `(?m)^[{\[]?([A-Z ]+ \| )*` + strings.ReplaceAll(opening, " ", `\b.*\b`) + `\b`
		if !regexp.MustCompile(line).MatchString(syntax.String()) {
			t.Errorf("neither sql-statements.md nor sql-database-statements.md in docs/reference has the syntax of %s", opening)
		}
	}
}
