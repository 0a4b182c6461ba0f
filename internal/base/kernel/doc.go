// Package kernel has the loops over columns and bytes that gain from vector instructions, which Go's compiler does not
// generate.
//
// Each function lets an assembly routine process as long a prefix of its input as it can, and finishes with a loop in
// Go. That loop is also the fallback: it processes the whole input on other architectures than amd64, on CPUs without
// AVX2 and BMI2, with the build tag purego, and with GODEBUG=cpu.avx2=off.
//
// Invariants:
//
//  1. Results are the same with and without assembly.
//  2. No function allocates, or accesses memory beyond the length of a slice. A destination that is too short causes a
//     panic.
//  3. A destination may be the same slice as an input of the same row numbers, but must not overlap one otherwise.
//
// All functions are safe for concurrent use. Assembly cannot be preempted, so callers pass a chunk or a page at a time.
package kernel
