package config

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// yaml parses a configuration file. It walks the nodes itself, because the library's strict mode reports neither the
// line of a value nor a suggestion for a misspelt key.
func (l *Loaded) yaml(file string, data []byte) (wrong []error) {
	var document yaml.Node
	if err := yaml.Unmarshal(data, &document); err != nil {
		// The YAML parser has no error type, and begins each message with its own name.
		return []error{fmt.Errorf("%s: %s", file, strings.TrimPrefix(err.Error(), "yaml: "))}
	}
	if len(document.Content) == 0 {
		return nil // empty
	}
	w := &walk{Loaded: l, file: file}
	w.mapping(document.Content[0], "")
	return w.errs
}

type walk struct {
	*Loaded
	file string
	errs []error
}

func (w *walk) errorAt(n *yaml.Node, format string, args ...any) {
	w.errs = append(w.errs, fmt.Errorf("%s:%d: %w", w.file, n.Line, fmt.Errorf(format, args...)))
}

// mapping reads the keys below prefix.
func (w *walk) mapping(n *yaml.Node, prefix string) {
	if n.Kind == yaml.ScalarNode && n.Tag == "!!null" {
		return // a section without keys
	}
	if n.Kind != yaml.MappingNode {
		w.errorAt(n, "%s must be a mapping of keys to values", cmp.Or(strings.TrimSuffix(prefix, "."), "the file"))
		return
	}
	lines := map[string]int{}
	for i := 0; i+1 < len(n.Content); i += 2 {
		k, v := n.Content[i], n.Content[i+1]
		name := prefix + k.Value
		if line, twice := lines[k.Value]; twice {
			w.errorAt(k, "%s is already set on line %d", name, line)
			continue
		}
		lines[k.Value] = k.Line
		switch at := slices.IndexFunc(keys(), func(one key) bool { return one.name == name }); {
		case at >= 0:
			w.setValue(keys()[at], v)
		case slices.ContainsFunc(keys(), func(one key) bool { return strings.HasPrefix(one.name, name+".") }):
			w.mapping(v, name+".")
		default:
			w.errorAt(k, "there is no key %q%s", name, suggestKey(prefix, k.Value))
		}
	}
}

// setValue parses the value of a key.
func (w *walk) setValue(k key, n *yaml.Node) {
	from := Source{Kind: "file", File: w.file, Line: n.Line}
	v := w.value(k)
	switch v.Interface().(type) {
	case []string:
		if n.Kind != yaml.SequenceNode {
			w.errorAt(n, "%s must be a list", k.name)
			return
		}
		var list []string
		for _, item := range n.Content {
			if item.Kind != yaml.ScalarNode {
				w.errorAt(item, "%s must be a list of strings", k.name)
				return
			}
			list = append(list, item.Value)
		}
		v.Set(reflect.ValueOf(list))
	case map[string]string:
		if n.Kind != yaml.MappingNode {
			w.errorAt(n, "%s must be a mapping of names to values", k.name)
			return
		}
		tags := map[string]string{}
		for i := 0; i+1 < len(n.Content); i += 2 {
			if n.Content[i].Kind != yaml.ScalarNode || n.Content[i+1].Kind != yaml.ScalarNode {
				w.errorAt(n.Content[i], "%s must be a mapping of names to values", k.name)
				return
			}
			tags[n.Content[i].Value] = n.Content[i+1].Value
		}
		v.Set(reflect.ValueOf(tags))
	default:
		if n.Kind != yaml.ScalarNode || n.Tag == "!!null" {
			w.errorAt(n, "%s must be one value", k.name)
			return
		}
		if err := scalar(v, n.Value); err != nil {
			w.errorAt(n, "%s: %w", k.name, err)
			return
		}
	}
	w.sources[k.name] = from
}

// suggestKey suggests the most similar key, preferably in the same section.
func suggestKey(prefix, name string) string {
	var here, all []string
	for _, k := range keys() {
		if rest, ok := strings.CutPrefix(k.name, prefix); ok {
			first, _, _ := strings.Cut(rest, ".")
			here = append(here, prefix+first)
		}
		all = append(all, k.name)
		// The key is in the wrong section.
		if last := k.name[strings.LastIndex(k.name, ".")+1:]; last == name {
			return fmt.Sprintf(": did you mean %q?", k.name)
		}
	}
	if m := suggest(prefix+name, here); m != "" {
		return m
	}
	return suggest(prefix+name, all)
}

// suggest returns a "did you mean" hint with the most similar word, or "" if none is similar.
func suggest(word string, all []string) string {
	best, least := "", len(word)/3+2
	for _, a := range all {
		d := distance(word, a, least)
		if strings.HasPrefix(word, a) && len(a) > 3 {
			d = min(d, 1) // "certificate" for "cert"
		}
		if d < least {
			best = a
			least = d
		}
	}
	if best == "" {
		return ""
	}
	return fmt.Sprintf(": did you mean %q?", best)
}

// distance returns the Levenshtein distance between two words, capped at limit.
func distance(a, b string, limit int) int {
	if len(a) > len(b)+limit || len(b) > len(a)+limit {
		return limit
	}
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			cost := diagonal
			if a[i] != b[j] {
				cost++
			}
			diagonal = row[j+1]
			row[j+1] = min(cost, row[j+1]+1, row[j]+1)
		}
	}
	return min(row[len(b)], limit)
}
