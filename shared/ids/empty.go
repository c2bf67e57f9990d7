package ids

// EmptySHA256 is the SHA-256 of a file without content.
const EmptySHA256 = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
