//go:build integration

package pgwire

import (
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"strings"
	"testing"
)

// grammar has the alternatives of each rule in testdata/random.grammar, which describes its own syntax.
type grammar map[string][]string

func readGrammar(t *testing.T) grammar {
	g := grammar{}
	var rules []string
	for line := range strings.Lines(string(must(os.ReadFile("testdata/random.grammar"))(t))) {
		line = strings.TrimSpace(line)
		if names, ok := strings.CutPrefix(line, "== "); ok {
			rules = strings.Fields(names)
		} else if line != "" && line[0] != '#' {
			for _, rule := range rules {
				typ, _, _ := strings.Cut(rule, ".")
				g[rule] = append(g[rule], strings.Split(strings.ReplaceAll(line, "TYPE", typ), " ; ")...)
			}
		}
	}
	return g
}

// sample is generated SQL, in which the literals that may be parameters are between « and ».
type sample struct {
	text string
	// parts are its expressions over the table t. Each follows its own parts.
	parts []string
}

var (
	ruleReference = regexp.MustCompile(`<[a-z][a-z0-9_.]*>`)
	parameter     = regexp.MustCompile(`«[^»]*»`)
)

// generate expands a rule, and nests expressions up to a depth.
func (g grammar) generate(r *rand.Rand, rule string, depth int) (s sample) {
	isType := g[rule+".leaf"] != nil
	if isType {
		if depth <= 0 {
			rule += ".leaf"
		}
		depth -= 1 + r.IntN(2)
	}
	if g[rule] == nil {
		panic("the grammar has no rule " + rule)
	}
	s.text = ruleReference.ReplaceAllStringFunc(g[rule][r.IntN(len(g[rule]))], func(reference string) string {
		part := g.generate(r, strings.Trim(reference, "<>"), depth)
		s.parts = append(s.parts, part.parts...)
		return part.text
	})
	if isType {
		s.parts = append(s.parts, s.text)
		s.text = "(" + s.text + ")"
	}
	return s
}

// withLiterals returns the text of a sample without parameters.
func withLiterals(text string) string { return strings.NewReplacer("«", "", "»", "").Replace(text) }

// withParameters returns the text of a sample with parameters, and their values.
func withParameters(text string) (_ string, values [][]byte) {
	text = parameter.ReplaceAllStringFunc(text, func(literal string) string {
		var value []byte
		if literal != "«NULL»" {
			value = []byte(strings.Trim(literal, "«'»"))
		}
		values = append(values, value)
		return fmt.Sprint("$", len(values))
	})
	return text, values
}
