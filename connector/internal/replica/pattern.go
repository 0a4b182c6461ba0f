package replica

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// pattern selects tables, as in pg_dump: * matches any characters and ? one, a dot follows the schema, and double quotes make
// these three literal. Unlike there, case always matters.
type pattern struct {
	text          string
	schema, table *regexp.Regexp
	literal       bool
}

func parsePattern(text, defaultSchema string) (pattern, error) {
	p := pattern{text: text, literal: true}
	parts := []string{""}
	quoted := false
	for i, r := range text {
		last := &parts[len(parts)-1]
		switch {
		case r == '"':
			if quoted = !quoted; quoted && i > 0 && text[i-1] == '"' {
				*last += `"`
			}
		case !quoted && r == '.':
			parts = append(parts, "")
		case !quoted && r == '*':
			*last = *last + ".*"
			p.literal = false
		case !quoted && r == '?':
			*last = *last + "."
			p.literal = false
		default:
			*last += regexp.QuoteMeta(string(r))
		}
	}
	if len(parts) == 1 {
		parts = slices.Insert(parts, 0, regexp.QuoteMeta(defaultSchema))
	}
	if quoted || len(parts) > 2 || slices.Contains(parts, "") {
		return p, fmt.Errorf("the pattern %q is invalid: write table or schema.table, with * for any characters and ? for one", text)
	}
	var err error
	if p.schema, err = regexp.Compile("^(?s:" + parts[0] + ")$"); err == nil {
		p.table, err = regexp.Compile("^(?s:" + parts[1] + ")$")
	}
	return p, err
}

func (p pattern) matches(n Name) bool {
	return p.schema.MatchString(n.Schema) && p.table.MatchString(n.Table)
}

type patterns []pattern

func parsePatterns(texts []string, defaultSchema string) (all patterns, _ error) {
	for _, text := range texts {
		p, err := parsePattern(text, defaultSchema)
		if err != nil {
			return nil, err
		}
		all = append(all, p)
	}
	return all, nil
}

func (all patterns) match(n Name) bool {
	return slices.ContainsFunc(all, func(p pattern) bool { return p.matches(n) })
}

// SplitPatterns splits a list of patterns at the commas outside double quotes.
func SplitPatterns(list string) []string { return splitUnquoted(list, ',') }

func splitUnquoted(list string, separator rune) (texts []string) {
	quoted := false
	separates := func(r rune) bool {
		quoted = quoted != (r == '"')
		return r == separator && !quoted
	}
	start := 0
	for i, r := range list + "," {
		if separates(r) || i == len(list) {
			if text := strings.TrimSpace(list[start:i]); text != "" {
				texts = append(texts, text)
			}
			start = i + 1
		}
	}
	return texts
}

// patternOf returns the pattern that matches only one table.
func patternOf(n Name) string { return literalPattern(n.Schema) + "." + literalPattern(n.Table) }

func literalPattern(s string) string {
	if !strings.ContainsAny(s, `*?.," `) {
		return s
	}
	return `"` + strings.ReplaceAll(s, `"`, `""`) + `"`
}
