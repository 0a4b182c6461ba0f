// Package properties parses Java's properties files, such as the configuration of a Kafka client or a Hudi table. Unlike
// Java, it reads UTF-8, and keeps a backslash that begins no escape sequence, as in a Windows path.
package properties

import (
	"errors"
	"strconv"
	"strings"
	"unicode/utf16"

	"github.com/weirflow/weir/internal/base/lazyregexp"
)

var (
	entry  = lazyregexp.New(`^([\w.-]+)\s*[=:\s]\s*(.*)$`)
	escape = lazyregexp.New(`\\[\\=: #!]|(\\u[0-9a-fA-F]{4})+`)
)

// Parse returns the entries of a file. An error completes a sentence whose subject is the file, and never quotes it,
// because it may contain passwords.
func Parse(data []byte) (map[string]string, error) {
	text := strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(strings.TrimPrefix(string(data), "\uFEFF"))
	if strings.ContainsRune(text, 0) {
		return nil, errors.New("seems to be in UTF-16; save it as UTF-8")
	}
	all, begun := map[string]string{}, ""
	for line := range strings.Lines(text + "\n\n") {
		if line = strings.TrimSpace(line); begun == "" && (line == "" || line[0] == '#' || line[0] == '!') {
			continue
		}
		if backslashes := len(line) - len(strings.TrimRight(line, `\`)); backslashes%2 == 1 {
			begun += line[:len(line)-1]
			continue
		}
		m := entry.FindStringSubmatch(begun + line)
		begun = ""
		if m == nil {
			return nil, errors.New("has a line that is not NAME=VALUE")
		}
		all[m[1]] = escape.ReplaceAllStringFunc(m[2], unescape)
	}
	return all, nil
}

// unescape decodes a match of escape.
func unescape(sequence string) string {
	if sequence[1] != 'u' {
		return sequence[1:]
	}
	var units []uint16
	for digits := range strings.SplitSeq(sequence[2:], `\u`) {
		unit, _ := strconv.ParseUint(digits, 16, 16) // The pattern has matched four hexadecimal digits.
		units = append(units, uint16(unit))
	}
	return string(utf16.Decode(units))
}
