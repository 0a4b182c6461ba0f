package rowenc

// Encoded is a row on its way to those with the same key.
type Encoded struct{ Key, Row string }
