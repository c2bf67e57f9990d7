package userapi

import (
	"context"
	"net/url"
)

// ScriptSources says where the files of a script's project come from. Sources belong to jobs: they are outside the
// script's digest, its signatures, and the key for reuse.
type ScriptSources struct {
	Git   *Git           `json:"git,omitempty"`
	Files []ProducedFile `json:"files,omitempty"`
	// Rows are the files that only some rows of a sweep receive, as in SubmitSweep.Files.
	Rows map[string]SweepFile `json:"rows,omitempty"`
	// DirectoryRanks has a number for each directory in folder.list, at most 4000: its position, from 0, among all
	// entries of that list by modification time.
	DirectoryRanks []uint32 `json:"directoryRanks,omitempty"`
}

// Git is the state of the git repository from which a script was run.
type Git struct {
	Commit   string `json:"commit"`
	Modified bool   `json:"modified"` // uploaded files differed from the commit, apart from the outputs of jobs
}

// Text returns the commit, and says whether files differed from it. It is empty for nil.
func (g *Git) Text() string {
	if g == nil {
		return ""
	}
	if g.Modified {
		return g.Commit + " with uncommitted changes"
	}
	return g.Commit
}

// ProducedFile is a file of a project that an earlier job has produced. The server links the file to that job if the
// caller may read the job, and one of its results has this content. Otherwise the record says that a step is missing.
type ProducedFile struct {
	Path   string `json:"path"` // as in folder.list
	SHA256 string `json:"sha256"`
	Job    string `json:"job,omitempty"` // empty for a job of another federation
}

// StoredSources is the response to ScriptSources.
type StoredSources struct {
	ID       string   `json:"id"`                 // for the field SCRIPT-SOURCES of a new job, or for a sweep's sources
	Warnings []string `json:"warnings,omitempty"` // about retracted files

	Retracted []string `json:"retracted,omitempty"` // the paths of all these files, as in folder.list
}

// SourcesField is the field of UWS with a StoredSources.ID. No parameter can have this name.
const SourcesField = "SCRIPT-SOURCES"

// StoreSources stores sources for jobs of name@version.
func (c *Client) StoreSources(ctx context.Context, ref string, sources ScriptSources) (*StoredSources, error) {
	stored := new(StoredSources)
	return stored, c.postRepeatably(ctx, "/scripts/"+url.PathEscape(ref)+"/sources", "", sources, stored)
}
