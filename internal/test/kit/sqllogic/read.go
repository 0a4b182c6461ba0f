package sqllogic

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// Record is a statement or a query, with its expected result.
type Record struct {
	// Path is relative to the folder of the suite.
	Path string
	Line int
	// Header has the words of the first line, such as "query II rowsort".
	Header []string
	Text   string
	Want   []string
}

var auxiliary = regexp.MustCompile(`(?is)^\s*(set|flush|create index|drop index|analyze|vacuum)\b`)

// Auxiliary reports whether the statement only tunes or waits for the engine for which the suite was written.
func (r *Record) Auxiliary() bool { return auxiliary.MatchString(r.Text) }

func (r *Record) word(i int) string {
	if i < len(r.Header) {
		return r.Header[i]
	}
	return ""
}

// Script is the records of a file, in order. They need a database of their own.
type Script struct {
	Path    string
	Records []*Record
	// Includes lists the files whose records are part of the script, and Missing the included files that do not exist.
	Includes, Missing []string
}

// Read returns a script for each file in a folder. With include set, it follows include directives, and a file that another
// includes has no script of its own.
func Read(dir string, include bool) ([]*Script, error) {
	var scripts []*Script
	var included []string
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !slices.Contains([]string{".slt", ".test", ".part"}, filepath.Ext(path)) {
			return err
		}
		s := &Script{}
		if s.Path, err = filepath.Rel(dir, path); err != nil {
			return err
		}
		err = s.read(dir, s.Path, include, nil)
		scripts = append(scripts, s)
		included = append(included, s.Includes...)
		return err
	})
	return slices.DeleteFunc(scripts, func(s *Script) bool { return slices.Contains(included, s.Path) }), err
}

func (s *Script) read(dir, path string, include bool, parents []string) error {
	if slices.Contains(parents, path) {
		return fmt.Errorf("%s includes itself", path)
	}
	data, err := os.ReadFile(filepath.Join(dir, path))
	if err != nil {
		return err
	}
	var r *Record
	var skip, inResult bool
	end := func() {
		if r != nil && r.Text != "" && !skip {
			s.Records = append(s.Records, r)
		}
		r = nil
		skip = false
		inResult = false
	}
	for n, line := range strings.Split(string(data), "\n") {
		line = strings.TrimRight(line, " \r")
		switch {
		case r != nil && line == "" && (!inResult || len(r.Want) > 0 || r.Header[0] != "statement"):
			end()
		case r != nil && line == "----":
			inResult = true
		case r != nil && inResult:
			r.Want = append(r.Want, line)
		case r != nil:
			r.Text += line + "\n"
		case strings.HasPrefix(line, "halt"):
			return nil
		case strings.HasPrefix(line, "skipif postgres"), strings.HasPrefix(line, "onlyif") && !strings.HasPrefix(line, "onlyif postgres"):
			skip = true
		case strings.HasPrefix(line, "statement"), strings.HasPrefix(line, "query"):
			r = &Record{Path: path, Line: n + 1, Header: strings.Fields(line)}
		case include && strings.HasPrefix(line, "include "):
			other := filepath.Join(filepath.Dir(path), strings.TrimSpace(strings.TrimPrefix(line, "include ")))
			switch err := s.read(dir, other, include, append(parents, path)); {
			case errors.Is(err, fs.ErrNotExist):
				s.Missing = append(s.Missing, other)
			case err != nil:
				return err
			default:
				s.Includes = append(s.Includes, other)
			}
		}
	}
	end()
	return nil
}
