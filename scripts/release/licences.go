package main

import (
	"bytes"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
)

var licenceNames = regexp.MustCompile(`(?i)^(licen[cs]e|copying|copyright|notice|patents)([-_.].*)?$`)

// licences are the texts that come with the libraries in weir, and with Go: those in the folder of each package and in the
// ones above it, up to its module's. Equal texts stand there once.
func (m *maker) licences(p platform) ([]byte, error) {
	list, err := m.golang(p, "list", "-deps", "-f", "{{with .Module}}{{if not .Main}}{{.Path}}\t{{.Version}}\t{{.Dir}}\t{{$.Dir}}{{end}}{{end}}", "./cmd/weir")
	if err != nil {
		return nil, err
	}
	type source struct{ name, dir string }
	var from []source
	for line := range strings.Lines(string(list)) {
		part := strings.Split(strings.TrimSpace(line), "\t")
		if len(part) != 4 {
			continue // of Go's own library, or Weir's
		}
		for dir := part[3]; ; dir = filepath.Dir(dir) {
			below, err := filepath.Rel(part[2], dir)
			if err != nil {
				return nil, err
			}
			from = append(from, source{path.Join(part[0]+" "+part[1], filepath.ToSlash(below)), dir})
			if below == "." {
				break
			}
		}
	}
	goroot, err := m.golang(p, "env", "GOROOT")
	if err != nil {
		return nil, err
	}
	from = append(from, source{"Go " + strings.TrimPrefix(runtime.Version(), "go"), strings.TrimSpace(string(goroot))})
	slices.SortFunc(from, func(a, b source) int { return strings.Compare(a.name, b.name) })

	var texts []string // in the order of the first name of each
	names := map[string][]string{}
	for _, s := range slices.Compact(from) {
		entries, err := os.ReadDir(s.dir)
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			if !e.Type().IsRegular() || !licenceNames.MatchString(e.Name()) || path.Ext(e.Name()) == ".go" {
				continue
			}
			b, err := os.ReadFile(filepath.Join(s.dir, e.Name()))
			if err != nil {
				return nil, err
			}
			text := strings.TrimSpace(string(b))
			if names[text] == nil {
				texts = append(texts, text)
			}
			names[text] = append(names[text], s.name+": "+e.Name())
		}
	}
	var out bytes.Buffer
	fmt.Fprintln(&out, "These libraries are part of weir. Each licence applies to the libraries listed above it.")
	for _, text := range texts {
		fmt.Fprintf(&out, "\n%s\n%s\n\n%s\n", strings.Repeat("=", 80), strings.Join(names[text], "\n"), text)
	}
	bundled, err := os.ReadFile(filepath.Join(m.root, "web/ui/dist/licences.txt"))
	if err != nil {
		return nil, err
	}
	fmt.Fprintf(&out, "\n%s\nThe libraries of the web UI\n\n%s", strings.Repeat("=", 80), bundled)
	return out.Bytes(), nil
}
