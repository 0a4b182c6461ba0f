package file

// rowVectors is the memory of the lent chunks of a reader whose files are stored by rows.
type rowVectors struct{}
