package session

import (
	"strings"
	"testing"
)

// TestORC queries the files that internal/format/orc/testdata/make.py describes.
func TestORC(t *testing.T) {
	runCases(t, strings.ReplaceAll(`
SELECT count(*), sum(id), max(day), min(price) FROM 'DIR/z*.orc'
> 1800|809100|2238-06-01|-500.00

SELECT id, price, "row".n, filename LIKE '%lz4.orc' FROM read_orc('DIR/lz4.orc') WHERE id BETWEEN 400 AND 401 AND word >= 'e'
> 400|0.00|400|true
> 401|1.25|401|true

SELECT count(*) > 100, count(*) FILTER (WHERE x <> id) FROM 'DIR/zlib.orc', UNNEST(list) x WHERE x IS NOT NULL
> true|0

CREATE TABLE t (id bigint, price double precision) WITH (connector = 'file', path = 'DIR/snappy-v0.orc', format = 'orc');
SELECT * FROM t WHERE id = 399
> 399|-1.25

SELECT * FROM '../../connector/file/testdata/columns/acid.orc'
! Hive ACID

SELECT * FROM read_csv('DIR/zstd.orc')
! is an ORC file: read it with format = 'orc'
`, "DIR", "../../internal/format/orc/testdata"))
}
