package lint

import (
	"fmt"
	"slices"
	"strings"
)

// layers is the drawing of the system, from the bottom up. A member may import
// members of lower lines; members of one line are strangers to each other. A
// folder belongs to the longest member that it is in: sdk/run to sdk/run, sdk/x
// to sdk. What stands here stands in the map of ARCHITECTURE.md too.
var layers = [][]string{
	{"flow", "table", "api", "obs", "internal/lint", "internal/base/gate", "internal/base/vector", "internal/base/vectorform",
		"internal/base/frames", "internal/base/invariants", "internal/base/kernel", "internal/base/octets", "internal/base/prefetch",
		"internal/base/timetext", "internal/base/pgtime", "internal/base/mempool", "internal/base/spillfile", "internal/base/unpack", "internal/base/size",
		"internal/base/unscaled", "internal/base/retry", "internal/base/scram", "internal/base/blockcodec", "internal/base/atomicfile",
		"internal/test/program", "internal/test/ports", "internal/base/properties", "internal/base/lazyregexp",
		"internal/base/startup", "internal/base/fencedlog", "internal/format/arraytext"},
	{"internal/engine/afterrestore", "graph", "state", "shuffle", "checkpoint", "streamlog", "cluster", "api/client", "internal/format/parquet", "internal/format/jsonrow",
		"internal/format/csv", "internal/format/xlsx", "internal/format/orc", "internal/format/metastore", "internal/engine/extsort", "internal/engine/opstats",
		"internal/engine/streamuse"},
	{"operator", "internal/engine/queryable", "internal/engine/sortop", "internal/engine/commitgroup", "internal/engine/sharedsource",
		"internal/engine/weirstore",
		"internal/engine/tablescan",
		"internal/format/avrorow", "internal/format/protorow"},
	{"connector", "runtime", "scheduler", "sql", "beam", "sdk", "web", "internal/backup", "streamlog/schemaregistry", "streamlog/objectstore"},
	{"database"},
	{"internal/node", "streamlog/export", "streamlog/mirror"},
	{"agent"},
	{"sdk/run", "sdk/sql", "sdk/sdktest", "internal/test/localcluster", "internal/test/kit"},
	{"cmd", "examples", "bench", "docs", "internal/test/system", "scripts"},
}

// neighbours are the imports along one line that are allowed after all.
var neighbours = map[[2]string]string{
	{"sql", "connector"}:                                     "tables are read and written through connectors",
	{"sql", "scheduler"}:                                     "the options of a job include the scheduler's listener",
	{"internal/engine/sortop", "operator"}:                   "the sort operators that SQL and the SDK share are not public API",
	{"internal/engine/tablescan", "operator"}:                "reading a source outside a task is not public API",
	{"internal/engine/commitgroup", "operator"}:              "the interface by which sinks commit together is not public API",
	{"internal/engine/sharedsource", "operator"}:             "the interface by which scans share a source is not public API",
	{"internal/backup", "streamlog/objectstore"}:             "a restore writes to weir:// without a cluster",
	{"table", "internal/base/vectorform"}:                    "the encodings of vectors are not public API",
	{"internal/base/vector", "internal/base/vectorform"}:     "the same",
	{"internal/base/vector", "table"}:                        "the same",
	{"internal/base/vector", "internal/base/invariants"}:     "builds with invariants overwrite lent memory",
	{"internal/format/arraytext", "table"}:                   "the forms of its array functions that reuse memory are not public API",
	{"cmd", "bench"}:                                         "`weir bench` runs the cases of bench and compares them with their floors",
	{"api", "internal/base/unpack"}:                          "api/rpc checks the messages that it receives",
	{"internal/base/mempool", "flow"}:                        "its errors have a code and a remedy",
	{"internal/base/spillfile", "flow"}:                      "the same",
	{"flow", "internal/base/kernel"}:                         "flow/jsonvalue searches strings with vector instructions",
	{"flow", "internal/base/octets"}:                         "flow/jsonvalue reads numbers as connector/file does",
	{"internal/base/properties", "internal/base/lazyregexp"}: "it has expressions in package variables",
}

// sqlLayers orders the packages of sql/ and database/ as layers does the members: a package may import only those of lower lines.
// A subpackage that is not listed belongs to its parent. Tests may import any of these packages.
var sqlLayers = [][]string{
	{"sql/pattern"},
	{"sql/parse", "sql/rowenc", "sql/teststore", "sql/session/host"},
	{"sql/sortkey", "sql/function"},
	{"sql/logical", "sql/ordered"},
	{"sql/eval"},
	{"sql/bind", "sql/stateview", "sql/accumulator"},
	{"sql/optimize", "sql/catalog"},
	{"sql/physical"},
	{"sql/legacy"},
	{"sql/exec/base", "sql/exec/block", "sql/exec/grouptable", "sql/exec/hashkey"},
	{"sql/exec/recordstore"},
	{"sql/exec/opgraph", "sql/exec/optest"},
	{"sql/exec/sort", "sql/exec/topn", "sql/exec/aggregate", "sql/exec/join", "sql/exec/lookup"},
	{"sql/exec/timeorder"},
	{"sql/exec/window", "sql/exec/match"},
	{"sql/compile", "sql/evolve", "sql/exec"},
	{"sql/session"},
	{"database/internal/zset", "database/internal/storage", "database/internal/metadata"},
	{"database/internal/dataflow", "database/internal/expired", "database/internal/pgcatalog"},
	{"database"},
	{"database/pgwire"},
}

// inTests is what the tests of a folder may import in addition.
var inTests = map[string][]string{"sql/session": {"internal/node"}, // a runner and a printer
	"database": {"internal/node"}, "database/internal/pgcatalog": {"internal/node"}, "database/pgwire": {"internal/node"},
	"streamlog/replica": {"cluster"}, // the real catalog
	"streamlog/export":  {"internal/node"}, "internal/test/kit/metamorphic": {"sdk/sql"}}

// forTests are the members that any test file may import: they exist for that.
var forTests = []string{"internal/test/program", "internal/test/ports", "internal/test/kit", "internal/test/localcluster", "bench/text"}

// asUser is what the tests of a member may import in addition, if they are in an
// external test package: the member's examples are programs as users write them.
var asUser = map[string][]string{"sdk": {"sdk/run", "connector"}, "connector": {"sdk", "sdk/run"}, "sdk/sql": {"sdk/run"}}

// only says of a member what it may import of the tree, where that is less than
// all the lower lines.
var only = map[string][]string{
	"web": {"api", "internal/base/frames"}, // the UI can do what any client can, and no more
}

// memberOf finds the member that dir belongs to and its layer, from 1.
func memberOf(dir string) (member string, layer int) { return memberIn(layers, dir) }

func memberIn(lines [][]string, dir string) (member string, layer int) {
	for i, line := range lines {
		for _, m := range line {
			if within(dir, m) && len(m) > len(member) {
				member = m
				layer = i + 1
			}
		}
	}
	return member, layer
}

// within reports whether dir is folder or below it.
func within(dir, folder string) bool {
	return dir == folder || strings.HasPrefix(dir, folder+"/")
}

// engine reports whether dir is part of the engine or of what users link: all
// but the programs of the last line.
func engine(dir string) bool {
	_, layer := memberOf(dir)
	return 0 < layer && layer < len(layers)
}

// Imports is the import rule.
func Imports(t *Tree) (violations []string) {
	for _, f := range t.Files {
		from, layer := memberOf(f.Dir())
		if layer == 0 {
			continue // for Folders
		}
		for _, path := range f.imports() {
			dir, ours := strings.CutPrefix(path, Module+"/")
			if !ours {
				continue
			}
			if why := refuse(f, from, layer, dir); why != "" {
				violations = append(violations, fmt.Sprintf("%s imports %s: %s", f.Name, dir, why))
			}
		}
	}
	return violations
}

// refuse says why f, of member from, must not import dir, or nothing.
func refuse(f *File, from string, layer int, dir string) string {
	to, toLayer := memberOf(dir)
	switch {
	case f.Test && slices.ContainsFunc(forTests, func(m string) bool { return within(dir, m) }):
		return ""
	case f.external() && slices.Contains(asUser[from], to):
		return ""
	case f.Test && slices.Contains(inTests[f.Dir()], to):
		return ""
	case from == to && (to == "sql" || to == "database") && !f.Test:
		return refuseInSQL(f.Dir(), dir)
	case toLayer == 0:
		return "that folder is in no layer; add it to the table in internal/lint/layers.go"
	case to == from || neighbours[[2]string{from, to}] != "":
		return ""
	case toLayer == layer:
		return fmt.Sprintf("%s and %s are on layer %d both, and folders on one layer are strangers; "+
			"let a higher layer join them, or move what both need below", from, to, layer)
	case toLayer > layer:
		return fmt.Sprintf("%s is on layer %d, above %s on layer %d; "+
			"declare what is needed where it is used, as an interface, and let the higher layer pass it in", to, toLayer, from, layer)
	}
	if allowed, ok := only[from]; ok && !slices.Contains(allowed, to) {
		return fmt.Sprintf("%s may import %s only", from, strings.Join(allowed, ", "))
	}
	return ""
}

// refuseInSQL says why one package of sql/ or database/ must not import another, or returns "".
func refuseInSQL(fromDir, toDir string) string {
	from, fromLayer := memberIn(sqlLayers, fromDir)
	to, toLayer := memberIn(sqlLayers, toDir)
	switch {
	case fromLayer == 0 || toLayer == 0:
		return "both packages must be listed in sqlLayers in internal/lint/layers.go"
	case from != to && toLayer >= fromLayer:
		return fmt.Sprintf("%s is not below %s in sqlLayers; move what both need to a lower package", to, from)
	}
	return ""
}

// Folders wants each folder with Go files to be in a layer, and no other folders
// in the root than the known ones.
func Folders(t *Tree) (violations []string) {
	known := func(top string) bool {
		return slices.ContainsFunc(layers, func(line []string) bool {
			return slices.ContainsFunc(line, func(m string) bool { return within(m, top) })
		})
	}
	for _, top := range t.topFolders() {
		if !known(top) {
			violations = append(violations, fmt.Sprintf("%s: unknown top-level folder; a new one is a decision: "+
				"add it to a line of the table in internal/lint/layers.go and to the map in ARCHITECTURE.md, or put the files elsewhere", top))
		}
	}
	dirs, _ := t.packages()
	for _, dir := range dirs {
		top, _, _ := strings.Cut(dir, "/")
		if _, layer := memberOf(dir); layer == 0 && (dir == "." || known(top)) {
			violations = append(violations, fmt.Sprintf("%s: holds Go files and is in no layer; "+
				"add it to the table in internal/lint/layers.go or move the files", dir))
		}
	}
	return violations
}
