// Package early calls [startup.PostponeGC] when it is imported. It has almost no dependencies, so Go initialises it before
// most other packages. Only a command may import it, because the garbage collector belongs to the owner of the process.
package early

import "github.com/weirflow/weir/internal/base/startup"

func init() { startup.PostponeGC() }
