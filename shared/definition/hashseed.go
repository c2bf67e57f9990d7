package definition

import (
	"hash/crc32"
	"strconv"
)

// HashSeedVariable decides the order in which Python iterates over a set of strings.
const HashSeedVariable = "PYTHONHASHSEED"

// RandomHashSeed lets each Python process choose its own seed, which nobody can repeat.
const RandomHashSeed = "random"

// HashSeed returns the seed of a job for which nobody has set one. It differs from job to job, as Python's own choice
// does. Clients and agents of all versions must compute the same seed.
func (o Original) HashSeed() string {
	return strconv.FormatUint(uint64(crc32.ChecksumIEEE([]byte(o.Job))), 10)
}

// ValidHashSeed reports whether Python accepts a value of HashSeedVariable.
func ValidHashSeed(text string) bool {
	_, err := strconv.ParseUint(text, 10, 32)
	return err == nil || text == RandomHashSeed
}
