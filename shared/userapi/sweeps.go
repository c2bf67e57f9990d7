package userapi

import (
	"fmt"
	"time"

	"consort/shared/filelist"
)

// SubmitSweep is the body of POST /api/v1/sweeps. It creates a sweep, or does what the sweep with this name lacks.
//
// A value of an input is a URL, consort:JOB/RESULT, sweep:NAME/RESULT, sweep:NAME, or "@" and a key of Files.
type SubmitSweep struct {
	Name       string     `json:"name"`
	Definition string     `json:"definition"`         // name, or name@version
	Values     Fields     `json:"values,omitempty"`   // of all rows: parameters, inputs and resources
	Settings   Fields     `json:"settings,omitempty"` // by their fields of UWS, such as EXECUTIONDURATION
	Each       []Each     `json:"each,omitempty"`     // there is a row for every combination
	Rows       *RowsTable `json:"rows,omitempty"`     // each is combined with Each
	// Pair joins the files and rows that Each gives to inputs by their names, instead of combining them.
	Pair bool `json:"pair,omitempty"`
	SweepLimits

	Files map[string]SweepFile `json:"files,omitempty"` // by their paths; they were uploaded before

	Replace bool `json:"replace,omitempty"` // rows that differ from those of the sweep run again
	Reuse   bool `json:"reuse,omitempty"`   // jobs get the results of earlier ones that did the same
	DryRun  bool `json:"dryRun,omitempty"`  // only check and count; files need not be uploaded
	// Without allowRetracted, a retracted input of a row that would get a job is refused.
	AllowRetracted bool `json:"allowRetracted,omitempty"`
	// OnlyFirst leaves out all rows but the first. A later submit of all rows keeps the job of that row.
	OnlyFirst bool `json:"onlyFirst,omitempty"`
	// OnlyFailed is Replace for a script, except that rows which have completed or run stay as they are.
	OnlyFailed bool `json:"onlyFailed,omitempty"`
	// Outdated are jobs whose files at a personal site have changed. With Replace, their rows run again.
	Outdated []string `json:"outdated,omitempty"`
	// Sources is a StoredSources.ID for the new jobs of a script.
	Sources string `json:"sources,omitempty"`
	// OnlySlurmArray refuses the request unless the sweep is a Slurm array; see Site.SlurmKeepsQueue.
	OnlySlurmArray bool `json:"onlySlurmArray,omitempty"`

	// Key is sent as KeyHeader. With the key of the sweep's last change, a request changes nothing, not even failed rows.
	Key string `json:"-"`
}

// SweepLimits is a part of a submit and of a retry, and the body of POST /api/v1/sweeps/{name}/resume. A limit that is
// absent stays as it is; 0 is none.
type SweepLimits struct {
	Parallel    *int `json:"parallel,omitempty"`    // rows whose jobs wait or run at once
	MaxFailures *int `json:"maxFailures,omitempty"` // after so many new failures, no further row starts
}

// Each is a parameter, input or resource that varies. It has either Text or Values.
type Each struct {
	Name string `json:"name"`
	// Text is lin:FROM:TO:COUNT, log:FROM:TO:COUNT, FROM..TO, values between commas, sweep:NAME/RESULT for one row
	// for each row of that sweep, or each:JOB/RESULT for one row for each file of that collection.
	Text   string `json:"text,omitempty"`
	Values Texts  `json:"values,omitempty"`
	// Where takes only some rows of the sweep in Text. It is the Where of a SweepChange.
	Where string `json:"where,omitempty"`
}

// RowsTable has one row of a sweep in each line. Its columns are parameters, inputs, resources, and "row" for names.
// An empty cell gives no value.
type RowsTable struct {
	Columns []string    `json:"columns"`
	Units   []string    `json:"units,omitempty"` // of the columns, if the table has them
	Rows    []TableLine `json:"rows"`

	// Column names the column for some parameters, inputs, resources or "row". Columns that the code does not know are
	// then left out, with a note.
	Column map[string]string `json:"column,omitempty"`
	Keep   []string          `json:"keep,omitempty"`   // columns that go into the table of the sweep, and not to the code
	Text   []string          `json:"text,omitempty"`   // kept columns that are text, even if they look like numbers
	Others []string          `json:"others,omitempty"` // columns that the client has left out, for that note
}

// TableLine is a row of a RowsTable.
type TableLine struct {
	Line  int64 `json:"line,omitempty"` // of the user's file, for errors
	Cells Texts `json:"cells"`
}

// Place names the line for a message. n is its index in the table.
func (l TableLine) Place(n int) string {
	if l.Line == 0 {
		return fmt.Sprint("row ", n+1)
	}
	return fmt.Sprint(LinePlace, l.Line)
}

// LinePlace and ColumnPlace begin the name of a problem that is about a place in a table of rows.
const (
	LinePlace   = "line "
	ColumnPlace = "column "
)

// SweepFile is a file, or a folder, of the user.
type SweepFile struct {
	SHA256      string `json:"sha256,omitempty"` // empty for a folder
	Size        int64  `json:"size"`
	ContentType string `json:"contentType,omitempty"`

	// Members are the files and folders in a folder, by their paths below it. The path of a folder ends with "/".
	Members map[string]SweepFile `json:"members,omitempty"`
	// Collection means that Members have their whole paths, as the files of a collection do.
	Collection bool `json:"collection,omitempty"`
}

// List returns the list of a folder with a name.
func (f SweepFile) List(name string) (filelist.List, error) {
	root, entries := name+"/", []filelist.Entry{{Path: name + "/"}}
	if f.Collection && len(f.Members) > 0 {
		root, entries = "", nil
	}
	for below, member := range f.Members {
		if filelist.IsFolder(below) {
			member = SweepFile{}
		}
		entries = append(entries, filelist.Entry{Path: root + below, SHA256: member.SHA256, Size: member.Size})
	}
	return filelist.New(entries)
}

// SweepFiles is the body of POST /api/v1/sweeps/{name}/missing, and its response: those that must be uploaded with
// PUT /api/v1/sweeps/{name}/files/{sha256}.
type SweepFiles struct {
	Files []SweepFile `json:"files"`
}

// EarlierRowsNote is among the notes of a SweepChange that keeps rows which differ from the submitted ones.
const EarlierRowsNote = "the sweep keeps rows that were computed with an earlier version of the script or of their files"

// SweepChange is the response to SubmitSweep and RetrySweep. The counts are those of the rows of the request.
type SweepChange struct {
	Sweep    *Sweep   `json:"sweep,omitempty"` // absent after a dry run
	Version  string   `json:"definitionVersion"`
	New      int      `json:"new"`
	Again    int      `json:"again"`    // they had failed, and get new jobs
	Replaced int      `json:"replaced"` // they differed, and get new jobs
	Kept     int      `json:"kept"`     // completed, or on their way
	Notes    []string `json:"notes,omitempty"`

	// NoSlurmArray is why the tasks of a new array are submitted one by one.
	NoSlurmArray string `json:"noSlurmArray,omitempty"`

	// RowsFollow is set if the rows are known only when a job has ended. A new sweep has one placeholder until then.
	RowsFollow bool `json:"rowsFollow,omitempty"`

	// Where is a condition that selects the rows of a submit. It is absent if it would be too long for a URL.
	Where string `json:"where,omitempty"`

	// First are the first rows that would run, after a dry run; if none would, the first of all.
	First []SweepRow `json:"first,omitempty"`
}

// Jobs returns how many jobs the change starts.
func (c *SweepChange) Jobs() int { return c.New + c.Again + c.Replaced }

// Sweep is the response to GET /api/v1/sweeps/{name}. In place of a name, all routes take the id, or OWNER:NAME. With
// the query parameters version and wait, the response comes when the sweep has another version, or after so many
// seconds.
type Sweep struct {
	ID                string      `json:"id"`
	Name              string      `json:"name"`
	Owner             string      `json:"owner,omitempty"`
	Definition        string      `json:"definition"`
	DefinitionVersion string      `json:"definitionVersion"`
	HasVersions       bool        `json:"otherVersions,omitempty"` // a retry has left rows at other versions
	Varies            string      `json:"varies"`                  // such as "image, e_min"
	Phase             string      `json:"phase"`                   // QUEUED, EXECUTING; at the end HELD, ERROR, ABORTED or COMPLETED
	Version           uint64      `json:"version"`                 // increases with each change, also of a row
	Reason            string      `json:"reason,omitempty"`
	Counts            SweepCounts `json:"counts"`
	Created           time.Time   `json:"created"`
	Ended             time.Time   `json:"ended,omitzero"`

	Script  string `json:"script,omitempty"`  // the name that people know a script by, such as fit.py
	Command string `json:"command,omitempty"` // of a script, as it was typed

	// Lists do not have these.
	Values      []Parameter    `json:"values,omitempty"` // of all rows; an input has the names of its files
	CoreSeconds float64        `json:"coreSeconds,omitempty"`
	SecondsLeft float64        `json:"secondsLeft,omitempty"` // an estimate from the rows that have ended
	Destruction time.Time      `json:"destruction,omitzero"`  // when the next files of its jobs are deleted
	Failures    []SweepFailure `json:"failures,omitempty"`    // the largest groups first
	Sources     []string       `json:"sources,omitempty"`     // names of the sweeps from which rows take inputs
	Notes       []string       `json:"notes,omitempty"`       // on returned values, and on sources that have grown
	Users       []string       `json:"users,omitempty"`       // who else can read it; only for its owner
	Groups      []string       `json:"groups,omitempty"`

	// Differing names the fixed values that retries have changed in only some rows. The table has them, and Values has not.
	Differing []string `json:"differing,omitempty"`

	// DefinitionVersion is that of the rows that start from now on. Versions are those that all rows have.
	Versions     []SweepVersion `json:"versions,omitempty"`
	NewerVersion string         `json:"newerVersion,omitempty"` // than DefinitionVersion, if there is one

	Paused      bool `json:"paused,omitempty"`
	Parallel    int  `json:"parallel,omitempty"`
	MaxFailures int  `json:"maxFailures,omitempty"` // if it is reached, the sweep ends although rows wait

	// SlurmArray means that the rows are the tasks of an array in Slurm. NoSlurmArray is why they have ceased to be.
	SlurmArray   bool   `json:"slurmArray,omitempty"`
	NoSlurmArray string `json:"noSlurmArray,omitempty"`
}

// SweepVersion is a version of the code with which some rows run or ran.
type SweepVersion struct {
	Version string `json:"version"`
	Rows    int    `json:"rows"`
	Notice  string `json:"notice,omitempty"` // why it is deprecated or withdrawn
}

// SweepCounts counts the rows of a sweep.
type SweepCounts struct {
	Rows      int `json:"rows"`
	Waiting   int `json:"waiting"` // their job is QUEUED, or they have none yet
	Running   int `json:"running"`
	Held      int `json:"held"`
	Completed int `json:"completed"`
	Failed    int `json:"failed"`
	Aborted   int `json:"aborted"`
}

// Ended returns the number of rows that have ended or are HELD.
func (c SweepCounts) Ended() int { return c.Held + c.Completed + c.Failed + c.Aborted }

// InputFailed is the ID of the SweepFailure of rows whose input was to come from a job that failed.
const InputFailed = "input"

// SweepFailure is a group of rows that failed for the same reason.
type SweepFailure struct {
	ID     string      `json:"id"`     // the condition failure=ID selects these rows
	Reason string      `json:"reason"` // of the first row; numbers in it can differ in the others
	Class  string      `json:"class,omitempty"`
	Rows   int         `json:"rows"`
	Row    string      `json:"row"` // the first
	Job    string      `json:"job,omitempty"`
	Shared []Parameter `json:"shared,omitempty"` // values that vary in the sweep, and are the same in these rows

	Site           string `json:"site,omitempty"`           // if all these rows ran at one site
	Node           string `json:"node,omitempty"`           // if all ran on one node
	CompletedThere int    `json:"completedThere,omitempty"` // other rows of the sweep, at Site
	Elsewhere      bool   `json:"elsewhere,omitempty"`      // another site could run these rows
}

// SweepList is one page of GET /api/v1/sweeps?cursor=&limit=: the caller's sweeps and those shared with it, newest
// first.
type SweepList struct {
	Sweeps []Sweep `json:"sweeps"`
	Next   string  `json:"next,omitempty"`
}

// SweepRow is a row of a sweep.
type SweepRow struct {
	Name        string            `json:"name"`
	Cells       map[string]string `json:"cells"`            // what varies, and what retries have changed
	Values      map[string]string `json:"values,omitempty"` // what the code has returned
	Job         string            `json:"job,omitempty"`
	Phase       string            `json:"phase,omitempty"`
	Reason      string            `json:"reason,omitempty"`
	CoreSeconds float64           `json:"coreSeconds,omitempty"`
	Results     []Result          `json:"results,omitempty"`
	Expired     bool              `json:"expired,omitempty"` // the files of its job are deleted

	DefinitionVersion string `json:"definitionVersion,omitempty"` // with which it runs or ran
	LacksPrivate      bool   `json:"lacksPrivate,omitempty"`      // as in the job
}

// SweepRows is one page of GET /api/v1/sweeps/{name}/rows?where=&cursor=&limit=.
type SweepRows struct {
	Rows []SweepRow `json:"rows"`
	Next string     `json:"next,omitempty"`
}

// RetrySweep is the body of POST /api/v1/sweeps/{name}/retry. It gives new jobs to the rows that did not complete.
type RetrySweep struct {
	Where    []string `json:"where,omitempty"`    // NAME=VALUE, NAME<VALUE or NAME>VALUE; all must be true
	Values   Fields   `json:"values,omitempty"`   // other parameters and resources for these rows
	Settings Fields   `json:"settings,omitempty"` // likewise
	Key      string   `json:"-"`                  // as in SubmitSweep

	// Version is another version of the code for these rows, and for all rows that start later.
	Version string `json:"version,omitempty"`
	// Without allowRetracted, a retracted input of a row that would get a job is refused.
	AllowRetracted bool `json:"allowRetracted,omitempty"`
	SweepLimits

	// ChangesWaiting is for pages, whose Where names a group of failed rows. It says whether all rows that wait get the
	// changes too, except those of values that vary. With another version, they always do.
	ChangesWaiting *bool `json:"-"`
}

// KeepSweep is the body of PUT /api/v1/sweeps/{name}/destruction.
type KeepSweep struct {
	Until time.Time `json:"until,omitzero"` // zero: for as long as the code allows
}
