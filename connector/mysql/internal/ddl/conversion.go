package ddl

import (
	"cmp"
	"slices"
	"strings"
	"unicode/utf8"
)

// conversion is the change of a column from one definition to another, which the server applies to every stored value.
type conversion struct {
	from, to Column
	// strict is true if the server fails the statement for a value that is out of range, too long or NULL. Even then it
	// rounds numbers and times, and removes trailing spaces.
	strict bool
	// asText is true if the job reads the text form of the values, in which 1.5 and 1.50 differ.
	asText bool
}

// hazard returns how the conversion may change a value, or "" if it preserves all values.
func (c conversion) hazard() string {
	from, to := &c.from, &c.to
	switch {
	case to.Generated != "" && to.Generated != from.Generated:
		return "its expression is evaluated again"
	case to.AutoIncrement && !from.AutoIncrement:
		return "AUTO_INCREMENT replaces zeros and NULLs"
	case to.NotNull && !from.NotNull && !to.AutoIncrement && (!c.strict || to.Type == "timestamp"):
		return "NOT NULL replaces NULLs with a default"
	case from.isString() && to.isString() && !keepsCharacters(from.Charset, to.Charset):
		return "the new character set may lack some characters"
	case !c.keepsValues():
		return "the new type may round, truncate or reformat them"
	}
	return ""
}

// Widens reports whether a column's type holds all values of another's.
func Widens(from, to Column) bool {
	to.Generated = ""
	to.AutoIncrement = false
	to.NotNull = false
	return conversion{from: from, to: to}.hazard() == ""
}

// keepsEquality reports whether strings that were distinct stay distinct.
func (c conversion) keepsEquality() bool {
	from, to := &c.from, &c.to
	if from.Charset == utf8mb3 && to.Charset == utf8mb4 {
		_, rules, _ := strings.Cut(cmp.Or(from.Collation, "utf8mb3_general_ci"), "_")
		return to.Collation == utf8mb4+"_"+rules
	}
	return from.Charset == to.Charset && from.Collation == to.Collation
}

func keepsCharacters(from, to string) bool {
	switch {
	case from == "" || from == unknownCharset:
		return false
	case to == utf8mb4:
		return from != binaryCharset
	case to == utf8mb3 && (from == "ascii" || from == "latin1"):
		return true
	}
	return from == to
}

func (c conversion) keepsValues() bool {
	from, to := &c.from, &c.to
	same := from.Type == to.Type && from.Length == to.Length && from.Scale == to.Scale
	keepsSign := c.strict || from.Unsigned || !to.Unsigned
	switch from.Type {
	case "int", "decimal":
		return keepsSign && c.keepsExactNumbers()
	case "float", "double":
		return keepsSign && (same || to.Length == 0 && (to.Type == from.Type || to.Type == "double") && !c.asText)
	case "char", "varchar", "text":
		return c.keepsStrings()
	case "enum", "set":
		return c.keepsLabels()
	case "date":
		return same || to.Type == "datetime" && !c.asText
	case "datetime", "timestamp", "time":
		return same || to.Type == from.Type && to.Length > from.Length && !c.asText
	case "bit":
		return to.Type == "bit" && to.Length >= from.Length && (!c.asText || (to.Length+7)/8 == (from.Length+7)/8)
	case "point", "linestring", "polygon", "multipoint", "multilinestring", "multipolygon", "geometrycollection", "geomcollection":
		return same || to.Type == "geometry"
	}
	return same
}

// integerDigits is the number of decimal digits that an integer of each size in bytes can have.
var integerDigits = map[int]int{1: 3, 2: 5, 3: 8, 4: 10, 8: 20}

func (c conversion) keepsExactNumbers() bool {
	from, to := &c.from, &c.to
	if to.Scale < from.Scale || to.Scale > from.Scale && c.asText {
		return false
	}
	digits := from.Length - from.Scale
	if from.Type == "int" {
		digits = integerDigits[from.Length]
	}
	switch {
	case to.Type == "decimal":
		return c.strict || to.Length-to.Scale >= digits
	case to.Type == "int" && from.Type == "int":
		return c.strict || to.Length > from.Length || to.Length == from.Length && to.Unsigned == from.Unsigned
	}
	return false
}

func (c conversion) keepsStrings() bool {
	from, to := &c.from, &c.to
	switch {
	case to.Type == "char" && to.Charset == binaryCharset: // BINARY pads its values.
		return from.Type == "char" && to.Length == from.Length
	case to.Type == "char": // CHAR removes trailing spaces.
		return from.Type == "char" && to.Length >= from.Length
	case to.Type == "varchar":
		return from.Type != "text" && to.Length >= from.Length
	case to.Type != "text":
		return false
	case from.Type != "text":
		return int64(from.Length)*maxCharacterBytes(to.Charset) < 1<<(8*to.Length)
	case from.Charset == to.Charset || from.Charset == utf8mb3 || from.Charset == "ascii": // The bytes stay the same.
		return to.Length >= from.Length
	}
	return to.Length > from.Length || to.Length == 4 || to.Length == from.Length && c.strict
}

// maxCharacterBytes returns an upper bound for the size of a character.
func maxCharacterBytes(charset string) int64 {
	return cmp.Or(map[string]int64{binaryCharset: 1, "ascii": 1, "latin1": 1, utf8mb3: 3}[charset], 4)
}

func (c conversion) keepsLabels() bool {
	from, to := &c.from, &c.to
	if from.Type == "enum" && (to.Type == "varchar" || to.Type == "text" && to.Length > 1) {
		return to.Type == "text" || !slices.ContainsFunc(from.Labels, func(l string) bool { return utf8.RuneCountInString(l) > to.Length })
	}
	if to.Type != from.Type {
		return false
	}
	rest := to.Labels
	for _, label := range from.Labels {
		i := slices.Index(rest, label)
		if i < 0 {
			return false
		}
		if from.Type == "set" { // A SET value lists its members in the order of the definition.
			rest = rest[i+1:]
		}
	}
	return true
}
