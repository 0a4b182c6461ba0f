package main

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector/collect"
	"github.com/weirflow/weir/connector/slice"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
)

// TestGuide keeps the files that the guide shows equal to those that are compiled and run here.
func TestGuide(t *testing.T) {
	text, err := os.ReadFile("../../docs/guide/module.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"main.go", "main_test.go", "stations.go", "testdata/rides.jsonl", "testdata/stations.csv"} {
		data, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(string(text), "\n"+string(data)+"```\n") {
			t.Errorf("docs/guide/module.md does not show %s as it is", name)
		}
	}
}

func TestNames(t *testing.T) {
	p := sdk.New("names")
	got := collect.New[Busy]()
	sdk.Write(withNames(sdk.Read(p, slice.Of(Busy{Station: "h"}, Busy{Station: "x"})), "testdata/stations.csv"), got)
	if err := run.Run(t.Context(), p, run.Options{Parallelism: 1}); err != nil {
		t.Fatal(err)
	}
	if r := got.Results(); !slices.Equal(r, []Busy{{Station: "harbour"}, {Station: "x"}}) {
		t.Errorf("got %v", r)
	}
}
