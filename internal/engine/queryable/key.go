package queryable

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"reflect"
	"strconv"
	"strings"
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/codec"
	"github.com/weirflow/weir/flow/keyhash"
)

// keyType reads and hashes keys by nothing but their schema: a Go type is made from it, and then the
// engine's own functions are used.
type keyType struct {
	schema codec.Schema
	goType reflect.Type // nil where only the program knows how keys are encoded, or hashed
	codec  *codec.Type
	hash   *keyhash.Type
}

func newKeyType(s codec.Schema) *keyType {
	k := &keyType{schema: s}
	t, ok := typeOf(&s)
	if !ok {
		return k
	}
	var err, herr error
	k.codec, err = codec.Of(t)
	k.hash, herr = keyhash.Of(t)
	if err == nil && herr == nil {
		k.goType = t
	}
	return k
}

var kinds = map[codec.Kind]reflect.Type{
	codec.KindBool: reflect.TypeFor[bool](), codec.KindString: reflect.TypeFor[string](),
	codec.KindInt8: reflect.TypeFor[int8](), codec.KindInt16: reflect.TypeFor[int16](), codec.KindInt32: reflect.TypeFor[int32](), codec.KindInt64: reflect.TypeFor[int64](),
	codec.KindUint8: reflect.TypeFor[uint8](), codec.KindUint16: reflect.TypeFor[uint16](), codec.KindUint32: reflect.TypeFor[uint32](), codec.KindUint64: reflect.TypeFor[uint64](),
	codec.KindFloat32: reflect.TypeFor[float32](), codec.KindFloat64: reflect.TypeFor[float64](),
}

// mostParts bounds what one key is made of: the schema comes from elsewhere.
const mostParts = 1 << 12

// typeOf is a type whose values are encoded and hashed as those of the schema's.
func typeOf(s *codec.Schema) (reflect.Type, bool) {
	if s == nil || s.Len < 0 || s.Len > mostParts || len(s.Fields) > mostParts {
		return nil, false
	}
	switch s.Kind {
	case codec.KindByteArray:
		return reflect.ArrayOf(s.Len, reflect.TypeFor[byte]()), true
	case codec.KindArray:
		e, ok := typeOf(s.Elem)
		if !ok {
			return nil, false
		}
		return reflect.ArrayOf(s.Len, e), true
	case codec.KindStruct:
		fields := make([]reflect.StructField, len(s.Fields))
		for i := range s.Fields {
			t, ok := typeOf(&s.Fields[i].Type)
			if !ok {
				return nil, false
			}
			fields[i] = reflect.StructField{Name: "F" + strconv.Itoa(i), Type: t}
		}
		return reflect.StructOf(fields), true
	}
	t, ok := kinds[s.Kind]
	return t, ok
}

// hashOf is the hash of an encoded key; ok is false where only the program knows it, or the key is of another type.
func (k *keyType) hashOf(key []byte) (h flow.Hash, ok bool) {
	if k.goType == nil {
		return 0, false
	}
	v := reflect.New(k.goType)
	p := v.UnsafePointer()
	if rest, err := k.codec.Decode(key, p); err != nil || len(rest) > 0 {
		return 0, false
	}
	return k.hash.Hash(p), true
}

// encode turns a key in JSON into its stored form.
func (k *keyType) encode(text []byte) ([]byte, error) {
	if k.goType == nil {
		return nil, fmt.Errorf("keys of type %s have a custom encoding: use the Go client, which knows the type", k.schema)
	}
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	var v any
	if err := d.Decode(&v); err != nil {
		return nil, fmt.Errorf("%.100s is not valid JSON: %w", text, err)
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%.100s is more than one value", text)
	}
	to := reflect.New(k.goType)
	if err := set(to.Elem(), &k.schema, v); err != nil {
		return nil, fmt.Errorf("%.100s is not a key of type %s: %w", text, k.schema, err)
	}
	return k.codec.Append(nil, unsafe.Pointer(to.Pointer())), nil
}

// encodeWord is encode for what people type: a key that is text needs no quotes.
func (k *keyType) encodeWord(word string) ([]byte, error) {
	if k.schema.Kind == codec.KindString {
		var text string
		if !strings.HasPrefix(word, `"`) || json.Unmarshal([]byte(word), &text) != nil {
			text = word
		}
		return k.codec.Append(nil, unsafe.Pointer(&text)), nil
	}
	return k.encode([]byte(word))
}

// set puts a value of JSON, as [codec.JSON] writes it, where one of the schema is wanted.
func set(to reflect.Value, s *codec.Schema, v any) error {
	switch s.Kind {
	case codec.KindStruct:
		fields, ok := v.(map[string]any)
		if !ok {
			return wanted("an object with fields "+s.String(), v)
		}
		for i := range s.Fields {
			f := &s.Fields[i]
			one, ok := fields[f.Name]
			if !ok {
				return fmt.Errorf("there is no field %q", f.Name)
			}
			if err := set(to.Field(i), &f.Type, one); err != nil {
				return fmt.Errorf("field %q: %w", f.Name, err)
			}
		}
		if len(fields) > len(s.Fields) {
			return fmt.Errorf("it has %d fields, not %d", len(fields), len(s.Fields))
		}
		return nil
	case codec.KindArray:
		all, ok := v.([]any)
		if !ok || len(all) != s.Len {
			return wanted(fmt.Sprintf("a list of %d values", s.Len), v)
		}
		for i, one := range all {
			if err := set(to.Index(i), s.Elem, one); err != nil {
				return fmt.Errorf("value %d: %w", i, err)
			}
		}
		return nil
	case codec.KindByteArray:
		text, _ := v.(string)
		b, err := base64.StdEncoding.DecodeString(text)
		if err != nil || len(b) != s.Len {
			return wanted(fmt.Sprintf("%d bytes in base64", s.Len), v)
		}
		reflect.Copy(to, reflect.ValueOf(b))
		return nil
	}
	return setScalar(to, s, v)
}

func setScalar(to reflect.Value, s *codec.Schema, v any) error {
	switch to.Kind() {
	case reflect.Bool:
		if b, ok := v.(bool); ok {
			to.SetBool(b)
			return nil
		}
	case reflect.String:
		if text, ok := v.(string); ok {
			to.SetString(text)
			return nil
		}
	case reflect.Float32, reflect.Float64:
		text := fmt.Sprint(v) // also of "NaN"
		f, err := strconv.ParseFloat(text, to.Type().Bits())
		if _, number := v.(json.Number); err == nil && (number || math.IsNaN(f) || math.IsInf(f, 0)) {
			to.SetFloat(f)
			return nil
		}
	default:
		n, ok := v.(json.Number)
		if !ok {
			break
		}
		if to.CanInt() {
			i, err := strconv.ParseInt(n.String(), 10, to.Type().Bits())
			if err == nil {
				to.SetInt(i)
				return nil
			}
		} else if u, err := strconv.ParseUint(n.String(), 10, to.Type().Bits()); err == nil {
			to.SetUint(u)
			return nil
		}
	}
	return wanted("a "+s.String(), v)
}

func wanted(what string, v any) error {
	text, err := json.Marshal(v)
	if err != nil {
		text = []byte("it")
	}
	return fmt.Errorf("%.60s is not %s", text, what)
}
