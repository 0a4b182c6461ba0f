package file

import (
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/format/parquet"
)

// ticksFiller is for the times of the engine, which count microseconds.
func ticksFiller(f *field, s *parquet.Schema, tell misfit) filler {
	at := func(v time.Time) (flow.Time, bool) { return flow.TimeOf(v), true }
	switch {
	case s.Physical == parquet.Int96:
		return each(f, tell, func(v *parquet.Values) []parquet.Moment { return v.Moments }, func(v parquet.Moment) (flow.Time, bool) {
			return at(time.Unix(int64(v.Day)*24*60*60, v.Nanos))
		})
	case s.Meaning != parquet.Timestamp || s.Physical != parquet.Int64:
		return nil
	case s.Unit == parquet.Micros:
		return copied[int64, int64](f, int64s)
	case s.Unit == parquet.Millis:
		return each(f, tell, int64s, func(v int64) (flow.Time, bool) { return at(time.UnixMilli(v)) })
	}
	return each(f, tell, int64s, func(v int64) (flow.Time, bool) { return at(time.Unix(0, v)) })
}

func timeFiller(f *field, s *parquet.Schema, tell misfit) filler {
	switch {
	case s.Physical == parquet.Int96: // as Impala, Hive and Spark write times
		return each(f, tell, func(v *parquet.Values) []parquet.Moment { return v.Moments }, func(v parquet.Moment) (time.Time, bool) {
			return time.Unix(int64(v.Day)*24*60*60, v.Nanos).UTC(), true
		})
	case s.Meaning == parquet.Date && s.Physical == parquet.Int32:
		return each(f, tell, int32s, func(v int32) (time.Time, bool) { return time.Unix(int64(v)*24*60*60, 0).UTC(), true })
	case s.Meaning != parquet.Timestamp || s.Physical != parquet.Int64:
		return nil
	case s.Unit == parquet.Millis:
		return each(f, tell, int64s, func(v int64) (time.Time, bool) { return time.UnixMilli(v).UTC(), true })
	case s.Unit == parquet.Micros:
		return each(f, tell, int64s, func(v int64) (time.Time, bool) { return time.UnixMicro(v).UTC(), true })
	}
	return each(f, tell, int64s, func(v int64) (time.Time, bool) { return time.Unix(0, v).UTC(), true })
}

// clockFiller is for times of day, which begin at midnight, and spans of time.
func clockFiller(f *field, s *parquet.Schema, tell misfit) filler {
	unit := int64(time.Second) / int64(s.Unit)
	in := func(v int64) (time.Duration, bool) {
		d := v * unit
		return time.Duration(d), d/unit == v
	}
	text := func(v int64) (string, bool) {
		d, ok := in(v)
		return clock(d), ok
	}
	switch {
	case f.typ == durationType && s.Physical == parquet.Int32:
		return each(f, tell, int32s, func(v int32) (time.Duration, bool) { return in(int64(v)) })
	case f.typ == durationType && s.Physical == parquet.Int64:
		return each(f, tell, int64s, in)
	case f.typ.Kind() != reflect.String || s.Meaning == parquet.Span:
		return nil
	case s.Physical == parquet.Int32:
		return each(f, tell, int32s, func(v int32) (string, bool) { return text(int64(v)) })
	case s.Physical == parquet.Int64:
		return each(f, tell, int64s, text)
	}
	return nil
}

// clock writes a time of day as "15:04:05.999999999" would, and midnight at the end of the day as 24:00:00.
func clock(d time.Duration) string {
	s := fmt.Sprintf("%02d:%02d:%02d", d/time.Hour, d/time.Minute%60, d/time.Second%60)
	d %= time.Second
	if d != 0 {
		s += strings.TrimRight(fmt.Sprintf(".%09d", d), "0")
	}
	return s
}
