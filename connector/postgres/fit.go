package postgres

import (
	"database/sql/driver"
	"fmt"
	"math"
	"math/big"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirflow/weir/internal/base/lazyregexp"
)

// catalogued is what the server's catalogue says of a column, beside how it describes a query's result.
type catalogued struct {
	SQL      string // its type, with the modifier
	Domain   bool   // it is one
	Full     bool   // it is NOT NULL, and no trigger fills it
	Receive  string // the function that reads the type's binary form
	Labels   []string
	Encoding string // of the database
	// MoneyScale is the number of fractional digits of money in the session's lc_monetary.
	MoneyScale int32
	// LocalMoney is true if the type has money among its elements or fields, and the session's lc_monetary formats money
	// differently from the C locale.
	LocalMoney bool
}

const (
	moneyOID = 790
	// ofModifier is what is added in the type modifier of varchar(n), char(n) and numeric(n,m).
	ofModifier = 4
)

// kinds are those of pgx's types that are looked at here. Of all others the server is asked.
var kinds = map[uint32]valueKind{
	pgtype.BoolOID: plain, pgtype.Int2OID: plain, pgtype.Int4OID: plain, pgtype.Int8OID: plain, pgtype.Float8OID: plain,
	pgtype.ByteaOID: plain, pgtype.UUIDOID: plain, pgtype.DateOID: plain, pgtype.TimestampOID: plain, pgtype.TimestamptzOID: plain,
	pgtype.IntervalOID: plain, pgtype.InetOID: plain, pgtype.OIDOID: plain,
	pgtype.TextOID: text, pgtype.VarcharOID: text, pgtype.BPCharOID: text,
	pgtype.NumericOID: numeric, pgtype.Float4OID: single, pgtype.BitOID: bits, pgtype.VarbitOID: bits, pgtype.TimeOID: clock,
	pgtype.JSONOID: jsonText, pgtype.JSONBOID: jsonBinary,
}

// columnOf makes the column of a field of type t, or says why there is none.
func columnOf(d pgconn.FieldDescription, in catalogued, types *pgtype.Map, t reflect.Type) (column, error) {
	c := column{oid: d.DataTypeOID, staged: d.DataTypeOID, sql: in.SQL, full: in.Full, domain: in.Domain}
	c.in(in.Encoding)
	field := t
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	known, ok := types.TypeForOID(c.oid)
	if !ok {
		return c, c.stranger(in, types, field, t)
	}
	element := c.oid
	if a, ok := known.Codec.(*pgtype.ArrayCodec); ok {
		c.array = true
		element = a.ElementType.OID
	}
	c.kind = kinds[element]
	modifier := int(d.TypeModifier)
	switch element {
	case pgtype.VarcharOID, pgtype.BPCharOID:
		c.longest = max(modifier-ofModifier, 0)
	case pgtype.BitOID, pgtype.VarbitOID:
		c.longest = max(modifier, 0)
		c.exact = element == pgtype.BitOID
	case pgtype.NumericOID:
		if m := modifier - ofModifier; m >= 0 {
			c.digits, c.scale = m>>16, (m&0x7ff^0x400)-0x400 // 11 bits with a sign
		}
	}
	switch {
	case t.Kind() == reflect.String && !known.Codec.FormatSupported(pgtype.BinaryFormatCode):
		c.cast(pgtype.TextOID) // pgx would send the text as the binary format, as for jsonpath.
	case t.Kind() == reflect.Interface || encodes(c.oid, field, t):
	case t.Kind() == reflect.String && parsers[c.oid] != nil:
		c.parse = parsers[c.oid]
	case t.Kind() == reflect.String || t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.String:
		c.cast(ownType(t)) // the server reads more spellings than pgx
	case t.Kind() != reflect.Slice: // of whose elements more may be known when there are some
		return c, c.misfit(field)
	}
	return c, nil
}

// stranger is for types that pgx does not know. It would take them for the field's own, and send
// that one's binary form (pgtype.Map.planEncode): money got an integer's bytes, as cents.
func (c *column) stranger(in catalogued, types *pgtype.Map, field, t reflect.Type) error {
	own := ownType(t)
	valuer, isValuer := reflect.New(t).Interface().(driver.Valuer)
	var empty driver.Value
	if isValuer {
		empty, _ = valuer.Value()
	}
	switch {
	case slices.Contains([]string{"textrecv", "varcharrecv", "bpcharrecv", "citextrecv", "enum_recv"}, in.Receive) &&
		(t.Kind() == reflect.String || t.Kind() == reflect.Interface):
		c.kind = text
		c.labels = in.Labels
	case in.Receive == "hstore_recv" && t.Kind() == reflect.Map && encodesBy(pgtype.HstoreCodec{}, t):
		types.RegisterType(&pgtype.Type{Name: "hstore", OID: c.oid, Codec: pgtype.HstoreCodec{}})
	case t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8: // is the type's own binary form
	case isValuer:
		// So are the bytes that it gives.
		if _, ok := empty.(string); ok {
			c.cast(pgtype.TextOID)
		}
	case c.oid == moneyOID && (own == pgtype.Int8OID || own == pgtype.Float8OID || own == pgtype.NumericOID):
		c.cast(pgtype.NumericOID) // the only one that has a cast to money without loss
	case c.oid == moneyOID && own == pgtype.TextOID:
		c.cast(pgtype.NumericOID) // how money reads a text depends on lc_monetary (PostgreSQL's docs, "Monetary Types")
		c.parse = func(s string) (any, error) { return parseMoney(s, in.MoneyScale) }
	case own == pgtype.TextOID && in.LocalMoney:
		return fmt.Errorf("the type %s contains money, which the server would parse by the rules of its lc_monetary; "+
			"run ALTER ROLE … SET lc_monetary = 'C' for the user of the sink", c.sql)
	case own != 0:
		c.cast(own)
	default:
		return c.misfit(field)
	}
	return nil
}

// in says which characters the column is sure to have. LATIN1 has those below 256; the first byte of
// others is 0xc4 or more in UTF-8. SQL_ASCII takes all bytes as they are, but nothing for escapes
// (PostgreSQL's docs, "Character Set Support").
func (c *column) in(encoding string) {
	c.utf8 = encoding == "UTF8"
	switch encoding {
	case "UTF8", "SQL_ASCII":
		c.sure = 0xff
	case "LATIN1":
		c.sure = 0xc3
	default:
		c.sure = 0x7f
	}
}

// cast has values staged as of another type than the column's.
func (c *column) cast(from uint32) {
	c.staged = from
	c.kind = asked
	c.array = false
	c.longest, c.digits, c.scale = 0, 0, 0
}

func (c *column) misfit(field reflect.Type) error {
	return fmt.Errorf("the column has type %s, to which %s cannot be converted; %s", c.sql, field, writeOtherType)
}

const writeOtherType = "write it as another type, such as text (a string in Go), or " + leaveOut

// encodes reports whether pgx makes a column's type of a field's. Its plans are kept by type, and
// an empty value's is not always right for others: so they are made in a map of their own.
func encodes(oid uint32, field, t reflect.Type) bool {
	v := reflect.New(t) // a field *T may have methods that T has not
	if field.Kind() != reflect.Pointer {
		v = v.Elem()
	}
	return pgtype.NewMap().PlanEncode(oid, pgtype.BinaryFormatCode, v.Interface()) != nil
}

func encodesBy(codec pgtype.Codec, t reflect.Type) bool {
	const oid = 1 << 31
	types := pgtype.NewMap()
	types.RegisterType(&pgtype.Type{Name: "x", OID: oid, Codec: codec})
	return types.PlanEncode(oid, pgtype.BinaryFormatCode, reflect.Zero(t).Interface()) != nil
}

// ownType is PostgreSQL's type for a field's, 0 if there is none.
func ownType(t reflect.Type) uint32 {
	if t == reflect.TypeFor[time.Time]() {
		return pgtype.TimestamptzOID
	}
	switch t.Kind() {
	case reflect.String:
		return pgtype.TextOID
	case reflect.Bool:
		return pgtype.BoolOID
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64, reflect.Uint8, reflect.Uint16, reflect.Uint32:
		return pgtype.Int8OID
	case reflect.Uint, reflect.Uint64:
		return pgtype.NumericOID
	case reflect.Float32, reflect.Float64:
		return pgtype.Float8OID
	case reflect.Slice:
		switch t.Elem().Kind() {
		case reflect.String:
			return pgtype.TextArrayOID
		case reflect.Float32: // such as embeddings, for which pgvector's type has a cast
			return pgtype.Float4ArrayOID
		case reflect.Float64:
			return pgtype.Float8ArrayOID
		case reflect.Int, reflect.Int16, reflect.Int32, reflect.Int64:
			return pgtype.Int8ArrayOID
		}
	}
	return 0
}

// parsers read strings for columns to which pgx brings none.
var parsers = map[uint32]func(string) (any, error){
	pgtype.Int2OID: parseInteger, pgtype.Int4OID: parseInteger, pgtype.Int8OID: parseInteger, pgtype.NumericOID: parseNumeric,
	pgtype.Float4OID: func(s string) (any, error) { return strconv.ParseFloat(strings.TrimSpace(s), 32) },
	pgtype.Float8OID: func(s string) (any, error) { return strconv.ParseFloat(strings.TrimSpace(s), 64) },
	pgtype.BitOID:    parseBits, pgtype.VarbitOID: parseBits,
	pgtype.UUIDOID: func(s string) (any, error) { var u pgtype.UUID; return &u, u.Scan(strings.TrimSpace(s)) },
}

func parseInteger(s string) (any, error) { return strconv.ParseInt(strings.TrimSpace(s), 10, 64) }

func parseNumeric(s string) (any, error) {
	var n pgtype.Numeric
	if err := n.ScanScientific(strings.TrimSpace(s)); err != nil {
		return nil, err
	}
	return n, nil
}

// moneyText matches money as the C locale formats it, and therefore as a source reads it.
var moneyText = lazyregexp.New(`^-?\$[0-9,]+\.[0-9]{2}$`)

// parseMoney parses an amount, or the text of a money value. The server stores money as a number of the currency's
// smallest unit, which the text shows with two fractional digits whatever the currency has; scale is how many it has.
func parseMoney(s string, scale int32) (any, error) {
	if !moneyText.MatchString(s) {
		return parseNumeric(s)
	}
	units, err := strconv.ParseInt(strings.NewReplacer("$", "", ",", "", ".", "").Replace(s), 10, 64)
	return pgtype.Numeric{Int: big.NewInt(units), Exp: -scale, Valid: true}, err
}

func parseBits(s string) (any, error) {
	var b pgtype.Bits
	if strings.Trim(s, "01") != "" {
		return nil, fmt.Errorf("%q is not a string of 0 and 1", s)
	}
	return b, b.Scan(s)
}

const (
	// The years between which a timestamp lies (PostgreSQL's docs, "Date/Time Types"), without the last
	// ones, for which pgx has no room (pgtype/timestamptz.go).
	firstYear, lastYear = -4712, 294246
)

// value is a field's value as pgx can encode it. Times lose their zone on their way through a job; so
// that a column without one gets the same wherever that happens, all are written in UTC.
func (c *column) value(v reflect.Value) (any, error) {
	x := v.Interface()
	switch x := x.(type) {
	case time.Time:
		return inUTC(x)
	case *time.Time:
		if x == nil {
			return nil, nil
		}
		return inUTC(*x)
	case []time.Time:
		all := make([]time.Time, len(x))
		for i, t := range x {
			var err error
			if all[i], err = inUTC(t); err != nil {
				return nil, err
			}
		}
		if x == nil {
			all = nil
		}
		return all, nil
	}
	if c.parse == nil && c.kind != single {
		return x, nil
	}
	for v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface {
		if v.IsNil() {
			return nil, nil
		}
		v = v.Elem()
	}
	if c.parse != nil {
		return c.parse(v.String())
	}
	for i := range lengthOf(v) {
		if f := numberAt(v, i); tooLarge(f) {
			return nil, fmt.Errorf("%g is too large for a column of type real", f)
		}
	}
	return x, nil
}

// lengthOf and numberAt go over a number, or a slice of such.
func lengthOf(v reflect.Value) int {
	if v.Kind() == reflect.Slice {
		return v.Len()
	}
	return 1
}

func numberAt(v reflect.Value, i int) float64 {
	if v.Kind() == reflect.Slice {
		v = v.Index(i)
	}
	if v.Kind() == reflect.Float64 {
		return v.Float()
	}
	return 0
}

// tooLarge reports whether a column of type real would turn a number into infinity, as pgx does
// (pgtype/float4.go) and the server's own cast rejects.
func tooLarge(f float64) bool { return math.IsInf(float64(float32(f)), 0) && !math.IsInf(f, 0) }

func inUTC(t time.Time) (time.Time, error) {
	t = t.UTC()
	if y := t.Year(); y < firstYear || y > lastYear {
		return t, fmt.Errorf("the year %d is out of range for PostgreSQL timestamps", y)
	}
	return t, nil
}
