package rowenc

// Encoded is a row with its key, as it is sent over a hash exchange.
type Encoded struct{ Key, Row string }
