package userapi

import (
	"encoding/json"
	"errors"
	"time"

	"consort/shared/siteapi"
)

// Study is the response to GET /api/v1/provenance/study: all that is behind a job or a sweep, with each sweep as one
// step.
type Study struct {
	Authority string      `json:"authority"` // with which the identifiers of the federation begin
	ClusterID string      `json:"clusterId"`
	Steps     []Step      `json:"steps"` // each after those whose results it has used
	Codes     []StudyCode `json:"codes"`
	Addresses []string    `json:"addresses,omitempty"` // of inputs, without keys
	Footprint Footprint   `json:"footprint"`
	Methods   string      `json:"methods"` // a paragraph for a paper
	BibTeX    string      `json:"bibtex"`
	Warnings  []string    `json:"warnings,omitempty"` // what is hidden, expired, retracted or withdrawn
	Gaps      []string    `json:"gaps,omitempty"`     // the warnings that say that a step is missing

	Expires time.Time `json:"expires,omitzero"` // when the next of its files are deleted
	Bytes   int64     `json:"bytes,omitempty"`  // of the inputs and results of the caller's own jobs
}

// Step is one job, or those rows of a sweep that a Study has used.
type Step struct {
	ID      string    `json:"id"`                // of the job or sweep
	Sweep   string    `json:"sweep,omitempty"`   // its name
	Rows    int       `json:"rows,omitempty"`    // that the sweep has now
	Unused  int       `json:"unused,omitempty"`  // rows that are missing in the study
	Missing []string  `json:"missing,omitempty"` // the first of these, each with the reason
	Uses    []StepUse `json:"uses,omitempty"`

	// Part counts from 1 if rows of a sweep depend on its earlier rows. The sweep is then several steps with the same id.
	Part    int          `json:"part,omitempty"`
	Project *StepProject `json:"project,omitempty"` // of a script
	StepFacts
}

// StepUse is what a step takes from an earlier step: one input, or all project files that the earlier step has produced.
type StepUse struct {
	Input string `json:"input"`
	Step  string `json:"step"` // its id
}

// StepFacts summarise the jobs of a Step.
type StepFacts struct {
	Jobs   int            `json:"jobs"`
	Codes  map[string]int `json:"codes"`            // the number of jobs by name@version
	Fixed  []string       `json:"fixed,omitempty"`  // "NAME = VALUE"; long values are shortened
	Varied []string       `json:"varied,omitempty"` // each name, with the number and the range of its values
	Sites  []string       `json:"sites,omitempty"`
	Ended  time.Time      `json:"ended,omitzero"`
}

// StudyCode is a version of a code or script.
type StudyCode struct {
	Ref    string `json:"ref"` // name@version
	Digest string `json:"digest"`
	Credit

	Files      []DefinitionFile `json:"files,omitempty"`      // absent if the caller may not read it
	Restricted bool             `json:"restricted,omitempty"` // it is a draft, or not all users may read it
	NoPackages bool             `json:"noPackages,omitempty"` // its packages are not on the server
	NoFolder   bool             `json:"noFolder,omitempty"`   // the folder of the script is not on the server
	Job        string           `json:"job"`                  // that has run it

	Dependencies []Dependency `json:"dependencies,omitempty"` // the direct ones; absent if the caller may not read it
	OnlyImports  bool         `json:"onlyImports,omitempty"`  // its list of dependencies is frozen, or is not on the server
}

// Dependency is a package with its locked version.
type Dependency struct {
	Name    string `json:"name"`
	Version string `json:"version"`
}

// Credit is what a definition states for those who cite it.
type Credit struct {
	Title          string   `json:"title,omitempty"`
	Command        string   `json:"command,omitempty"` // of a script
	Doc            string   `json:"doc,omitempty"`
	Cite           []string `json:"cite,omitempty"`
	Authors        []string `json:"authors,omitempty"`
	CodeLicence    string   `json:"codeLicence,omitempty"`
	ResultsLicence string   `json:"resultsLicence,omitempty"`

	Units map[string]string `json:"units,omitempty"` // of its parameters
}

// JobRecord has all that is needed to check a job and to run it again. GET /api/v1/provenance/study/jobs gives a line
// with the Study, and then a line for each job, step by step. Crates store these lines.
type JobRecord struct {
	ID         string `json:"id"`
	Row        string `json:"row,omitempty"`
	Label      string `json:"label,omitempty"`
	Owner      string `json:"owner,omitempty"`
	Code       string `json:"code"`                 // name@version
	Unfinished bool   `json:"unfinished,omitempty"` // it has not completed
	Expired    bool   `json:"expired,omitempty"`
	ReusedFrom string `json:"reusedFrom,omitempty"` // the job that has run, and that the other fields describe

	Site      string              `json:"site,omitempty"`
	Created   time.Time           `json:"created"`
	Started   time.Time           `json:"started,omitzero"`
	Ended     time.Time           `json:"ended,omitzero"`
	RunLimit  int64               `json:"runLimitSeconds"`
	Resources siteapi.Resources   `json:"resources"`
	Values    []siteapi.Parameter `json:"values,omitempty"` // as the site got them
	Defaults  []siteapi.Parameter `json:"defaults,omitempty"`
	Redacted  bool                `json:"redacted,omitempty"` // keys were removed from URLs among the values
	Inputs    []RecordInput       `json:"inputs,omitempty"`
	Project   *RecordProject      `json:"project,omitempty"` // of a script

	Results  [][]RecordFile    `json:"results,omitempty"` // the parts of its manifest
	Stays    map[string]bool   `json:"stays,omitempty"`   // results that were never sent: whether their site has them
	Returned map[string]string `json:"returned,omitempty"`
	Notes    []string          `json:"notes,omitempty"`

	// These are absent if no site has signed the job, or if Signed has what the caller may not know.
	Signed    string `json:"signed,omitempty"` // JSON of siteapi.FragmentPayload
	Signature []byte `json:"signature,omitempty"`
	SiteKey   []byte `json:"siteKey,omitempty"`
}

// TakeInputs completes the inputs that have Again.
func (j *JobRecord) TakeInputs(before *JobRecord) error {
	for i, in := range j.Inputs {
		if in.Again && i >= len(before.Inputs) {
			return errors.New("the job's record says that it has the same input as the previous job, but the " +
				"previous job has no such input")
		} else if in.Again {
			j.Inputs[i] = before.Inputs[i]
			j.Inputs[i].Again = true
		}
	}
	return nil
}

// Payload returns what Signed has. It is empty if that cannot be read.
func (j *JobRecord) Payload() *siteapi.FragmentPayload {
	const most = 2 << 20 // no command of the log is larger
	p := new(siteapi.FragmentPayload)
	if len(j.Signed) > most || json.Unmarshal([]byte(j.Signed), p) != nil {
		return new(siteapi.FragmentPayload)
	}
	return p
}

// JobSecrets is what the site has found when it searched a job's results and logs for the values of its secrets. Only
// the job's owner gets it, with StudyQuery.Secrets: a line for each job that was searched follows the last JobRecord.
// These lines are apart from the records, so that no crate stores them.
type JobSecrets struct {
	Job string `json:"job"` // JobRecord.ID; a job with a secret never reuses results
	// Searched names the secrets that were searched for: the variables of a script, or the parameters of a code.
	// A value of fewer than six characters is not searched for. Any file may contain a secret that is not named.
	Searched []string `json:"searched,omitempty"`
	// Found has, by SHA-256, the results and logs that contain a value, each with the name of one such secret. Returned
	// values come from one of the results.
	Found map[string]string `json:"found,omitempty"`
}

// RecordFile is a file or a folder; see filelist.Entry.
type RecordFile struct {
	Output      string `json:"output,omitempty"`
	Path        string `json:"path"`
	SHA256      string `json:"sha256,omitempty"`
	Size        int64  `json:"size"`
	ContentType string `json:"contentType,omitempty"`
	Withheld    bool   `json:"withheld,omitempty"` // it is a result of a public job, but is not public itself
}

// RecordInput is a file or a list of files that a job has used.
type RecordInput struct {
	Name     string `json:"name"`
	FileName string `json:"fileName,omitempty"`
	SHA256   string `json:"sha256,omitempty"` // empty if it is hidden or unknown
	Size     int64  `json:"size"`
	URL      string `json:"url,omitempty"`
	Private  bool   `json:"private,omitempty"`  // its URL needs a credential or a key, or the table has a key
	Stayed   bool   `json:"stayed,omitempty"`   // the coordinators may not have it
	Withheld bool   `json:"withheld,omitempty"` // only its name and hash are public

	Again bool `json:"again,omitempty"` // the line before has this input at the same place, and all its other fields

	IsList bool           `json:"isList,omitempty"`
	Files  []RecordFile   `json:"files,omitempty"` // of a list, until the job expires
	Sweep  string         `json:"sweep,omitempty"` // id of the sweep whose rows are in the list, or whose table it is
	From   []RecordSource `json:"from,omitempty"`
}

// IsTable reports whether the input is the table of a sweep.
func (in *RecordInput) IsTable() bool { return in.Sweep != "" && !in.IsList }

// RecordSource is a result that is an input, or a part of one.
type RecordSource struct {
	Job    string `json:"job"`
	Result string `json:"result,omitempty"` // also with a path; empty for a line of a table
	At     string `json:"at,omitempty"`     // its path among the rows of a sweep
}

// StudyFiles is the body of POST /api/v1/provenance/study/files. The response has their bytes, one after the other.
type StudyFiles struct {
	Files []StudyFile `json:"files"` // at most 1,000
}

// MaxStudyFiles limits StudyFiles.
const MaxStudyFiles = 1000

// StudyFile is a result or an input of a job, or a file or package of its code.
type StudyFile struct {
	Job    string `json:"job"`
	SHA256 string `json:"sha256"`
	Size   int64  `json:"size"`
}

// KeepStudy is the body of POST /api/v1/provenance/study/keep.
type KeepStudy struct {
	ID     string    `json:"id"`
	Until  time.Time `json:"until"`
	DryRun bool      `json:"dryRun,omitempty"`
}

// KeptStudy is the response to KeepStudy.
type KeptStudy struct {
	Changed    int       `json:"changed"`          // jobs
	Expires    time.Time `json:"expires,omitzero"` // as in Study
	Bytes      int64     `json:"bytes"`            // as in Study
	LimitBytes int64     `json:"limitBytes"`       // of the caller; 0: none
	Warnings   []string  `json:"warnings,omitempty"`
}
