package protorow

import (
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/weirflow/weir/internal/base/unscaled"
	"github.com/weirflow/weir/table"
)

// builtInFiles declares what schemas in a Confluent registry may import without a reference, besides google/protobuf.
var builtInFiles = map[string]string{
	"google/type/date.proto": `syntax = "proto3"; package google.type; message Date { int32 year = 1; int32 month = 2; int32 day = 3; }`,
	"google/type/timeofday.proto": `syntax = "proto3"; package google.type;
		message TimeOfDay { int32 hours = 1; int32 minutes = 2; int32 seconds = 3; int32 nanos = 4; }`,
	"google/type/money.proto": `syntax = "proto3"; package google.type;
		message Money { string currency_code = 1; int64 units = 2; int32 nanos = 3; }`,
	"google/type/latlng.proto": `syntax = "proto3"; package google.type; message LatLng { double latitude = 1; double longitude = 2; }`,
	"confluent/type/decimal.proto": `syntax = "proto3"; package confluent.type;
		message Decimal { bytes value = 1; uint32 precision = 2; int32 scale = 3; }`,
	"confluent/meta.proto": `syntax = "proto3"; package confluent; import "google/protobuf/descriptor.proto";
		message Meta { string doc = 1; map<string, string> params = 2; repeated string tags = 3; }
		extend google.protobuf.FileOptions { Meta file_meta = 1088; }
		extend google.protobuf.MessageOptions { Meta message_meta = 1088; }
		extend google.protobuf.FieldOptions { Meta field_meta = 1088; }
		extend google.protobuf.EnumOptions { Meta enum_meta = 1088; }
		extend google.protobuf.EnumValueOptions { Meta enum_value_meta = 1088; }`,
}

// parts are the fields of a well-known type.
type parts [4]occurrence

// wellKnown converts a message that stands for one value.
type wellKnown struct {
	typ   table.Type
	read  func(p parts, v *table.Vector, row int) error
	write func(v *table.Vector, row int) (parts, error)
}

func integers(all ...int64) (p parts) {
	for i, x := range all {
		p[i].bits = uint64(x)
	}
	return p
}

func (p *parts) int32(i int) int { return int(int32(p[i].bits)) }

// micros returns the value of a Timestamp or a Duration.
func (p *parts) micros() (int64, error) {
	const tenThousandYears = 315_576_000_000
	seconds := int64(p[0].bits)
	if seconds > tenThousandYears || seconds < -tenThousandYears {
		return 0, fmt.Errorf("%d seconds are out of range", seconds)
	}
	return seconds*1e6 + int64(p.int32(1))/1000, nil
}

const secondsPerDay = 24 * 60 * 60

var wellKnownTypes = map[protoreflect.FullName]*wellKnown{
	"google.protobuf.Timestamp": {table.Instant.Of(),
		func(p parts, v *table.Vector, row int) (err error) {
			v.Integers[row], err = p.micros()
			return err
		},
		func(v *table.Vector, row int) (parts, error) {
			t := time.UnixMicro(v.Integers[row])
			return integers(t.Unix(), int64(t.Nanosecond())), nil
		}},
	"google.protobuf.Duration": {table.Interval.Of(),
		func(p parts, v *table.Vector, row int) error {
			micros, err := p.micros()
			v.Intervals[row] = table.Span{Micros: micros}
			return err
		},
		func(v *table.Vector, row int) (parts, error) {
			s := v.Intervals[row]
			if s.Months != 0 {
				return parts{}, fmt.Errorf("%s is not a Duration, because months vary in length", s)
			}
			return integers(s.Order()/1e6, s.Order()%1e6*1000), nil
		}},
	"google.type.Date": {table.Date.Of(),
		func(p parts, v *table.Vector, row int) error {
			t := time.Date(p.int32(0), time.Month(p.int32(1)), p.int32(2), 0, 0, 0, 0, time.UTC)
			if t.Year() < 1 || t.Year() > 9999 || int(t.Month()) != p.int32(1) || t.Day() != p.int32(2) {
				return fmt.Errorf("%d-%d-%d is not a valid date", p.int32(0), p.int32(1), p.int32(2))
			}
			v.Integers[row] = t.Unix() / secondsPerDay
			return nil
		},
		func(v *table.Vector, row int) (parts, error) {
			year, month, day := time.Unix(v.Integers[row]*secondsPerDay, 0).UTC().Date()
			return integers(int64(year), int64(month), int64(day)), nil
		}},
	"google.type.TimeOfDay": {table.TimeOfDay.Of(),
		func(p parts, v *table.Vector, row int) error {
			micros := (int64(p.int32(0))*3600+int64(p.int32(1))*60+int64(p.int32(2)))*1e6 + int64(p.int32(3))/1000
			v.Integers[row] = micros
			if micros < 0 || micros > secondsPerDay*1e6 {
				return errors.New("the time of day is out of range")
			}
			return nil
		},
		func(v *table.Vector, row int) (parts, error) {
			x := v.Integers[row]
			return integers(x/3600e6, x/60e6%60, x/1e6%60, x%1e6*1000), nil
		}},
	"confluent.type.Decimal": {table.Decimal.Of(),
		func(p parts, v *table.Vector, row int) error {
			if max(len(p[0].data), p.int32(2), -p.int32(2)) > unscaled.Max {
				return table.ErrDigits
			}
			return v.SetText(table.Decimal.Of(), row, unscaled.Text(p[0].data, p.int32(2)))
		},
		func(v *table.Vector, row int) (parts, error) {
			x := v.Numbers[row]
			return parts{{data: unscaled.Bytes(new([16]byte), x.High, x.Low)}, {}, {bits: uint64(x.Scale)}}, nil
		}},
}

func wellKnownOf(m *Message) *wellKnown {
	if len(m.fields) > len(parts{}) {
		return nil
	}
	if m.descriptor.ParentFile().Path() != "google/protobuf/wrappers.proto" {
		return wellKnownTypes[m.descriptor.FullName()]
	}
	f := m.fields[0]
	return &wellKnown{f.item,
		func(p parts, v *table.Vector, row int) error { return f.read(&p[0], v, row) },
		func(v *table.Vector, row int) (p parts, err error) {
			p[0], err = f.write(v, row)
			return p, err
		}}
}
