package format

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/flow/jsonvalue"
)

// formerOption lists the fields of the keys that an upsert topic has had before its writer changed the key and wrote all rows
// again. Their messages are skipped. That cannot be the default, because a misspelt key column would then yield an empty table.
const formerOption = "key.former-fields"

func (m *Mapping) readFormerKeys(r *connector.OptionReader) {
	for _, list := range r.List(formerOption) {
		fields := strings.Split(list, ";")
		switch {
		case !m.hasJSONUpserts():
			r.Fail(formerOption, "applies only to upserts whose keys have the format json; remove it")
		case slices.Equal(fields, m.keyFields):
			r.Fail(formerOption, "names the present primary key, so the table would have no rows; remove %s from it", list)
		}
		m.formerKeys = append(m.formerKeys, fields)
	}
}

func (m *Mapping) hasJSONUpserts() bool {
	_, isJSON := m.key.codec.(*jsonCodec)
	return isJSON && m.layout.Upsert
}

// keyMembers returns the names in the key of the current message. They are valid until the next call.
func (d *Decoder) keyMembers() []string {
	d.members = d.members[:0]
	jsonvalue.EachMember(d.message.Key, func(name string, _ []byte) { d.members = append(d.members, name) })
	return d.members
}

func (d *Decoder) hasFormerKey() bool {
	return slices.ContainsFunc(d.mapping.formerKeys, func(fields []string) bool { return slices.Equal(fields, d.keyMembers()) })
}

// keyAdvice returns the remedy for a key that has other fields than the table's, or "".
func (d *Decoder) keyAdvice() string {
	members := d.keyMembers()
	if !d.mapping.hasJSONUpserts() || len(members) == 0 || slices.EqualFunc(members, names(d.mapping.key.fields), strings.EqualFold) {
		return ""
	}
	return fmt.Sprintf("; if the writer has since changed the key and written all rows again, as REPLICATE does, add '%s' = '%.200s'",
		formerOption, strings.Join(members, ";"))
}
