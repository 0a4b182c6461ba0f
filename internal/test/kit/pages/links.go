package pages

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

var (
	links    = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	headings = regexp.MustCompile(`(?m)^#+ +(.*)$`)
	fences   = regexp.MustCompile("(?ms)^```.*?^```$")
	noAnchor = regexp.MustCompile(`[^\p{L}\p{N} _-]+`)
)

// Dead are the links of a page that lead to no file, or to no heading of one.
func Dead(file string) ([]string, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	var dead []string
	for _, m := range links.FindAllStringSubmatch(fences.ReplaceAllString(string(text), ""), -1) {
		to, heading, _ := strings.Cut(m[1], "#")
		if strings.Contains(to, "://") || strings.HasPrefix(to, "mailto:") {
			continue
		}
		target := file
		if to != "" {
			target = filepath.Join(filepath.Dir(file), to)
		}
		if _, err := os.Stat(target); err != nil {
			dead = append(dead, fmt.Sprintf("%s: %s is not there", file, m[1]))
			continue
		}
		if heading != "" && strings.HasSuffix(target, ".md") {
			there, err := hasHeading(target, heading)
			if err != nil {
				return nil, err
			}
			if !there {
				dead = append(dead, fmt.Sprintf("%s: %s has no heading #%s", file, target, heading))
			}
		}
	}
	return dead, nil
}

// Near are the files that a reader of a page reaches with that many clicks or fewer, by their paths.
func Near(file string, clicks int) ([]string, error) {
	all := []string{file}
	for begin := 0; clicks > 0; clicks-- {
		end := len(all)
		for _, from := range all[begin:end] {
			if filepath.Ext(from) != ".md" {
				continue
			}
			text, err := os.ReadFile(from)
			if err != nil {
				return nil, err
			}
			for _, m := range links.FindAllStringSubmatch(fences.ReplaceAllString(string(text), ""), -1) {
				to, _, _ := strings.Cut(m[1], "#")
				if to = filepath.Join(filepath.Dir(from), to); !strings.Contains(m[1], "://") && !slices.Contains(all, to) {
					all = append(all, to)
				}
			}
		}
		begin = end
	}
	return all, nil
}

// hasHeading looks for a heading by the anchor that GitHub gives it.
func hasHeading(file, anchor string) (bool, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return false, err
	}
	for _, m := range headings.FindAllStringSubmatch(fences.ReplaceAllString(string(text), ""), -1) {
		if strings.ReplaceAll(noAnchor.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-") == anchor {
			return true, nil
		}
	}
	return false, nil
}
