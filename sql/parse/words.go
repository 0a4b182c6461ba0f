package parse

import "slices"

// Reserved reports whether a lower-case word is a name only in quotes.
func Reserved(word string) bool { return reserved[word] }

// Keywords returns the sorted keywords of the dialect.
func Keywords() []string {
	all := []string{
		"asc", "by", "cube", "describe", "drop", "execute", "begin", "statement", "set", "reset", "exists", "explain", "filter",
		"first", "grouping", "if", "ilike", "insert", "last", "nulls", "ordinality", "over", "range", "rollup", "rows", "sets",
		"show", "tables", "view", "within", "copy", "exclude", "pivot", "qualify", "recursive", "summarize",
	}
	for w := range reserved {
		if w != "grant" && w != "foreign" && w != "references" {
			all = append(all, w)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}
