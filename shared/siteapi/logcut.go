package siteapi

import (
	"fmt"
	"strings"
)

// LogCutSize is the length in bytes of each LogCut. So the two sizes of a Log tell how much is missing.
const LogCutSize = 100

// LogCut returns the line that replaces the middle of a log of more than MaxLog bytes. inLine is whether the text
// before it ends within a line. A log with this line has less than MaxLog bytes.
func LogCut(missing int64, inLine bool) string {
	line := fmt.Sprintf("--- consort: %d bytes are missing here, because a log keeps %d MiB ", missing, MaxLog>>20)
	if inLine {
		line = "\n" + line
	}
	return line + strings.Repeat("-", LogCutSize-len(line)-1) + "\n"
}

// MissingInLog returns how many of the bytes that a code wrote are not in its stored log.
func MissingInLog(size, fullSize int64) int64 {
	if fullSize <= MaxLog || size >= MaxLog { // the first agents store MaxLog bytes, without a LogCut
		return max(0, fullSize-size)
	}
	return fullSize - size + LogCutSize
}

// CutNoteStart returns the first words of the note about a log whose middle was removed.
func CutNoteStart(log string, fullSize int64) string {
	return fmt.Sprintf("%s has %d bytes, but logs are limited", log, fullSize)
}
