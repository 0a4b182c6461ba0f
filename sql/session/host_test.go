package session

import (
	"github.com/weirflow/weir/internal/node/sqljob/local"
	"github.com/weirflow/weir/internal/node/sqlprint"
)

// With this runner the zero Session works in tests.
func init() { fallbackRunner = local.Runner{} }

var (
	Print   = sqlprint.Print
	Screen  = sqlprint.Screen
	visible = sqlprint.Escape
)
