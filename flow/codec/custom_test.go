package codec_test

import (
	"strings"
	"testing"

	"github.com/weirflow/weir/flow/codec"
)

// TestOtherMethods: a type that was written by other methods than those which would read it now is
// refused. Who does not say which, as older releases, is believed.
func TestOtherMethods(t *testing.T) {
	now := must[texted[int]](t)
	was := now.Schema()
	was.As = "encoding.BinaryMarshaler"
	if _, err := now.Reading(was); err == nil || !strings.Contains(err.Error(), "written by its encoding.BinaryMarshaler, and would be read by its encoding.TextMarshaler") {
		t.Errorf("%v", err)
	}
	was.As = ""
	if !now.Schema().Holds(was) {
		t.Error("an older schema is another")
	}
	if _, err := now.ReadingFor(was, codec.ForPart); err != nil {
		t.Error(err)
	}
}
