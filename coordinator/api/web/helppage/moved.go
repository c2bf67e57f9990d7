package helppage

import (
	_ "embed"
	"strings"
)

//go:embed moved.txt
var movedPages string

// newPlaceOf returns the file that has taken in a released file of the manual.
func newPlaceOf(file string) (newFile string, hasMoved bool) {
	for line := range strings.Lines(movedPages) {
		old, current, _ := strings.Cut(strings.TrimSpace(line), " ")
		if old != "#" && old+".md" == file {
			return current + ".md", true
		}
	}
	return "", false
}
