// Package pages keeps the manual true: its code compiles, its links lead somewhere, and what it
// lists is what there is.
//
// A block of Go in docs/ or the README is a whole file, declarations, or statements. What it needs
// besides stands in a comment before it, which readers of the page do not see:
//
//	<!-- go
//	type Order struct{ Customer string }
//	var orders *sdk.Stream[Order]
//	-->
//
// Whole files are left out: tests beside the code that they show hold them equal to it.
//
// [Steps] makes a shell script of a page's walk-through, which internal/test/system/manual runs.
package pages
