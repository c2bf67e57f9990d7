// Package history is the client's record of its submissions and downloads: what each has received and read, and which job
// has written each file. Which files a job may replace, provenance and "consort status" are all derived from it.
//
// The record is outside the project, so that neither a job nor a clone can bring one. Paths are absolute, and the names
// in the JSON must stay. DESIGN.md has the model.
package history

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"consort/shared/filelist"
	"consort/shared/shellword"
)

// Kind says which command a Step stands for.
type Kind string

// The kinds.
const (
	Run      Kind = "run"
	Download Kind = "download"
	Older    Kind = "older"   // from a stored record that has only the outputs
	InPlace  Kind = "inPlace" // a job that runs in place, which has only its Submission

	olderProducts Kind = "produced"  // see released.go
	decisions     Kind = "decisions" // a project has one such step, with nothing but its Decisions and Dismissals
)

// Step is a job of "consort run", one version of its sweep, or a download of results.
type Step struct {
	Name       string `json:"name"` // unique in the record
	Kind       Kind   `json:"kind"`
	Federation string `json:"federation"`
	ID         string `json:"id"` // of the job or sweep
	Sweep      string `json:"sweep,omitempty"`
	Version    string `json:"version,omitempty"` // of the script; stored steps of single jobs can lack it
	Title      string `json:"title,omitempty"`   // unless Kind is Run; it can come from a server

	Place `json:"-"` // is in the head

	Dir     string   `json:"dir"`
	Options []Option `json:"options,omitempty"`
	Words   []string `json:"words,omitempty"` // the script and its arguments; of a download, all that follows "consort"
	Main    string   `json:"main,omitempty"`  // the script
	// Stdin and Stdout are the files of "<input.dat >table.dat", relative to Dir.
	Stdin  string `json:"stdin,omitempty"`
	Stdout string `json:"stdout,omitempty"`
	// PrintedTo is the file that has got the command's standard output, also if it is no output. It is relative to Dir.
	PrintedTo string `json:"printedTo,omitempty"`
	PrintedAt int64  `json:"printedAt,omitempty"` // the size of that file before the job
	Printed   Print  `json:"printedText,omitzero"`
	// References has each JOB or sweep:NAME whose results the command names, with the Key of its step or "".
	References map[string]string `json:"references,omitempty"`
	AtSite     string            `json:"atSite,omitempty"`   // where the outputs stay
	UsesSite   string            `json:"usesSite,omitempty"` // at which the script uses files in place

	Keyed Keyed `json:"keyed,omitzero"`

	First       time.Time `json:"first"` // when a step with this Key has first started
	Started     time.Time `json:"started"`
	NeededUntil time.Time `json:"neededUntil,omitzero"` // the server has withheld files until then
	IsDelivered bool      `json:"isDelivered,omitempty"`
	HasFailed   bool      `json:"hasFailed,omitempty"`
	HasReplaced bool      `json:"hasReplaced,omitempty"` // some rows of the sweep
	IsForgotten bool      `json:"isForgotten,omitempty"` // by "consort status"

	// OtherRows has the directories of the rows that a sweep keeps from earlier commands, and whether each row has
	// completed with the current version.
	OtherRows map[string]bool `json:"otherRows,omitempty"`
	// HasDroppedRows means that the sweep has more rows than its table of --rows, which earlier commands have used too.
	HasDroppedRows bool `json:"hasDroppedRows,omitempty"`

	Rows       map[string]bool   `json:"rows,omitempty"`    // the delivered jobs of a sweep
	Outputs    map[string]Output `json:"outputs,omitempty"` // by paths without symbolic links
	Inputs     *Inputs           `json:"-"`                 // see Record.LoadInputs
	Submission *Submission       `json:"-"`                 // likewise; nil if the job cannot be attached any more
	// Produced has what the step adds to Record.Produced. Its files are the Outputs with a Grant.
	Produced Produced `json:"produced,omitzero"`

	Decisions  Decisions  `json:"decisions,omitzero"`
	Dismissals Dismissals `json:"dismissals,omitempty"`

	file, original string // see head
	damage         error  // of its body
}

// Keyed describes a single job with --key. Its step keeps the Submission after the delivery.
type Keyed struct {
	Key     string `json:"key"`     // a hash of the option's value
	Command string `json:"command"` // a hash of the request without its files
}

// Option is an option of "consort run".
type Option struct {
	Name     string `json:"name"`
	Value    string `json:"value"`
	IsSwitch bool   `json:"isSwitch,omitempty"`
}

// Content describes a file as it was.
type Content struct {
	SHA256   string `json:"sha256"`
	Size     int64  `json:"size"`
	Modified int64  `json:"modified,omitempty"` // Unix nanoseconds
}

// ContentOf describes a file whose SHA-256 is known.
func ContentOf(info fs.FileInfo, sha256 string) Content {
	return Content{sha256, info.Size(), info.ModTime().UnixNano()}
}

// Output is a file that a job has written. Without a SHA-256, the job has removed it.
type Output struct {
	Content
	Job       string `json:"job"`
	Result    string `json:"result,omitempty"` // ID or ID/PATH
	Delivered int64  `json:"delivered"`        // Unix nanoseconds
	IsCopy    bool   `json:"isCopy,omitempty"` // the job has read this content under another name
	Grant     *Grant `json:"grant,omitempty"`

	Accepted Content `json:"accepted,omitzero"` // the user's edit; only in stored steps, see Dismissals
}

// Add records a file that has just got its content.
func (s *Step) Add(path string, out Output) {
	if info, err := os.Stat(path); err == nil {
		out.Modified = info.ModTime().UnixNano()
	}
	out.Delivered = time.Now().UnixNano()
	s.Outputs[path] = out
}

// Finish marks a run as delivered. Call it when Inputs has observed all jobs.
func (s *Step) Finish() {
	s.IsDelivered = true
	s.Inputs.Narrow()
	s.noteUpdates()

	isRead := map[string]bool{}
	for path, f := range s.Inputs.Files {
		if _, isRewritten := s.Outputs[path]; !isRewritten {
			isRead[f.SHA256] = true
		}
	}
	for path, out := range s.Outputs {
		out.IsCopy = isRead[out.SHA256]
		s.Outputs[path] = out
	}
}

// Key is the same for the steps that repeat one command, also with other resources or with newer jobs as references.
func (s *Step) Key() string {
	words := slices.Clone(s.Words)
	switch {
	case s.Kind != Run:
		return s.Name
	case s.Sweep != "":
		words = []string{"", s.Sweep}
	}
	for _, o := range s.Options {
		if s.Sweep == "" && (o.Name == "dir" || o.Name == "env") {
			words = append(words, o.Name, o.Value)
		}
	}

	text := fmt.Sprintf("%q %q", s.alias(), words)
	text += shellword.Redirections(s.Stdin, s.Stdout, strconv.Quote)
	for job, key := range s.References {
		if key != "" {
			text = strings.ReplaceAll(text, ":"+job+"/", key)
		}
	}
	return filelist.Hash([]byte(text))[:16]
}

// Line returns the script with its arguments and redirections.
func (s *Step) Line() string {
	return shellword.Join(s.Words) + shellword.Redirections(s.Stdin, s.Stdout, shellword.Quote)
}

// IsWithin reports whether a path is a directory or is below it.
func IsWithin(path, dir string) bool {
	const separator = string(filepath.Separator)
	return dir == "" || strings.HasPrefix(path+separator, strings.TrimSuffix(dir, separator)+separator)
}
