package definition

import (
	"strings"
	"testing"

	"consort/shared/config"
)

// TestEffortIsLimited: without these limits, checking a definition of 1 MiB can take minutes.
func TestEffortIsLimited(t *testing.T) {
	const head = "format = 1\nname = 'a'\nversion = '1'\ntitle = 'A'\n"
	template := make([]byte, maxTemplates+1)
	for want, text := range map[string]string{
		"keys and values":    "files = [" + strings.Repeat("'a',", 40_000) + "]",
		"a key is longer":    strings.Repeat("a", 2000) + " = 1",
		"a list has more":    "output = [" + strings.Repeat("{},", 3000) + "]",
		"output[0].name":     "output = [" + strings.Repeat("{},", 900) + "]",
		"10000 placeholders": "run.command = ['" + strings.Repeat("{script}", 10_001) + "']",
		"repeat too much":    "parameter = [{ name = 'p', pattern = '" + strings.Repeat(".{1000}", 201) + "' }]",
		"templates together": "files = ['t']\nconfig = [{ file = 'c', template = 't' }]",
	} {
		_, err := FromFiles(map[string][]byte{MainFile: []byte(head + text), "t": template})
		if err == nil || !strings.Contains(err.Error(), want) || len(config.List(err)) > maxProblems {
			t.Errorf("want %q: %.300v", want, err)
		}
	}
}
