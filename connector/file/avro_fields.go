package file

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/avro"
)

// avroFields are the fields of the struct T by their names in Avro, none if it is no
// struct.
func avroFields[T any]() ([]wanted, error) {
	t := reflect.TypeFor[T]()
	if t.Kind() != reflect.Struct || t == timeType {
		return nil, nil
	}
	return addAvroFields(nil, t, nil)
}

// addAvroFields adds the fields of t, which is within the structs around, as the library finds them (package avro,
// "Struct tags"). Its SchemaFor refuses types that it decodes into.
func addAvroFields(fields []wanted, t reflect.Type, around []reflect.Type) ([]wanted, error) {
	if slices.Contains(around, t) {
		return fields, nil
	}
	around = append(around, t)
	for i := range t.NumField() {
		f := t.Field(i)
		name, options, _ := strings.Cut(f.Tag.Get("avro"), ",")
		typ, pointer := f.Type, f.Type.Kind() == reflect.Pointer
		if pointer {
			typ = typ.Elem()
		}
		inline := f.Anonymous && name == "" || slices.Contains(strings.Split(options, ","), "inline")
		var err error
		switch {
		case name == "-":
		case inline && typ.Kind() == reflect.Struct:
			fields, err = addAvroFields(fields, typ, around)
		case !f.IsExported():
		case !decodable(typ):
			err = fmt.Errorf("file: field %s of %s has type %s, which Avro does not support; exclude it with the tag `avro:\"-\"`", f.Name, t, f.Type)
		default:
			fields = append(fields, wanted{Name: cmp.Or(name, f.Name), Optional: pointer || typ.Kind() == reflect.Interface})
		}
		if err != nil {
			return nil, err
		}
	}
	return fields, nil
}

// decodable is false for types that no value of Avro fits.
func decodable(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Chan, reflect.Func, reflect.Complex64, reflect.Complex128, reflect.UnsafePointer:
		return false
	case reflect.Interface:
		return t.NumMethod() == 0
	}
	return true
}

// matchFields finds which of the fields records written by schema w have. It refuses those that have none.
func matchFields(w *avro.Schema, fields []wanted, path string) ([]wanted, error) {
	root := w.Root()
	if len(fields) == 0 || root.Type != "record" || len(root.Fields) == 0 {
		return nil, nil
	}
	var all []string
	for _, f := range root.Fields {
		all = append(all, f.Name)
	}
	found, any := slices.Clone(fields), false
	for i := range found {
		found[i].Had = slices.Contains(all, found[i].Name)
		any = any || found[i].Had
	}
	if !any {
		return nil, refused(path, "has the fields %q, but the record type has none of them; map them with `avro:\"...\"` tags", all)
	}
	return found, nil
}
