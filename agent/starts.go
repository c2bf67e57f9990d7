package agent

import (
	"crypto/rand"
	"encoding/json"
	"os"

	"consort/shared/atomicfile"
	"consort/shared/siteapi"
)

// countStart counts a start of the agent in a file. The caller holds the lock of the journal. A missing or damaged file
// begins a new count, and the coordinators then find out by the polls which agent is alive.
func countStart(path string) (siteapi.Start, error) {
	var start siteapi.Start
	if data, err := os.ReadFile(path); err != nil || json.Unmarshal(data, &start) != nil || start.Folder == "" {
		start = siteapi.Start{Folder: rand.Text()}
	}
	start.Count++
	data, err := json.Marshal(start)
	if err != nil {
		return start, err
	}
	return start, atomicfile.Write(path, data, 0o600)
}
