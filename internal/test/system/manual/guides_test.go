//go:build unix

package manual

import "testing"

func TestFilesGuide(t *testing.T) {
	walk{page: "docs/guide/files.md", sections: []string{"Files and object storage: CSV, JSON Lines, Parquet, ORC and logs"}}.run(t)
}
