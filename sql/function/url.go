package function

import (
	"net/url"
	"strings"

	"github.com/weirflow/weir/internal/base/lazyregexp"
	"github.com/weirflow/weir/table"
)

// urlParts has a group for each part that parse_url returns. Unlike net/url, it leaves escapes as they are, as Flink does.
var urlParts = lazyregexp.New(`(?s)^(?P<PROTOCOL>[A-Za-z][A-Za-z0-9+.-]*):` +
	`(?://(?P<AUTHORITY>(?:(?P<USERINFO>[^/?#]*)@)?(?P<HOST>\[[^/?#]*\]|[^/?#:]*)(?::\d*)?))?` +
	`(?P<FILE>(?P<PATH>[^?#]*)(?:\?(?P<QUERY>[^#]*))?)(?:#(?P<REF>.*))?$`)

// parseURL implements Flink's PARSE_URL. The result is NULL if the URL is invalid or lacks the part.
func parseURL(a []*table.Vector, to *table.Vector, i int) error {
	address, part := a[0].Texts[i], a[1].Texts[i]
	match := urlParts.FindStringSubmatchIndex(address)
	group := urlParts.SubexpIndex(part)
	if match == nil || group < 0 || match[2*group] < 0 {
		setNull(to, i)
		return nil
	}
	to.Texts[i] = address[match[2*group]:match[2*group+1]]
	if len(a) == 2 {
		return nil
	}
	for pair := range strings.SplitSeq(to.Texts[i], "&") {
		if key, value, ok := strings.Cut(pair, "="); ok && part == "QUERY" && key == a[2].Texts[i] {
			to.Texts[i] = value
			return nil
		}
	}
	setNull(to, i)
	return nil
}

func decodeURL(a []*table.Vector, to *table.Vector, i int) error {
	decoded, invalid := url.QueryUnescape(a[0].Texts[i])
	to.Texts[i] = strings.ToValidUTF8(decoded, "\ufffd")
	if invalid != nil {
		setNull(to, i)
	}
	return nil
}
