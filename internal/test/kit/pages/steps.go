package pages

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
)

var (
	// parts matches a heading, a fenced block with its language, an indented block, or a line of prose.
	parts = regexp.MustCompile("(?m)^#+ (.*)\n|^```(\\w*)\n((?s:.*?))^```\n|^\n((?:    .*\n)+)|^.+\n")
	// session matches a command that starts psql interactively.
	session  = regexp.MustCompile(`(?m)^psql [^"\n]*$`)
	indent   = regexp.MustCompile(`(?m)^    `)
	fileName = regexp.MustCompile("`([\\w/]+\\.(?:go|py|jsonl|csv))`")
)

// WalkThrough is what a page tells its reader to type.
type WalkThrough struct {
	Script string   // for Bash
	Output []string // the blocks of output that the page shows, in order
}

// Steps returns the walk-through in the sections of a page that have these headings, or in the whole page if there are none.
// A section ends at the next heading of any level. Its blocks mean the following:
//
//   - A block without a language is commands. If it begins with "$ ", the lines without that prompt are their output.
//   - A block of sql is the input of the latest interactive psql, and a block of text is its output.
//   - Any other block is a file, if the line of prose before it names one as code.
//   - A block after the comment <!-- repeat --> waits for background work. It becomes the shell function attempt, and the
//     next block of text becomes the input of the command repeat, which the caller defines.
func Steps(page string, headings ...string) (WalkThrough, error) {
	var w WalkThrough
	var prose, psql string
	unseen := map[string]bool{}
	for _, h := range headings {
		unseen[h] = true
	}
	inside := false
	repeatFrom := -1 // an offset in the script
	for _, m := range parts.FindAllStringSubmatch(page, -1) {
		heading, language, block := m[1], m[2], m[3]+indent.ReplaceAllString(m[4], "")
		switch {
		case heading != "":
			inside = unseen[heading] || len(headings) == 0
			delete(unseen, heading)
		case !inside:
		case m[0] == "<!-- repeat -->\n":
			repeatFrom = len(w.Script)
		case block == "":
			prose = m[0]
		case language == "" && strings.HasPrefix(block, "$ "):
			w.addTranscript(block)
		case language == "":
			w.Script += block
			psql = cmp.Or(session.FindString(block), psql)
		case language == "sql":
			w.Script += psql + " -v ON_ERROR_STOP=1" + hereDocument(block)
		case language == "text":
			w.Output = append(w.Output, block)
			if repeatFrom >= 0 {
				w.Script = w.Script[:repeatFrom] + "attempt() {\n" + w.Script[repeatFrom:] + "}\nrepeat" + hereDocument(block)
				repeatFrom = -1
			}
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
