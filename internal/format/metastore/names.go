package metastore

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// DefaultPartition is the partition value of NULL and of the empty string.
const DefaultPartition = "__HIVE_DEFAULT_PARTITION__"

// SplitName returns the database and the table of a name, in lower case as the metastore has them. An unqualified name is
// in the given database.
func SplitName(name, database string) (_, table string, _ error) {
	parts := strings.Split(strings.ToLower(name), ".")
	if len(parts) == 1 {
		parts = []string{strings.ToLower(database), parts[0]}
	}
	if len(parts) != 2 || slices.Contains(parts, "") || strings.ContainsAny(name, `/\?`) {
		return "", "", fmt.Errorf("the name of a table in a Hive Metastore must have the form database.table; it is %q", name)
	}
	return parts[0], parts[1], nil
}

// PartitionName returns the name of a partition, such as dt=2026-05-06/city=a%2Fb. It is also its default directory within
// the table's.
func PartitionName(keys []Column, values []string) string {
	parts := make([]string, len(keys))
	for i, key := range keys {
		parts[i] = escape(strings.ToLower(key.Name)) + "=" + escape(values[i])
	}
	return strings.Join(parts, "/")
}

// escape encodes the characters that Hive's FileUtils.escapePathName does.
func escape(text string) string {
	if text == "" {
		return DefaultPartition
	}
	var b strings.Builder
	for _, c := range []byte(text) {
		if c < ' ' || c == 0x7f || strings.IndexByte(`"#%'*/:=?\{[]^`, c) >= 0 {
			fmt.Fprintf(&b, "%%%02X", c)
		} else {
			b.WriteByte(c)
		}
	}
	return b.String()
}

// PartitionValues is the inverse of [PartitionName]. The name may end after some of the keys.
func PartitionValues(keys []Column, name string) (values []string, ok bool) {
	for i, part := range strings.Split(name, "/") {
		key, value, ok := strings.Cut(part, "=")
		if !ok || i >= len(keys) || !strings.EqualFold(unescape(key), keys[i].Name) {
			return nil, false
		}
		values = append(values, unescape(value))
	}
	return values, true
}

// unescape leaves a percent sign that begins no escape sequence as it is, as Hive does.
func unescape(text string) string {
	if !strings.Contains(text, "%") {
		return text
	}
	var b strings.Builder
	for i := 0; i < len(text); i++ {
		if text[i] == '%' && i+2 < len(text) {
			if c, err := strconv.ParseUint(text[i+1:i+3], 16, 8); err == nil {
				b.WriteRune(rune(c))
				i += 2
				continue
			}
		}
		b.WriteByte(text[i])
	}
	return b.String()
}
