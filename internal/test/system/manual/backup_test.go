//go:build unix

package manual

import "testing"

func TestBackupGuide(t *testing.T) {
	walk{page: "docs/guide/backup.md", sections: []string{"A restore from start to finish"},
		edits:  []string{"rm -r weir-data", "kill $agent; wait $agent; rm -r weir-data agent.log"},
		prints: []string{"streams: 2, databases: 1, jobs: 1, schedules: 0"}}.run(t)
}
