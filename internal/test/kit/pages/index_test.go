package pages

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestIndex checks that docs/README.md has one row with a description for each page. The formats have their own index.
func TestIndex(t *testing.T) {
	docs := filepath.Join(root, "docs")
	index, err := os.ReadFile(filepath.Join(docs, "README.md"))
	if err != nil {
		t.Fatal(err)
	}
	rows := map[string]int{}
	for _, row := range regexp.MustCompile(`(?m)^\| \[[^]]+\]\(([^)]+)\) \| \S.* \|$`).FindAllStringSubmatch(string(index), -1) {
		rows[row[1]]++
	}
	for _, file := range manual(t) {
		page, inDocs := strings.CutPrefix(filepath.ToSlash(file), filepath.ToSlash(docs)+"/")
		isFormat := strings.HasPrefix(page, "format/") && page != "format/README.md"
		if !inDocs || isFormat || page == "README.md" {
			continue
		}
		if rows[page] != 1 {
			t.Errorf("docs/README.md has %d rows for %s, and needs one: | [Title](%s) | Subject |", rows[page], page, page)
		}
	}
}
