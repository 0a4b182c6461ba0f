package mysql

import (
	"fmt"
	"slices"
	"strings"

	gomysql "github.com/go-mysql-org/go-mysql/mysql"
	"github.com/go-mysql-org/go-mysql/replication"

	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/flow"
)

// columnsOf describes how the binlog stores the columns of a table. types are the event's original type codes.
func (d *decoder) columnsOf(t *sourceTable, e *replication.TableMapEvent, types []byte) ([]column, error) {
	columns, names := make([]column, e.ColumnCount), e.ColumnNameString()
	if len(names) != len(columns) {
		return nil, flow.CodeSourceChanged.Wrap(userFailure("the binlog no longer contains the column names"),
			dbrow.Resnapshot.Prefix("run SET GLOBAL binlog_row_metadata = FULL, and "))
	}
	natural := e.UnsignedMap()
	collations := e.CollationMap()
	ofLabels := e.EnumSetCollationMap()
	enums, sets := e.EnumStrValueMap(), e.SetStrValueMap()
	for i := range columns {
		c, meta := &columns[i], int(e.ColumnMeta[i])
		c.kind = e.ColumnType[i]
		c.form = signed
		c.name = names[i]
		c.compressed = types[i] == compressedBlob || types[i] == compressedVarchar
		c.unread = !t.reads(c.name)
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
			c.form = moment
			c.scale = meta
		case gomysql.MYSQL_TYPE_TIME2:
			c.form = span
			c.scale = meta
		case gomysql.MYSQL_TYPE_NEWDECIMAL:
			c.form = decimal
			c.precision = meta >> 8
			c.scale = meta & 0xff
		case gomysql.MYSQL_TYPE_BIT:
			c.form = bits
			c.size = (meta>>8*8 + meta&0xff + 7) / 8
		case gomysql.MYSQL_TYPE_JSON:
			c.form = document
			c.size = meta
		case gomysql.MYSQL_TYPE_GEOMETRY, gomysql.MYSQL_TYPE_VECTOR:
			c.form = octets
			c.size = meta
		case gomysql.MYSQL_TYPE_BLOB:
			c.form = text
			c.size = meta
		case gomysql.MYSQL_TYPE_VARCHAR, gomysql.MYSQL_TYPE_VAR_STRING:
			c.form = text
			c.size = widthOf(meta)
		case gomysql.MYSQL_TYPE_STRING:
			collation = c.short(meta, collation, ofLabels[i], enums[i], sets[i])
		case gomysql.MYSQL_TYPE_TIMESTAMP, gomysql.MYSQL_TYPE_DATETIME, gomysql.MYSQL_TYPE_TIME:
			return nil, flow.CodeSourceChanged.Wrap(userFailure("it has temporal columns in the storage format of very old servers"),
				dbrow.Resnapshot.Prefix("run ALTER TABLE … FORCE, and "))
		default:
			return nil, fmt.Errorf("the binlog has a column of the unknown type %d", c.kind)
		}
		if c.form != text {
			continue
		}
		if fixed, ok := fixedTypes[t.types[strings.ToLower(c.name)]]; ok && c.pad == fixed.size {
			c.format = fixed.format
		} else if err := d.encoded(c, collation); err != nil {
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
		c.kind = byte(kind)
		c.form = text
		c.size = length
		c.labels = enum
		return ofLabels
	case gomysql.MYSQL_TYPE_SET:
		c.kind = byte(kind)
		c.form = text
		c.size = length
		c.labels = set
		return ofLabels
	}
	length |= (kind&0x30 ^ 0x30) << 4
	c.form = text
	c.size = widthOf(length)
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

// encoded sets the character set of a string column, and converts the labels of an enum or a set.
func (d *decoder) encoded(c *column, collation uint64) (err error) {
	if collation == binaryCharset && c.labels == nil {
		c.form = octets
		return nil
	}
	if c.unread {
		return nil
	}
	name, known := d.about.collations[collation]
	if !known {
		return userFailure("column %q has the collation %d in the binlog, which the server does not know", c.name, collation)
	}
	if c.charset, err = d.charset(name); err != nil || c.labels == nil {
		return err
	}
	labels := make([]string, len(c.labels))
	for i, l := range c.labels {
		text, _ := c.charset.decode(nil, []byte(l))
		labels[i] = string(text)
	}
	c.labels = labels
	c.charset = nil
	return nil
}

// reads reports whether the values of a column are needed.
func (t *sourceTable) reads(column string) bool { return t.replicated != nil || t.field(column) >= 0 }

// field returns the index of a column's field, or -1.
func (t *sourceTable) field(column string) int {
	return slices.IndexFunc(t.Fields, func(f dbrow.Field) bool { return strings.EqualFold(f.Column, column) })
}
