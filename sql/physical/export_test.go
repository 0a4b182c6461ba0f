package physical

// DecodeBody is Decode without the envelope, whose checksum would reject nearly all of a fuzzer's inputs.
var DecodeBody = decodeBody
