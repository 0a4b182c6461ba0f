package agent

import (
	"reflect"
	"testing"

	"github.com/weirflow/weir/api"
)

// TestSameStatus: a change of any field except the epoch counts, including fields that are added later.
func TestSameStatus(t *testing.T) {
	for f := range reflect.TypeFor[api.AllocStatus]().Fields() {
		var a, b api.AllocStatus
		switch v := reflect.ValueOf(&b).Elem().FieldByIndex(f.Index); v.Kind() {
		case reflect.String:
			v.SetString("x")
		case reflect.Int:
			v.SetInt(1)
		case reflect.Slice:
			v.Set(reflect.MakeSlice(f.Type, 1, 1))
		case reflect.Pointer:
			v.Set(reflect.New(f.Type.Elem()))
		default:
			t.Fatalf("%s is of a kind that this test cannot change", f.Name)
		}
		if sameStatus(&a, &b) || sameStatus(&b, &a) || !sameStatus(&b, &b) {
			t.Errorf("%s is not compared", f.Name)
		}
	}
	of := func(r api.JobReport) *api.AllocStatus { return &api.AllocStatus{Job: &r} }
	if !sameStatus(of(api.JobReport{Epoch: 1}), of(api.JobReport{Epoch: 2})) || sameStatus(of(api.JobReport{Attempt: 1}), of(api.JobReport{Attempt: 2})) {
		t.Error("of a job's report all but the epoch is to be compared")
	}
}
