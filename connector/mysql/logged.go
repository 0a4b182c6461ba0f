package mysql

import (
	"fmt"
	"unsafe"

	gomysql "github.com/go-mysql-org/go-mysql/mysql"
	"github.com/go-mysql-org/go-mysql/replication"
)

type rowPointer = unsafe.Pointer

// The numbers of MariaDB's types for columns that are COMPRESSED.
const (
	compressedBlob    = 140
	compressedVarchar = 141
)

// columnsOf says how the log has the values of a table's columns.
func (d *decoder) columnsOf(e *replication.TableMapEvent) ([]column, error) {
	columns := make([]column, e.ColumnCount)
	natural, collations, ofLabels := e.UnsignedMap(), e.CollationMap(), e.EnumSetCollationMap()
	enums, sets := e.EnumStrValueMap(), e.SetStrValueMap()
	for i := range columns {
		c, meta := &columns[i], int(e.ColumnMeta[i])
		c.kind, c.form = e.ColumnType[i], signed
		if natural[i] {
			c.form = unsigned
		}
		collation := collations[i]
		switch c.kind {
		case gomysql.MYSQL_TYPE_TINY:
			c.size = 1
		case gomysql.MYSQL_TYPE_SHORT:
			c.size = 2
		case gomysql.MYSQL_TYPE_INT24:
			c.size = 3
		case gomysql.MYSQL_TYPE_LONG:
			c.size = 4
		case gomysql.MYSQL_TYPE_LONGLONG:
			c.size = 8
		case gomysql.MYSQL_TYPE_YEAR:
			c.form = unsigned
		case gomysql.MYSQL_TYPE_FLOAT:
			c.form = single
		case gomysql.MYSQL_TYPE_DOUBLE:
			c.form = double
		case gomysql.MYSQL_TYPE_DATE:
			c.form = day
		case gomysql.MYSQL_TYPE_TIMESTAMP2, gomysql.MYSQL_TYPE_DATETIME2:
			c.form, c.scale = moment, meta
		case gomysql.MYSQL_TYPE_TIME2:
			c.form, c.scale = span, meta
		case gomysql.MYSQL_TYPE_NEWDECIMAL:
			c.form, c.precision, c.scale = decimal, meta>>8, meta&0xff
		case gomysql.MYSQL_TYPE_BIT:
			c.form, c.size = bits, (meta>>8*8+meta&0xff+7)/8
		case gomysql.MYSQL_TYPE_JSON:
			c.form, c.size = document, meta
		case gomysql.MYSQL_TYPE_GEOMETRY, gomysql.MYSQL_TYPE_VECTOR:
			c.form, c.size = octets, meta
		case gomysql.MYSQL_TYPE_BLOB:
			c.form, c.size = text, meta
		case gomysql.MYSQL_TYPE_VARCHAR, gomysql.MYSQL_TYPE_VAR_STRING:
			c.form, c.size = text, widthOf(meta)
		case gomysql.MYSQL_TYPE_STRING:
			collation = c.short(meta, collation, ofLabels[i], enums[i], sets[i])
		case gomysql.MYSQL_TYPE_TIMESTAMP, gomysql.MYSQL_TYPE_DATETIME, gomysql.MYSQL_TYPE_TIME:
			return nil, userFailure("it has temporal columns in the storage format of very old servers; run ALTER TABLE … FORCE, and %s", resnapshot)
		case compressedBlob, compressedVarchar:
			return nil, userFailure("it has COMPRESSED columns, which cannot be read from the binlog")
		default:
			return nil, fmt.Errorf("the binlog has a column of the unknown type %d", c.kind)
		}
		if c.form != text {
			continue
		}
		if err := d.encoded(c, collation); err != nil {
			return nil, err
		}
	}
	return columns, nil
}

// short is for the type of short texts, which is that of enums and sets too. The two bytes of meta have the real type and a length of up to ten
// bits, of which two are turned among those of the type.
func (c *column) short(meta int, collation, ofLabels uint64, enum, set []string) uint64 {
	kind, length := meta>>8, meta&0xff
	switch byte(kind) {
	case gomysql.MYSQL_TYPE_ENUM:
		c.kind, c.form, c.size, c.labels = byte(kind), text, length, enum
		return ofLabels
	case gomysql.MYSQL_TYPE_SET:
		c.kind, c.form, c.size, c.labels = byte(kind), text, length, set
		return ofLabels
	}
	length |= (kind&0x30 ^ 0x30) << 4
	c.form, c.size = text, widthOf(length)
	if collation == binaryCharset {
		c.pad = length
	}
	return collation
}

func widthOf(length int) int {
	if length < 256 {
		return 1
	}
	return 2
}

// encoded says in which character set the texts are. Labels are made UTF-8 at once.
func (d *decoder) encoded(c *column, collation uint64) (err error) {
	if collation == binaryCharset && c.labels == nil {
		c.form = octets
		return nil
	}
	name := d.about.collations[collation]
	set, known := charsets[name]
	if !known {
		return userFailure("it has strings in the character set %q (collation %d), which cannot be read from the binlog", name, collation)
	}
	c.charset = set
	if c.labels == nil || set == nil {
		return nil
	}
	labels := make([]string, len(c.labels))
	for i, l := range c.labels {
		made, err := set.decode([]byte(l))
		if err != nil {
			return fmt.Errorf("a label of an enum or set: %w", err)
		}
		labels[i] = string(made)
	}
	c.labels, c.charset = labels, nil
	return nil
}
