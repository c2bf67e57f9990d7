package history

import (
	"time"

	"consort/shared/delivery"
)

// Produced is what the jobs of one project have delivered. While such a file is unchanged, later jobs receive it even if
// git ignores it, and may replace it. Callers must still compare the content.
type Produced struct {
	Files     map[string]ProducedFile `json:"files"`               // by absolute paths, without symbolic links
	Outdated  map[string]Outdated     `json:"outdated,omitempty"`  // by absolute path
	FirstRuns map[string]time.Time    `json:"firstRuns,omitempty"` // of repeatable commands, by their ids

	Routine map[string]delivery.Backup `json:"routine,omitempty"` // the latest routine backup, by the path of its unit
}

// ProducedFile is a file that a job has delivered.
type ProducedFile struct {
	SHA256     string `json:"sha256"`
	Size       int64  `json:"size"`
	Federation string `json:"federation"`
	Job        string `json:"job"`

	Command string    `json:"command"`        // Origin.CommandID of that job
	Main    string    `json:"main,omitempty"` // Origin.Main of that job
	Since   time.Time `json:"since"`          // when a job has first produced this path

	// IsWritten is false if the content may be the user's own: it was here already, or a job has only passed it on.
	IsWritten bool `json:"isWritten,omitempty"`
}

// Outdated is code of which a job has written another version, which was withheld.
type Outdated struct {
	SHA256 string `json:"sha256"` // of the version here
	Job    string `json:"job"`
	Path   string `json:"path"` // as that job has written it
}
