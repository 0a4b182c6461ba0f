package table

import (
	"slices"
	"testing"
)

// FuzzElements wants the elements of an array to be the same after they were written.
func FuzzElements(f *testing.F) {
	for _, s := range []string{"{}", "{1,NULL,2}", `{"a b",c, "",null,"NULL"}`, `{"\"\\"}`, "{1", `{"a}`, "{a,}", `{"a"b}`, "{{1}}"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		all, err := Elements(s)
		if err != nil {
			return
		}
		again, err := Elements(ArrayText(all))
		if err != nil || !slices.Equal(all, again) {
			t.Errorf("%q has %v, which is written as %s, and read as %v, %v", s, all, ArrayText(all), again, err)
		}
	})
}

func TestArray(t *testing.T) {
	for text, want := range map[string]string{"{ 1.50 , null}": "{1.50,NULL}", "{}": "{}"} {
		v := NewVector(InTexts, 1)
		if err := v.SetText(ArrayOf(Decimal.Of()), 0, text); err != nil || v.Text(ArrayOf(Decimal.Of()), 0) != want {
			t.Errorf("%s is %s, %v, want %s", text, v.Texts[0], err, want)
		}
	}
	v := NewVector(InTexts, 1)
	for _, text := range []string{"{\u00a0}", "{\u3000a,b\u0085}"} {
		if err := v.SetText(ArrayOf(Text.Of()), 0, text); err != nil || v.Texts[0] != text {
			t.Errorf("%q is %q, %v", text, v.Texts[0], err)
		}
	}
	if err := v.SetText(ArrayOf(Int32.Of()), 0, "{a}"); err == nil {
		t.Error("a letter is a number")
	}
}
