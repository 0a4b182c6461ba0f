package pages

import (
	"fmt"
	"regexp"
	"strings"
)

var (
	// parts matches a heading, a fenced block with its language, an indented block, or a line of prose.
	parts    = regexp.MustCompile("(?m)^#+ (.*)\n|^```(\\w*)\n((?s:.*?))^```\n|^\n((?:    .*\n)+)|^.+\n")
	indent   = regexp.MustCompile(`(?m)^    `)
	fileName = regexp.MustCompile("`([\\w/]+\\.(?:go|jsonl|csv))`")
)

// WalkThrough is what a page tells its reader to type.
type WalkThrough struct {
	Script string   // for Bash
	Output []string // the blocks of output that the page shows, in order
}

// Steps returns the walk-through in the sections of a page that have these headings. A section ends at the next
// heading of any level. Its blocks mean the following:
//
//   - A block without a language is commands. If it begins with "$ ", the lines without that prompt are their output.
//   - A block of sql is the input of the latest command that begins with psql, and a block of text is its output.
//   - Any other block is a file, if the line of prose before it names one as code.
func Steps(page string, headings ...string) (WalkThrough, error) {
	var w WalkThrough
	var prose, psql string
	unseen := map[string]bool{}
	for _, h := range headings {
		unseen[h] = true
	}
	inside := false
	for _, m := range parts.FindAllStringSubmatch(page, -1) {
		heading, language, block := m[1], m[2], m[3]+indent.ReplaceAllString(m[4], "")
		switch {
		case heading != "":
			inside = unseen[heading]
			delete(unseen, heading)
		case !inside:
		case block == "":
			prose = m[0]
		case language == "" && strings.HasPrefix(block, "$ "):
			w.addTranscript(block)
		case language == "":
			w.Script += block
			if at := strings.LastIndex("\n"+block, "\npsql "); at >= 0 {
				psql, _, _ = strings.Cut(block[at:], "\n")
			}
		case language == "sql":
			w.Script += psql + " -v ON_ERROR_STOP=1" + hereDocument(block)
		case language == "text":
			w.Output = append(w.Output, block)
		case fileName.MatchString(prose):
			w.Script += "cat >" + fileName.FindStringSubmatch(prose)[1] + hereDocument(block)
		}
	}
	for h := range unseen {
		return w, fmt.Errorf("the page has no heading %q", h)
	}
	return w, nil
}

func (w *WalkThrough) addTranscript(block string) {
	output := ""
	for line := range strings.Lines(block) {
		if command, ok := strings.CutPrefix(line, "$ "); ok {
			w.Script += command
		} else {
			output += line
		}
	}
	w.Output = append(w.Output, output)
}

func hereDocument(text string) string { return " <<'END'\n" + text + "END\n" }
