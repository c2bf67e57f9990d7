package siteapi

import (
	"fmt"
	"time"
)

// FeatureSite returns the feature that only one personal site has. Users read it after "it cannot run".
func FeatureSite(name string) string { return "scripts that use what is at " + name }

// SiteFile describes what a path or a pattern names at a personal site, without reading it.
type SiteFile struct {
	Path     string    `json:"path"`
	Files    int64     `json:"files"` // with those in folders
	Size     int64     `json:"size"`
	Modified time.Time `json:"modified,omitzero"` // of the newest; zero: nothing exists
	Stamp    string    `json:"stamp"`             // changes with each name, size and time
	After    string    `json:"after,omitempty"`   // the stamp at the end of the job, if that is another one
}

// MaxDescribed is how many entries of folders a SiteFile covers.
const MaxDescribed = 20_000

// Text describes the file for the notes of a job.
func (f SiteFile) Text() string {
	if f.Modified.IsZero() {
		return fmt.Sprintf("%q (absent at the start)", f.Path)
	}
	files := ""
	if f.Files != 1 {
		files = fmt.Sprint(f.Files, " files, ")
	}
	return fmt.Sprintf("%q (%s%d bytes, modified %s)", f.Path, files, f.Size, f.Modified.UTC().Format(time.RFC3339))
}

// FilesPath takes a POST of FileAnswer.
const FilesPath = "/sites/v1/files"

// MaxFileAnswer is the greatest size in bytes of a FileAnswer.
const MaxFileAnswer = 12 << 20

// FileQuestion asks a personal site about its files. It answers only if a key for scripts has signed the question.
type FileQuestion struct {
	ID        string      `json:"id"`
	Time      time.Time   `json:"time"`                // a site refuses old questions
	Patterns  []string    `json:"patterns,omitempty"`  // to expand, as a shell does; absolute, or below "~"
	Paths     []string    `json:"paths,omitempty"`     // to describe
	Directory string      `json:"directory,omitempty"` // in which a job is to run; it must exist
	Script    string      `json:"script,omitempty"`    // the path of a script that such a job is to run
	Trial     *SlurmTrial `json:"trial,omitempty"`
	Key       string      `json:"key"`
	Signature string      `json:"signature"`
}

// SlurmTrial is a request for sbatch --test-only; see definition.ScriptSlurm.
type SlurmTrial struct {
	Header    []string `json:"header,omitempty"`
	Arguments []string `json:"arguments,omitempty"`
	Variables []string `json:"variables,omitempty"` // SBATCH_*, as NAME=VALUE
}

// Content returns what is signed.
func (q FileQuestion) Content() string {
	content := fmt.Sprintf("%x %d %x %x", q.ID, q.Time.Unix(), q.Patterns, q.Paths)
	if q.Directory+q.Script != "" {
		content += fmt.Sprintf(" %x %x", q.Directory, q.Script)
	}
	if q.Trial != nil {
		content += fmt.Sprintf(" trial %q", *q.Trial)
	}
	return content
}

// FileAnswer answers a FileQuestion, in its order.
type FileAnswer struct {
	ID      string     `json:"id"`
	Problem string     `json:"problem,omitempty"` // why there is no other answer
	Matches [][]string `json:"matches,omitempty"`
	Files   []SiteFile `json:"files,omitempty"`

	Store  string `json:"store,omitempty"`  // see definition.InPlace
	Script []byte `json:"script,omitempty"` // its first MiB; empty if there is no such file
	Proof  string `json:"proof,omitempty"`  // see definition.Receipt

	Verdict string `json:"verdict,omitempty"` // what sbatch says about a Trial
	Refused bool   `json:"refused,omitempty"`
}

// UnsignedQuestion is a FileAnswer.Problem.
const UnsignedQuestion = "its policy lacks the key of this machine; add it with: consort site connect"

// SbatchPatience is how long "consort sbatch" waits for the answer of the site's sbatch. That usually takes a second.
const SbatchPatience = 5 * time.Second
