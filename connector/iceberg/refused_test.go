package iceberg

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector/collect/sinktest"
)

// edited is a table of six rides whose metadata was changed by hand.
func edited(t *testing.T, edit func(m map[string]any)) string {
	t.Helper()
	location := t.TempDir()
	j := &sinktest.Job[ride]{Name: "job"}
	no(t, j.Start(t.Context(), Sink[ride](location)))
	write(t, j, 0, 6, 3)
	j.Stop()
	name := filepath.Join(location, "metadata", numbered(load(t, location).version))
	data, err := os.ReadFile(name)
	no(t, err)
	var m map[string]any
	d := json.NewDecoder(strings.NewReader(string(data)))
	d.UseNumber()
	no(t, d.Decode(&m))
	edit(m)
	data, err = json.Marshal(m)
	no(t, err)
	no(t, os.WriteFile(name, data, 0o666))
	return location
}

// TestRefused are tables that ask for more than is known here, and those that don't fit.
func TestRefused(t *testing.T) {
	type object = map[string]any
	field := func(m object, i int) object {
		return m["schemas"].([]any)[0].(object)["fields"].([]any)[i].(object)
	}
	for _, c := range []struct {
		edit        func(m object)
		read, write string
	}{
		{func(object) {}, "", ""},
		{func(m object) { m["format-version"] = 4 }, "version 4", "version 4"},
		{func(m object) { m["format-version"] = 3 }, "", "version 3"},
		{func(m object) { m["properties"].(object)["write.format.default"] = "orc" }, "", "format orc"},
		{func(m object) { field(m, 1)["name"] = "town" }, `no column "city"`, `no column "city"`},
		{func(m object) { field(m, 1)["name"] = "City" }, "", `not "city"`},
		{func(m object) { field(m, 0)["type"] = "int" }, "", "of type"},
		{func(m object) { field(m, 1)["initial-default"] = "Oslo" }, "", ""},
		{func(m object) { delete(m, "schemas") }, "lacks the table's schema", "lacks the table's schema"},
	} {
		location := edited(t, c.edit)
		says := func(what, want string, err error) {
			t.Helper()
			if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v; it should say %q", what, err, want)
			}
		}
		_, err := read(t, Source[ride](location))
		says("reading", c.read, err)
		j := &sinktest.Job[ride]{Name: "job", Epoch: 2}
		says("writing", c.write, j.Start(t.Context(), Sink[ride](location)))
		j.Stop()
	}
}

// TestDropped removes a table while a job writes to it, and makes another one under the name.
func TestDropped(t *testing.T) {
	location := t.TempDir()
	j := &sinktest.Job[ride]{Name: "job"}
	no(t, j.Start(t.Context(), Sink[ride](location)))
	write(t, j, 0, 2, 1)
	no(t, j.Write(rideOf(2)))
	for _, name := range []string{hint, numbered(3)} {
		no(t, os.Remove(filepath.Join(location, "metadata", name)))
	}
	if _, err := j.End(t.Context()); !errors.Is(err, ErrConflict) {
		t.Errorf("it was dropped: %v", err)
	}
	no(t, os.RemoveAll(filepath.Join(location, "metadata")))
	other := &sinktest.Job[ride]{Name: "other"}
	no(t, other.Start(t.Context(), Sink[ride](location)))
	other.Stop()
	if err := j.Start(t.Context(), Sink[ride](location)); !errors.Is(err, ErrConflict) {
		t.Errorf("it was made anew: %v", err)
	}
	j.Stop()
}

// TestDamaged cuts off each file of a table in turn: that is an error, and never fewer rows.
func TestDamaged(t *testing.T) {
	location := edited(t, func(map[string]any) {})
	no(t, filepath.WalkDir(location, func(path string, e os.DirEntry, err error) error {
		if err != nil || e.IsDir() || e.Name() == hint || strings.HasPrefix(e.Name(), ".") {
			return err
		}
		whole, err := os.ReadFile(path)
		no(t, err)
		for _, size := range []int{0, len(whole) / 2, len(whole) - 1} {
			no(t, os.WriteFile(path, whole[:size], 0o666))
			if got, err := read(t, Source[ride](location)); err == nil && len(got) != 6 {
				t.Errorf("%s with %d of %d bytes: %d rows", path, size, len(whole), len(got))
			}
		}
		no(t, os.Remove(path))
		if got, err := read(t, Source[ride](location)); err == nil && len(got) != 6 {
			t.Errorf("without %s: %d rows", path, len(got))
		}
		return os.WriteFile(path, whole, 0o666)
	}))
	if _, err := read(t, Source[ride](filepath.Join(location, "metadata", "none.metadata.json"))); !errors.Is(err, ErrNoTable) {
		t.Errorf("a metadata file that is not there: %v", err)
	}
}
