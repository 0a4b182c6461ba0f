package run

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/node"
)

// lookWithin is how long a job's start may wait for what is only a hint.
const lookWithin = 5 * time.Second

// elsewhereLine says that what a job begins without was kept under another name: a cluster calls a job by
// its program's file, where nothing else is said. It is "" where there is nothing to say.
func elsewhereLine(ctx context.Context, o *Options, program string) string {
	name := strings.TrimSuffix(program, filepath.Ext(program))
	if o.State == "" || o.Job != "" || o.Fresh || name == "" {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, lookWithin)
	defer cancel()
	if kept, err := node.Kept(ctx, o.State, flow.JobID(name)); err != nil || !kept {
		return "" // the job's own state is read too, and says what is wrong
	}
	return fmt.Sprintf("weir: this job name has no checkpoints, but job %q does, which is this program's name on a cluster: use --job %s to resume from them", name, name)
}
