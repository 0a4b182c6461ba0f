package exec

import (
	"fmt"
	"strings"

	"github.com/weirflow/weir/flow/jsonvalue"
	"github.com/weirflow/weir/internal/format/arraytext"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// setFunction is a set-returning function.
type setFunction interface {
	// start begins the results for row i of the arguments, which are flat and not NULL.
	start(args []*table.Vector, i int) error
	// fill writes at most room of the next results from a row on, and returns their number. It is not called again after it
	// has returned fewer. The vectors have NULL flags, which are false. The results may share the bytes of the arguments.
	fill(to []table.Vector, at, room int) (int, error)
}

func setFunctionOf(s *logical.TableFunction) setFunction {
	switch s.Name {
	case "generate_series", "range":
		return seriesOf(s)
	case "generate_series in zone", "range in zone":
		return &steppedSeries{begin: seriesInZone(s.Name == "range in zone")}
	case "generate_subscripts":
		return new(subscripts)
	case "unnest":
		return unnest(s)
	case "string_to_table":
		return listing(s, func(to [][]table.Element, a []*table.Vector, i int) error {
			to[0] = function.Split(to[0], a[0].Texts[i], a[1].Texts[i])
			return nil
		})
	case "regexp_split_to_table", "regexp_matches":
		return listing(s, listByPattern(s.Name == "regexp_split_to_table"))
	case "jsonb_array_elements", "jsonb_array_elements_text":
		return listing(s, listJSONElements(s.Name == "jsonb_array_elements_text"))
	case "jsonb_object_keys", "jsonb_each", "jsonb_each_text":
		return listing(s, listJSONMembers(s.Name == "jsonb_each_text"))
	}
	return nil
}

// withoutArray replaces unnest(string_to_array(…)) with string_to_table(…), if the delimiter cannot be NULL.
func withoutArray(s *logical.TableFunction) *logical.TableFunction {
	if s.Name != "unnest" || len(s.Args) != 1 {
		return s
	}
	split, ok := s.Args[0].(*logical.Call)
	if !ok || split.UDF != nil || split.Name != "string_to_array" || len(split.Args) != 2 {
		return s
	}
	if by, ok := split.Args[1].(*logical.Const); !ok || by.Null() {
		return s
	}
	return &logical.TableFunction{Name: "string_to_table", Args: split.Args, Columns: s.Columns}
}

// lister overwrites a list for each column with all results for row i of the arguments.
type lister func(to [][]table.Element, args []*table.Vector, i int) error

// listedSet is a function whose results are parts of its arguments. Shorter lists are padded with NULLs.
type listedSet struct {
	list    lister
	lists   [][]table.Element
	parsers []function.Parser // nil for a column that takes the texts as they are
	next    int
}

func listing(s *logical.TableFunction, list lister) *listedSet {
	return &listedSet{list: list, lists: make([][]table.Element, len(s.Columns)), parsers: make([]function.Parser, len(s.Columns))}
}

func (s *listedSet) start(args []*table.Vector, i int) error {
	s.next = 0
	return s.list(s.lists, args, i)
}

func (s *listedSet) fill(to []table.Vector, at, room int) (n int, _ error) {
	for _, list := range s.lists {
		n = max(n, min(len(list)-s.next, room))
	}
	for j, list := range s.lists {
		list = firstN(list[min(s.next, len(list)):], n)
		v := &to[j]
		parse := s.parsers[j]
		for k, e := range list {
			if e.Null {
				v.Nulls[at+k] = true
			} else if parse == nil {
				v.Texts[at+k] = e.Text
			} else if err := parse(v, at+k, e.Text); err != nil {
				return 0, err
			}
		}
		setAll(v.Nulls[at+len(list):at+n], true)
	}
	s.next += n
	return n, nil
}

func unnest(s *logical.TableFunction) setFunction {
	set := listing(s, func(to [][]table.Element, a []*table.Vector, i int) (err error) {
		for j := 0; j < len(a) && err == nil; j++ {
			to[j], err = arraytext.Parse(to[j], a[j].Texts[i])
		}
		return err
	})
	for j, column := range s.Columns {
		if column.Type.Kind != table.Text {
			set.parsers[j] = function.ParserOf(column.Type)
		}
	}
	return set
}

// listByPattern lists the matches of a regular expression, or with splits the parts between them.
func listByPattern(splits bool) lister {
	var p function.Patterns
	return func(to [][]table.Element, a []*table.Vector, i int) error {
		flags := ""
		if len(a) > 2 {
			flags = a[2].Texts[i]
		}
		switch _, err := p.Compile(a[1].Texts[i], strings.ReplaceAll(flags, "g", "")); {
		case err != nil:
			return err
		case splits:
			to[0] = p.Split(to[0], a[0].Texts[i])
		case strings.Contains(flags, "g"):
			to[0] = p.Matches(to[0], a[0].Texts[i], -1)
		default:
			to[0] = p.Matches(to[0], a[0].Texts[i], 1)
		}
		return nil
	}
}

func listJSONElements(asText bool) lister {
	var r function.JSONReader
	return func(to [][]table.Element, a []*table.Vector, i int) error {
		all, err := r.Elements(a[0].Texts[i])
		to[0] = arraytext.Reuse(to[0])
		for _, value := range all {
			to[0] = append(to[0], function.JSONResult(value, asText))
		}
		return err
	}
}

// listJSONMembers lists the keys of an object, and their values if there is a second column. The last of duplicate keys wins.
func listJSONMembers(asText bool) lister {
	return func(to [][]table.Element, a []*table.Vector, i int) error {
		text := a[0].Texts[i]
		if !strings.HasPrefix(strings.TrimSpace(text), "{") {
			return fmt.Errorf("%.40q is not a JSON object", text)
		}
		for j := range to {
			to[j] = arraytext.Reuse(to[j])
		}
		positions := map[string]int{}
		jsonvalue.EachMember([]byte(text), func(key string, value []byte) {
			at, known := positions[key]
			if !known {
				at = len(positions)
				positions[key] = at
				for j := range to {
					to[j] = append(to[j], table.Element{Text: key})
				}
			}
			if len(to) > 1 {
				to[1][at] = function.JSONResult(value, asText)
			}
		})
		return nil
	}
}
