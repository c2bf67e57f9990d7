package history

import (
	"context"
	"maps"
	"time"

	"consort/shared/delivery"
)

// Produced is what the jobs of one project have delivered. While such a file is unchanged, later jobs receive it even if
// git ignores it, and may replace it. Callers must still compare the content.
type Produced struct {
	Files     map[string]ProducedFile `json:"files,omitempty"`     // by absolute paths, without symbolic links
	Outdated  map[string]Outdated     `json:"outdated,omitempty"`  // by absolute path
	FirstRuns map[string]time.Time    `json:"firstRuns,omitempty"` // of repeatable commands, by their ids

	Routine map[string]delivery.Backup `json:"routine,omitempty"` // the routine backups, by the paths of their units
}

// ProducedFile is a file that a job has delivered.
type ProducedFile struct {
	SHA256     string `json:"sha256"`
	Size       int64  `json:"size"`
	Federation string `json:"federation"`
	Job        string `json:"job"`
	Delivered  int64  `json:"delivered"` // see Output
	Grant
}

// Grant makes an output a produced file. The outputs of a plain download have none.
type Grant struct {
	Command string    `json:"command"`        // see Step.CommandID
	Main    string    `json:"main,omitempty"` // identifies the script among the commands of its project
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

// Produced derives the produced files of the project at top from its steps. It leaves Routine empty.
func (r *Record) Produced(top string) Produced {
	all := Produced{Files: map[string]ProducedFile{}, Outdated: map[string]Outdated{}, FirstRuns: map[string]time.Time{}}
	add := func(path string, f ProducedFile) {
		if f.Delivered >= all.Files[path].Delivered {
			all.Files[path] = f
		}
	}
	for _, s := range r.stepsOf(top) {
		maps.Copy(all.Outdated, s.Produced.Outdated)
		maps.Copy(all.FirstRuns, s.Produced.FirstRuns)
		for path, f := range s.Produced.Files {
			add(path, f)
		}
		for path, out := range s.Outputs {
			if out.Grant != nil {
				add(path, ProducedFile{out.SHA256, out.Size, s.Federation, out.Job, out.Delivered, *out.Grant})
			}
		}
	}
	maps.DeleteFunc(all.Files, func(path string, _ ProducedFile) bool { return delivery.IsGone(path) })
	return all
}

func (r *Record) stepsOf(top string) []*Step {
	return r.matching(func(e *entry) bool { return e.Project == top && !e.isLost && e.Kind != InPlace && e.Kind != Download })
}

// RemoveOlderBackups removes the routine backups of other steps that have a successor among some new ones.
func (r *Record) RemoveOlderBackups(ctx context.Context, top string, latest map[string]delivery.Backup) {
	for _, s := range r.stepsOf(top) {
		for unit, backup := range s.Produced.Routine {
			if successor, found := latest[unit]; found && successor.Path != backup.Path && !delivery.IsGone(backup.Path) {
				_ = backup.RemoveIfUnchanged(ctx) // what stays only takes space
			}
		}
	}
}
