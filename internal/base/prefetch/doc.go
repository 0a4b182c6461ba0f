// Package prefetch asks the processor for memory that is used soon, so that it comes while there is other
// work to do. Loops of loads would do it too, but the processor can't finish a load before its memory has
// answered, and a few dozen of them hold up all that follows. [Table] makes memory that answers sooner.
//
// Invariant: nothing but time depends on a call. Any address is allowed, and where the processor has no
// such instruction nothing is done.
package prefetch

// Burst is how many lines are best asked for at once, with some work before the next ones. Processors drop requests
// for which they have no room: of 64 in a row, most.
const Burst = 8
