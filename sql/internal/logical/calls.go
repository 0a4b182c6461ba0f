package logical

import "slices"

// Strict reports whether a call is NULL whenever one of its arguments is.
func Strict(c *Call) bool {
	return slices.Contains([]string{"=", "<>", "<", "<=", ">", ">=", "+", "-", "*", "/", "cast", "not", "like"}, c.Name)
}

// Foldable reports whether a call over constants may be computed while the query is planned.
func Foldable(c *Call) bool { return c.Name != "pack" && Strict(c) }
