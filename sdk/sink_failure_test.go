package sdk_test

import (
	"strings"
	"testing"

	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/connector/slice"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
)

// TestSinkNamesRecord: the record that a sink refuses is shown, whichever it is of its batch, with all that the sink says
// of it.
func TestSinkNamesRecord(t *testing.T) {
	type place struct{ City string }
	p := sdk.New("places")
	sdk.Write(sdk.Read(p, slice.Of(place{"Bern"}, place{"Basel"}, place{"Z\xfcrich"}, place{"Chur"})), file.CSVSink[place](t.TempDir()))
	err := run.Run(t.Context(), p, run.Options{Parallelism: 1})
	for _, want := range []string{"record 3 of this subtask's input: {City:Z\uFFFDrich}", "cannot be written as csv", "is not valid UTF-8"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q is missing: %v", want, err)
		}
	}
}
