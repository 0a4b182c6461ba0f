package main

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/weirflow/weir/internal/base/lazyregexp"
	"github.com/weirflow/weir/sql/session"
)

// completer implements tab completion.
type completer struct {
	session  *session.Session
	database *databaseSession // if set, it replaces the session
	say      func(string)
	before   string              // the statement's earlier lines
	known    map[string][]string // cached columns, by table
	last     string              // the input at the last Tab; a second Tab lists the candidates
}

// complete is called for each key, and handles only Tab.
func (c *completer) complete(ctx context.Context, line string, pos int, key rune) (string, int, bool) {
	if key != '\t' {
		c.last = ""
		return "", 0, false
	}
	before := line[:pos]
	word, end := "", " "
	var all []string
	if quote := strings.LastIndexByte(before, '\''); strings.Count(before, "'")%2 == 1 {
		word, end = before[quote+1:], "'"
		all = files(word)
	} else {
		word = before[strings.LastIndexFunc(before, func(r rune) bool {
			return r != '_' && r != '\\' && (r < '0' || r > '9') && (r|0x20 < 'a' || r|0x20 > 'z')
		})+1:]
		all = c.words(ctx, line, word)
	}
	if len(all) == 0 {
		return line, pos, true
	}
	common := all[0]
	for _, w := range all[1:] {
		for !strings.HasPrefix(strings.ToLower(w), strings.ToLower(common)) || !utf8.ValidString(common) {
			common = common[:len(common)-1]
		}
	}
	if len(all) == 1 && !strings.HasSuffix(common, "/") && !strings.HasSuffix(common, "(") {
		common += end
	}
	if len(common) <= len(word) {
		if c.last == before && len(all) > 1 {
			c.say(strings.Join(all[:min(len(all), 60)], "  ") + "\n")
		}
		c.last = before
		return line, pos, true
	}
	line = before[:len(before)-len(word)] + common + line[pos:]
	return line, pos - len(word) + len(common), true
}

// files returns the paths that start with a prefix. Directories end with a slash.
func files(prefix string) []string {
	found, _ := filepath.Glob(strings.NewReplacer("*", `\*`, "?", `\?`, "[", `\[`).Replace(prefix) + "*")
	for i, f := range found {
		if info, err := os.Stat(f); err == nil && info.IsDir() {
			found[i] += "/"
		}
	}
	return found
}

var tablesIn = lazyregexp.New(`(?i)\b(?:from|join|into|describe|\\d)\s+('[^']+'|[a-z_][a-z0-9_.]*)`)

// words returns the keywords, functions, tables and columns that start with a prefix.
func (c *completer) words(ctx context.Context, line, prefix string) []string {
	if prefix == "" {
		return nil
	}
	var all []string
	add := func(names []string, end string) {
		for _, n := range names {
			if len(n) >= len(prefix) && strings.EqualFold(n[:len(prefix)], prefix) {
				all = append(all, n+end)
			}
		}
	}
	add(c.tables(ctx), "")
	for _, m := range tablesIn.FindAllStringSubmatch(c.before+" "+line, 20) {
		add(c.columns(ctx, m[1]), "")
	}
	keywords := session.Keywords()
	if prefix != strings.ToLower(prefix) {
		for i, k := range keywords {
			keywords[i] = strings.ToUpper(k)
		}
	}
	add(keywords, "")
	if len(all) == 0 {
		add(session.Functions(), "(")
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// tables returns the names of the tables and views.
func (c *completer) tables(ctx context.Context) []string {
	if c.database == nil {
		return c.session.Names()
	}
	if c.known == nil {
		c.known = c.database.columns(ctx)
	}
	return slices.Collect(maps.Keys(c.known))
}

// columns returns the columns of a table or a path.
func (c *completer) columns(ctx context.Context, name string) []string {
	if all, known := c.known[name]; known || c.database != nil {
		return all
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	var all []string
	if s, err := session.Parse("describe " + name); err == nil && len(s) == 1 {
		if d, ok := s[0].(*session.Describe); ok {
			columns, _ := c.session.Columns(ctx, d) // An unknown table has no columns.
			for _, column := range columns {
				all = append(all, column.Name)
			}
		}
	}
	if c.known == nil {
		c.known = map[string][]string{}
	}
	c.known[name] = all
	return all
}
