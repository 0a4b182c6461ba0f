package function

import (
	"bytes"
	"encoding/json"

	"github.com/weirflow/weir/flow/jsonvalue"
	"github.com/weirflow/weir/table"
)

// jsonMember implements -> and ->>: it returns the value under a key, or at an index that counts from 0, or from -1 at the
// end. The result is NULL if there is no such value. With wrapsScalars, a scalar is an array of itself, as in jsonb.
func jsonMember(asText, byKey, wrapsScalars bool) Kernel {
	return func(a []*table.Vector, to *table.Vector, i int) error {
		value, found := []byte(a[0].Texts[i]), []byte(nil)
		if byKey {
			key := a[1].Texts[i]
			jsonvalue.EachMember(value, func(k string, v []byte) {
				if k == key {
					found = v // the last of duplicate keys wins
				}
			})
		} else {
			var list []json.RawMessage
			at := a[1].Integers[i]
			bare := bytes.TrimSpace(value)
			if wrapsScalars && (at == 0 || at == -1) && bare[0] != '[' && bare[0] != '{' {
				found = bare
			} else if json.Unmarshal(value, &list) == nil { // other values have no elements
				if at < 0 {
					at += int64(len(list))
				}
				if at >= 0 && at < int64(len(list)) {
					found = list[at]
				}
			}
		}
		text := string(found)
		if found == nil || asText && text == "null" {
			to.SetNull(i, len(to.Texts))
			return nil
		}
		if asText {
			if s, ok := jsonvalue.TextOf(found); ok {
				text = s
			}
		}
		to.Texts[i] = text
		return nil
	}
}
