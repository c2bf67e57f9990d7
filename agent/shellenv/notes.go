package shellenv

import (
	"encoding/json"
	"math/rand/v2"
	"os"
	"slices"

	"consort/shared/atomicfile"
)

const noteFile = "note" // in the directory of a number

// Note tells later commands whom the files of a number serve. The agent cannot find that out, because it does not learn
// of a job that ends before its lease.
type Note struct {
	Number     string `json:"number"`
	ID         string `json:"id"`         // of the job or sweep
	Definition string `json:"definition"` // as NAME@VERSION
}

// WriteNote fails if the files of the number are gone.
func (d Dir) WriteNote(n Note) error {
	text, err := json.Marshal(n)
	if err != nil {
		return err
	}
	return atomicfile.Write(d.path(nameOf(n.Number), noteFile), text, 0o600)
}

// Notes returns the notes with the given ids, followed by a random sample of the others. It skips what it cannot read.
func (d Dir) Notes(ids []string, sample int) []Note {
	entries, _ := os.ReadDir(string(d))
	rand.Shuffle(len(entries), func(i, j int) { entries[i], entries[j] = entries[j], entries[i] })

	var named, others []Note
	for _, e := range entries {
		if len(named) == len(ids) && len(others) == sample {
			break
		}
		var n Note
		text, err := os.ReadFile(d.path(e.Name(), noteFile))
		if err != nil || json.Unmarshal(text, &n) != nil {
			continue
		}
		if slices.Contains(ids, n.ID) {
			named = append(named, n)
		} else if len(others) < sample {
			others = append(others, n)
		}
	}
	return append(named, others...)
}
