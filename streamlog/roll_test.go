package streamlog

import (
	"context"
	"testing"
)

func TestRollIsPostponed(t *testing.T) {
	const extentSize = 64 << 10
	l := newTestShards(t, 1, func(o *Options) {
		o.ExtentSize = extentSize
		o.MayRoll = func(context.Context) bool { return false }
	}).Root()
	var largest int64
	for i := range 200 {
		value := append(make([]byte, 1<<10), byte(i))
		err := l.execute(t.Context(), func(*state) (*command, error) {
			return &command{Values: &valuesChange{Namespace: properties, Put: map[string][]byte{"padding": value}}}, nil
		})
		if err != nil {
			t.Fatal(err)
		}
		l.inspect(func(s *state) { largest = max(largest, s.active.Size) })
	}
	if largest < 1.5*extentSize || largest > 2.5*extentSize {
		t.Errorf("the extent has grown to %d bytes, want about %d", largest, 2*extentSize)
	}
}
