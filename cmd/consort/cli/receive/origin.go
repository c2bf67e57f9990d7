// Package receive takes the files of a script's jobs. It decides which of them may come back, describes their delivery
// to package delivery, and records what has arrived.
package receive

import (
	"context"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"

	"consort/cmd/consort/cli/hashindex"
	"consort/cmd/consort/cli/history"
	"consort/cmd/consort/cli/project"
	"consort/cmd/consort/cli/streams"
	"consort/shared/delivery"
)

// Origin is what this machine must remember to take the files of a job. A server could send any file, so none of this
// comes from there. It is stored as JSON in the record of its job.
type Origin struct {
	NotebookDir string `json:",omitempty"` // in which the cells run, if the script is a notebook

	Here      string            `json:"here"`      // the current folder, without links
	Directory string            `json:"directory"` // its stored path
	Results   string            `json:"results"`   // absolute
	Started   time.Time         `json:"started"`
	Sent      map[string]string `json:"-"`                   // SHA-256 by path; empty for a folder; see KeepForAttach
	Code      map[string]bool   `json:"code"`                // paths in lower case; their folders end with "/"
	Named     []string          `json:"named"`               // by the command
	Fetch     []string          `json:"fetch"`               // patterns
	AsWritten bool              `json:"asWritten,omitempty"` // see definition.ScriptSite
	AtSite    string            `json:"atSite,omitempty"`    // the folder there that gets the files
	Lists     map[string]bool   `json:"lists,omitempty"`     // paths in lower case that dependency lists refer to

	LeftOut       []string `json:"leftOut,omitempty"`       // see delivery.Delivery
	ProjectLevels int      `json:"projectLevels,omitempty"` // how far the top of its git repository is above Here
	IsDelivered   bool     `json:"isDelivered,omitempty"`   // Results has got all files that were not withheld
	OwesRemovals  bool     `json:"owesRemovals,omitempty"`  // removed files have stayed, until --fetch brings the missing outputs
	OnlyAsked     bool     `json:"-"`                       // only the files that Fetch matches are delivered

	OnlyNamed    bool   `json:"onlyNamed,omitempty"`    // see ownscript.Command
	CommandID    string `json:"commandId,omitempty"`    // the same for the same words in the same directory
	Main         string `json:"main,omitempty"`         // identifies the script among the commands of its project
	IsRepeatable bool   `json:"isRepeatable,omitempty"` // see ownscript.Command
	Federation   string `json:"federation,omitempty"`   // the id of the cluster that has the job

	Retracted []string `json:"retracted,omitempty"` // the script's own old outputs, which the job must not read

	Checkpoints project.Checkpoints `json:"checkpoints,omitempty"`

	Stdout       string          `json:"stdout,omitempty"` // the path of ">table.dat", if that file is an output
	Stream       *streams.Output `json:"-"`                // nil unless this command has that file as its standard output
	LacksStdout  bool            `json:"-"`                // the file is incomplete, and there is no Stream
	SharesStdout bool            `json:"-"`                // another process has written to the Stream

	HasOtherFiles bool `json:"hasOtherFiles,omitempty"` // only in stored records: the job received other files than Sent

	InPlace string               `json:"inPlace,omitempty"` // SITE:/path in which the job runs; no file comes back
	IsArray bool                 `json:"isArray,omitempty"` // all rows deliver into Results
	Tasks   map[string]TaskFiles `json:"tasks,omitempty"`   // of an array, by the names of its rows

	HasLosses bool `json:"hasLosses,omitempty"` // the last delivery of the array has failed the command

	Rows           SubmittedRows `json:"rows,omitzero"`
	SkipsNotebooks bool          `json:"skipsNotebooks,omitempty"` // see ownscript.Command

	Record   *history.Record  `json:"-"` // see Begin and Resume
	Step     *history.Step    `json:"-"` // gets the delivered files
	Products history.Produced `json:"-"`
	Hashes   *hashindex.Index `json:"-"` // nil after --attach

	newBackups  map[string]delivery.Backup // the routine ones that this command has made
	earlierRows *history.Step              // the last delivery of the sweep, or nil
	ownRows     map[string]bool            // the jobs of the rows that the command names; nil stands for all
}

// SubmittedRows describes the last command that has submitted a sweep.
type SubmittedRows struct {
	Version  string `json:"version"` // of the sweep after that command
	Count    int    `json:"count"`
	Where    string `json:"where,omitempty"` // selects the rows of that command
	Replaces bool   `json:"replaces,omitempty"`
}

// Dir returns the working directory.
func (o *Origin) Dir() project.Dir { return project.Dir{Here: o.Here, Levels: o.ProjectLevels} }

// Local returns the absolute path.
func (o *Origin) Local(p string) string { return o.Dir().Local(p) }

// Shown returns the path of a local file.
func (o *Origin) Shown(local string) string { return o.Dir().Shown(local) }

// Top returns the path of the project's top directory.
func (o *Origin) Top() string { return project.Up(o.ProjectLevels) }

// LastNames returns the end of the working directory's absolute path.
func (o *Origin) LastNames(count int) []string {
	names := strings.Split(filepath.ToSlash(o.Here), "/")
	return names[len(names)-count:]
}

// UploadedLevels returns how far the uploaded directory is above the working directory.
func (o *Origin) UploadedLevels() int {
	if o.Directory == "" {
		return 0
	}
	return strings.Count(o.Directory, "/") + 1
}

// Stored returns the name of a path in the script's Folder, and among its results.
func (o *Origin) Stored(p string) string { return project.Stored(o.Directory, p) }

// The second result of each script. Its file is not in script.FilesResult.
const (
	ValuesResult = "values"
	ValuesFile   = "values.json"
)

// StoredValues returns the stored path of ValuesFile, which is in the directory where the user's code runs.
func (o *Origin) StoredValues() string { return o.Stored(path.Join(o.NotebookDir, ValuesFile)) }

// rememberedHash returns the SHA-256 of an unchanged file, or "". A file is never replaced or removed on its word.
func (o *Origin) rememberedHash(local string) string {
	info, err := os.Stat(local)
	if err != nil || o.Hashes == nil {
		return ""
	}
	content, _ := o.Hashes.Lookup(local, info)
	return content.SHA256
}

// hashOf is rememberedHash, but reads the file if necessary.
func (o *Origin) hashOf(ctx context.Context, local string) string {
	if sum := o.rememberedHash(local); sum != "" {
		return sum
	}
	return delivery.Hash(ctx, local)
}
