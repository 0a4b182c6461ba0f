package parse

import "slices"

// Ended reports whether a text ends in the semicolon of a statement: not in one within a string, a name or a comment.
func Ended(text string) bool {
	l := lexer{text: text, line: 1}
	last := token{}
	for {
		t, err := l.next()
		if err != nil {
			// What can't be read is told by who parses it; what is open goes on in the next line.
			return last.is(";") && err.Word != "'" && err.Word != `"` && err.Word != "/*"
		}
		if t.kind == end {
			return last.is(";")
		}
		last = t
	}
}

// Reserved reports whether a word in lower case names nothing unless it is in quotes.
func Reserved(word string) bool { return reserved[word] }

// Keywords are the words that statements are made of, in order.
func Keywords() []string {
	all := []string{"asc", "by", "cube", "describe", "drop", "exists", "explain", "filter", "first", "grouping", "if", "ilike", "insert", "last", "nulls", "ordinality", "over", "range", "rollup",
		"rows", "sets", "show", "tables", "view", "within"}
	for w := range reserved {
		if w != "grant" && w != "tablesample" && w != "foreign" && w != "references" {
			all = append(all, w)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}
