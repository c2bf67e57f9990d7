package definition

import (
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestMessagesHaveWholeLetters(t *testing.T) {
	long := "a" + strings.Repeat("é", 100)
	d := mustHaveKeys(t, "parameter = [{ name = 'seconds', type = 'double' }]")
	_, problems := d.Check(map[string][]string{"seconds": {long}}, true)
	_, sizeErr := withKeys(Format, "resources.memory = '"+long+"'")
	_, placeholderErr := withKeys(Format, "run.command = ['echo', '{a"+long+"']")

	for _, message := range []string{fmt.Sprint(problems), fmt.Sprint(sizeErr), fmt.Sprint(placeholderErr)} {
		if !strings.Contains(message, "aéé") || strings.Contains(message, long) ||
			!utf8.ValidString(message) || strings.Contains(message, `\x`) {
			t.Errorf("got %s, want the start of the value in whole letters", message)
		}
	}
}
