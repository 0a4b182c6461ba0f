// Package dbcut is the protocol by which a backup holds the SQL server still. The client sends each [Step] as a line of JSON, and the
// server answers with a [Reply]. When the connection ends, the server releases everything.
package dbcut

import "time"

// Step is a request. They come in the order of their declarations.
type Step string

const (
	// Describe has no effect. It is the only step for databases on weir://.
	Describe Step = "describe"
	// HoldJobs holds back the checkpoints of the databases' jobs until Resume, and postpones deletions until the connection ends.
	HoldJobs Step = "hold-jobs"
	// Pause holds back the commits of the databases until Resume.
	Pause Step = "pause"
	// Resume returns the files as of the pause.
	Resume Step = "resume"
)

// The server ends the connection if the next step takes longer.
const (
	MaxHold  = 30 * time.Second
	MaxPause = 2 * time.Second
)

// Reply answers a step.
type Reply struct {
	Error string `json:",omitempty"`
	// Databases has their names. Sealed counts the secrets that are encrypted with the key, and Secrets names those in secrets_dir.
	Databases []string `json:",omitempty"`
	Sealed    int      `json:",omitempty"`
	Secrets   []string `json:",omitempty"`
	// Jobs are those with checkpoints in the databases' storage.
	Jobs  []string `json:",omitempty"`
	Files []File   `json:",omitempty"`
	// Paused is how long the commits were held back after those in progress had ended.
	Paused time.Duration `json:",omitempty"`
}

// File is the first Size bytes of the value of a key. With the same version, a file can only have grown.
type File struct {
	Key, Version string
	Size         int64
}
