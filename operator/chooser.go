package operator

// Chooser is a split filter, implemented by enumerators whose source can be reconfigured to read different input, such
// as other topics or another directory. Chooses reports whether the source still reads a previously discovered split.
// It is called after Restore, and only for unbounded sources. If it returns false, the restore is rejected, or, if
// dropped state is allowed, the split's position is dropped.
type Chooser interface{ Chooses(s Split) bool }
