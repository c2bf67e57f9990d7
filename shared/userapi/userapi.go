// Package userapi has the types of the JSON API at /api/v1, and the client that the command line uses.
//
// The client creates, runs, aborts and deletes jobs through UWS (see package uws). For everything else, such as logs,
// sites and provenance, it uses the JSON API. The comments of the types are also those of the OpenAPI document.
package userapi

import (
	"time"

	"consort/shared/definition"
	"consort/shared/setting"
	"consort/shared/siteapi"
)

// Job is the response to GET /api/v1/jobs/{id}.
type Job struct {
	ID                string      `json:"id"`
	URL               string      `json:"url"` // its UWS document
	Definition        string      `json:"definition"`
	DefinitionVersion string      `json:"definitionVersion"`
	DefinitionDigest  string      `json:"definitionDigest"`
	DefinitionNotice  string      `json:"definitionNotice,omitempty"` // why this version is deprecated or withdrawn
	NewerVersion      string      `json:"newerVersion,omitempty"`     // of the definition, if there is one
	Outdated          bool        `json:"outdated,omitempty"`         // the source of an input has changed; a note says which
	NodeNotice        string      `json:"nodeNotice,omitempty"`       // while its site suspects the node on which it has failed
	Owner             string      `json:"owner,omitempty"`
	Label             string      `json:"runId,omitempty"`
	Phase             string      `json:"phase"`
	Version           uint64      `json:"version"` // increases with each change
	Reason            string      `json:"reason,omitempty"`
	Error             *Error      `json:"error,omitempty"`
	Created           time.Time   `json:"created"`
	Queued            time.Time   `json:"queued,omitzero"`
	Started           time.Time   `json:"started,omitzero"`
	Ended             time.Time   `json:"ended,omitzero"`
	Destruction       time.Time   `json:"destruction,omitzero"`
	RunLimitSeconds   int64       `json:"runLimitSeconds"` // 0: no limit
	Resources         Resources   `json:"resources"`
	Parameters        []Parameter `json:"parameters"`
	Inputs            []Input     `json:"inputs"`
	Results           []Result    `json:"results"`
	Values            []Value     `json:"values,omitempty"`     // that the code has returned
	Incomplete        bool        `json:"incomplete,omitempty"` // the job failed or was stopped; some results are missing
	Notes             []string    `json:"notes,omitempty"`      // what the site left out, renamed, cut or ended
	Attempts          []Attempt   `json:"attempts"`
	ReusedFrom        string      `json:"reusedFrom,omitempty"` // earlier job whose results it reuses
	Notify            string      `json:"notify,omitempty"`     // mail or webhook: what its owner gets when it is done
	Priority          int32       `json:"priority,omitempty"`   // among the jobs of its owner, -10 to 10
	First             bool        `json:"first,omitempty"`      // an operator put it before the jobs of all owners
	Sites             []string    `json:"sites,omitempty"`      // it runs only at these sites, or at sites with these tags
	AvoidSites        []string    `json:"avoidSites,omitempty"` // it does not run at these

	// MoreMemory is whether its user wants another attempt with more memory after a kill. Absent: the definition decides.
	MoreMemory *bool `json:"moreMemory,omitempty"`
	// After has the dependencies of the job, such as afterok:ID. Readers of a shared job do not see them.
	After []string `json:"after,omitempty"`
	// AskedRunLimitSeconds is the run limit before the limit of the owner's account lowered it. Absent: it did not.
	AskedRunLimitSeconds int64 `json:"askedRunLimitSeconds,omitempty"`
	// MaxParts is set for a script with checkpoints. RunLimitSeconds then applies to each part.
	MaxParts int `json:"maxParts,omitempty"`
	// ResultsFrom is the epoch of the attempt whose files are the results, if that is not the newest attempt.
	ResultsFrom uint64 `json:"resultsFrom,omitempty"`
	// LeftToSlurm means that Resources are an estimate, and that Slurm chooses the limit if RunLimitSeconds is 0.
	LeftToSlurm bool `json:"leftToSlurm,omitempty"`
	// SlurmKeepsQueue means that the job waits only in Slurm, and that Slurm can make other jobs wait for it.
	SlurmKeepsQueue bool `json:"slurmKeepsQueue,omitempty"`
	// RaisedMemoryBytes is the memory per node that the job has got in place of the memory in Resources. A note says why.
	RaisedMemoryBytes int64 `json:"raisedMemoryBytes,omitempty"`
	// Progress is what the code reports while it runs. It changes without a new Version.
	Progress Progress `json:"progress,omitzero"`

	Sweep      string `json:"sweep,omitempty"`      // id of the sweep that has made the job
	Row        string `json:"row,omitempty"`        // name of its row there
	Replaces   string `json:"replaces,omitempty"`   // the job in whose place it was created
	ReplacedBy string `json:"replacedBy,omitempty"` // the job that has taken its place

	FormerID      string `json:"formerId,omitempty"`      // of an imported job, in the system that it comes from
	FormerBatchID string `json:"formerBatchId,omitempty"` // its id in the batch system there
	// GoneInputs are the input files without which the job was imported. Inputs has only the other files.
	GoneInputs []GoneInput `json:"goneInputs,omitempty"`

	Checkpoint *Checkpoint `json:"checkpoint,omitempty"` // from which the job continues; absent when it has ended

	Script  string `json:"script,omitempty"`  // the name that people know a script by, such as fit.py
	Command string `json:"command,omitempty"` // of a script, as it was typed
	Git     *Git   `json:"git,omitempty"`     // from which a script was run
	// Variables are the environment variables of a script, such as those of --env, without secrets. Only the owner sees them.
	Variables map[string]string `json:"variables,omitempty"`
	// Sources is the StoredSources.ID of a script's job. Readers of a shared job do not see it.
	Sources string `json:"sources,omitempty"`

	// Home has what a script has saved in its temporary home directory. Only the job's owner sees it.
	Home *HomeArchive `json:"home,omitempty"`

	// run-limit if the job was aborted at its time limit; otherwise absent
	ReasonCode string `json:"reasonCode,omitempty"`
	// one for each note: input, doubt, used-site, removed or ""; absent if no note has a code
	NoteCodes []string `json:"noteCodes,omitempty"`
	// Public is the identifier of a public result that the job is, or in whose history it is.
	Public string `json:"public,omitempty"`
	// LacksPrivate is true if some outputs are not shared with you, because they are hidden, can contain a secret, or
	// are not public.
	LacksPrivate bool `json:"lacksPrivate,omitempty"`
}

// ResultsAttempt returns the attempt whose files are the results, or else the newest one, or else the zero value.
func (j *Job) ResultsAttempt() (found Attempt) {
	for _, found = range j.Attempts {
		if j.ResultsFrom > 0 && found.Epoch == j.ResultsFrom {
			break
		}
	}
	return found
}

// Warnings returns the notes of a job, except those that only record what the job was asked to use at its site, and
// those with the given codes.
func (j *Job) Warnings(exceptCodes ...string) []string {
	notes := siteapi.JoinNotes(j.Notes, j.NoteCodes).Without(siteapi.NoteUsedSite)
	for _, code := range exceptCodes {
		notes = notes.Without(code)
	}
	return notes.Texts()
}

// HomeArchive is a tar file with the files of a temporary home directory, without caches.
type HomeArchive struct {
	URL    string `json:"url"`
	Files  int64  `json:"files"`
	Size   int64  `json:"size"` // of the tar file
	SHA256 string `json:"sha256"`
}

// Settings returns the settings that the job has.
func (j *Job) Settings() setting.Values {
	return setting.Values{
		Label: unlessZero(j.Label), RunLimit: new(j.RunLimitSeconds), Destroy: unlessZero(j.Destruction),
		Notify: unlessZero(j.Notify), Priority: unlessZero(j.Priority), Sites: j.Sites, AvoidSites: j.AvoidSites,
		MoreMemory: j.MoreMemory, After: j.After,
	}
}

// Progress is how far a running code has come, by its own account.
type Progress struct {
	Fraction *float64 `json:"fraction,omitempty"` // 0 to 1; absent if the code has written only text
	Text     string   `json:"text,omitempty"`     // what the code does: one line of plain text
}

// Resources are what the job asked for.
type Resources struct {
	Nodes        int   `json:"nodes"`
	Tasks        int   `json:"tasks"`       // on all nodes together
	Cores        int   `json:"cores"`       // per task
	GPUs         int   `json:"gpus"`        // per task
	MemoryBytes  int64 `json:"memoryBytes"` // per node
	ScratchBytes int64 `json:"scratchBytes"`
}

// Amounts returns the resources in the type that definition.ResourceKinds reads.
func (r Resources) Amounts() definition.Resources {
	return definition.Resources{
		Nodes: r.Nodes, Tasks: r.Tasks, Cores: r.Cores, GPUs: r.GPUs,
		MemoryBytes: r.MemoryBytes, ScratchBytes: r.ScratchBytes,
	}
}

// Summary is a job in a JobList.
type Summary struct {
	ID         string    `json:"id"`
	URL        string    `json:"url"`
	Definition string    `json:"definition"`
	Owner      string    `json:"owner,omitempty"`
	Label      string    `json:"runId,omitempty"`
	Phase      string    `json:"phase"`
	Site       string    `json:"site,omitempty"`
	Created    time.Time `json:"created"`
	Started    time.Time `json:"started,omitzero"`
	Ended      time.Time `json:"ended,omitzero"`
	Reason     string    `json:"reason,omitempty"`
	FormerID   string    `json:"formerId,omitempty"` // of an imported job, in the system that it comes from
	Progress   Progress  `json:"progress,omitzero"`  // that the code reports while it runs
	Value      *Value    `json:"value,omitempty"`    // the first that the code has returned

	Script  string `json:"script,omitempty"`  // the name that people know a script by, such as fit.py
	Command string `json:"command,omitempty"` // of a script; lists fill in the parameters of a sweep's row
}

// JobList is one page of GET /api/v1/jobs, newest first. Query parameters: those of JobQuery in lower case, with phase
// and param (repeatable), and limit (1 to 500, default 50). A page of a search can be empty although Next is set.
type JobList struct {
	Jobs []Summary `json:"jobs"`
	Next string    `json:"next,omitempty"` // cursor of the next page; absent on the last
	// Guest is set for a guest, whose list is always empty. Only the id of a guest's job opens it.
	Guest bool `json:"guest,omitempty"`
}

// Error is the reason why a job or an attempt failed.
type Error struct {
	// user, definition, site-transient, site-config, transfer, preempted, lost, quota, credential, stopped
	Class   string `json:"class"`
	Message string `json:"message"` // for people; its wording can change
	// input, input-too-large, job-size, software, memory, run-limit; absent for other causes; a stored job can lack it
	Code string `json:"code,omitempty"`
}

// Parameter has the effective values of a parameter. Default is set if the user gave none. Secret parameters have no
// Values.
type Parameter struct {
	Name    string   `json:"name"`
	Values  []string `json:"values" jsonschema:"nullable"`
	Default bool     `json:"default,omitempty"`
	Secret  bool     `json:"secret,omitempty"`
	Unit    string   `json:"unit,omitempty"`
}

// Input is a file that the job reads.
type Input struct {
	Name        string `json:"name"`
	Source      string `json:"source"` // upload, job, url, sweep
	FileName    string `json:"fileName,omitempty"`
	SHA256      string `json:"sha256,omitempty"`
	Size        int64  `json:"size"`
	ContentType string `json:"contentType,omitempty"`
	FromJob     string `json:"fromJob,omitempty"`
	FromResult  string `json:"fromResult,omitempty"`
	FromURL     string `json:"fromUrl,omitempty"` // without secrets; SHA256 and Size are those of the downloaded file
	URL         string `json:"url"`               // to download the file from the coordinators

	FromSweep string `json:"fromSweep,omitempty"` // sweep:NAME/RESULT, if it has a result of each row
	Awaited   bool   `json:"awaited,omitempty"`   // the job has not got the file yet

	// Folder is set for a folder or a collection. SHA256 is then that of the list of its files, and URL gives a tar file.
	Folder bool  `json:"folder,omitempty"`
	Files  int64 `json:"files,omitempty"` // in the folder
	// Unhashed is set if FromURL is a directory that the job has read at its site. Its content is not recorded.
	Unhashed bool `json:"unhashed,omitempty"`

	SameAs    []string        `json:"sameAs,omitempty"`    // up to 10 results with the same content, as qualified names
	Retracted *ProvRetraction `json:"retracted,omitempty"` // set if the file should not be used
}

// Result is an output. The URL of a collection returns a VOTable of its files.
type Result struct {
	ID          string `json:"id"`
	URL         string `json:"url"`
	FileName    string `json:"fileName,omitempty"`
	ContentType string `json:"contentType,omitempty"`
	Size        int64  `json:"size"` // of a collection: sum of all files
	SHA256      string `json:"sha256"`
	Collection  bool   `json:"collection,omitempty"`
	Folder      bool   `json:"folder,omitempty"` // the collection is one folder, whose name is FileName
	Files       int64  `json:"files,omitempty"`
	Stay        *Stay  `json:"stay,omitempty"` // if it has stayed at its site, and the coordinators do not have it

	Modified time.Time `json:"modified,omitzero"` // when a script has written the file, by the clock of its site
}

// Member is one file of a collection.
type Member struct {
	Path        string `json:"path"`
	URL         string `json:"url"`
	SHA256      string `json:"sha256"`
	Size        int64  `json:"size"`
	ContentType string `json:"contentType,omitempty"`

	Modified time.Time `json:"modified,omitzero"` // when a script has written the file, by the clock of its site
	// Change is "written" if a script has written the file, and "passedOn" if the file is an untouched part of a dataset
	// or a database that the script has changed. It is empty for a published code, and a stored job can lack it.
	Change siteapi.Change `json:"change,omitempty"`
}

// MemberList is one page of GET /api/v1/jobs/{id}/results/{result}/members?cursor=.
type MemberList struct {
	Members []Member `json:"members"`
	Next    string   `json:"next,omitempty"`

	// Folders are the paths of the folders that are empty or match the output, with a final "/". The first page has all.
	Folders []string `json:"folders,omitempty"`
	// Root is the path of a result that is one folder. All other paths begin with it.
	Root string `json:"root,omitempty"`
}

// Attempt is one try to run a job at one site. Times are the leader's unless a comment says otherwise.
type Attempt struct {
	Epoch       uint64    `json:"epoch"`
	Site        string    `json:"site"`
	State       string    `json:"state"`
	BatchSystem string    `json:"batchSystem,omitempty"`
	BatchID     string    `json:"batchId,omitempty"`
	Node        string    `json:"node,omitempty"`
	Leased      time.Time `json:"leased"`
	Staged      time.Time `json:"staged,omitzero"`    // the inputs were at the site; by the site's clock
	Submitted   time.Time `json:"submitted,omitzero"` // to the batch system; by the site's clock
	Running     time.Time `json:"running,omitzero"`
	Closed      time.Time `json:"closed,omitzero"`
	Stages      []Stage   `json:"stages"` // in the order of time, without gaps; by the clock of the coordinators
	ExitCode    *int      `json:"exitCode,omitempty"`
	Signal      string    `json:"signal,omitempty"`
	Error       *Error    `json:"error,omitempty"`
	CPUSeconds  float64   `json:"cpuSeconds,omitempty"`  // of all cores together
	WallSeconds float64   `json:"wallSeconds,omitempty"` // how long the code ran
	MaxRSSBytes int64     `json:"maxRssBytes,omitempty"` // peak memory of the largest process or task
	MemoryBytes int64     `json:"memoryBytes,omitempty"` // per node, that was reserved for it

	// NodeMemoryBytes is the peak memory of all processes on the first node. It is missing if the site has not measured it.
	NodeMemoryBytes int64 `json:"nodeMemoryBytes,omitempty"`

	Logs  []StoredLog `json:"logs,omitempty"`  // when the attempt has ended
	Notes []string    `json:"notes,omitempty"` // what the site left out, renamed, cut or ended in this attempt

	NoteCodes []string `json:"noteCodes,omitempty"` // as in the job

	// Part is the number of the part, from 1, in a job of which an attempt was stopped to be continued.
	Part           int         `json:"part,omitempty"`
	Continues      uint64      `json:"continues,omitempty"`      // epoch of the attempt whose checkpoint it got
	EarlierSeconds float64     `json:"earlierSeconds,omitempty"` // of the run limit, used by the parts before it
	Stopped        string      `json:"stopped,omitempty"`        // why, if its state is stopped
	Checkpoint     *Checkpoint `json:"checkpoint,omitempty"`     // that it has left, if that was new

	SiteFiles []siteapi.SiteFile `json:"siteFiles,omitempty"` // what a script has used in place

	// CollectsAll is set if the site also collects what a script writes above its working directory and in its home
	// directory, and returns a changed Zarr store or casacore table as a whole.
	CollectsAll bool `json:"collectsAll,omitempty"`
	// Directory is where a script works at a personal site, while that directory exists. Only the job's owner sees it.
	Directory string `json:"directory,omitempty"`
	// KeptIn is the directory at a personal site that has undelivered files of this attempt. Only the job's owner sees it.
	KeptIn string `json:"keptIn,omitempty"`
	// Removed is a bitmap of the files and directories that a script has received and removed, by which "consort run"
	// removes the outputs of earlier jobs. Only the job's owner sees it.
	Removed []byte `json:"removed,omitempty"`
	// Reads says which of its files a script has read, in the compact form that the site has signed. The provenance has
	// these files by name. Readers of a shared job do not see this field.
	Reads      []byte `json:"reads,omitempty"`
	Unobserved string `json:"unobserved,omitempty"` // why the site could not observe reads
	// OnlyNode means that the site has seen only the reads of the job's node, and none of workers on other nodes.
	OnlyNode bool `json:"onlyNode,omitempty"`

	// Move is set if the job left this site before its code started, because another site could start it.
	Move *Move `json:"move,omitempty"`
}

// Move is the move of a waiting job to another site. It is no failure, and uses no retry.
type Move struct {
	To     string `json:"to,omitempty"` // the site of the next attempt; absent until there is one
	Reason string `json:"reason"`
}

// Checkpoint describes the files in which a code has saved its state.
type Checkpoint struct {
	Epoch  uint64 `json:"epoch"`  // of the attempt that has left it
	SHA256 string `json:"sha256"` // of the list of its files, as for a collection
	Size   int64  `json:"size"`   // of all files
	Files  int64  `json:"files"`
}

// StoredLog has the sizes in bytes of stdout or stderr. The middle of a log that is too long is not stored.
type StoredLog struct {
	Name     string `json:"name"`
	Size     int64  `json:"size"`     // of what is stored
	FullSize int64  `json:"fullSize"` // of what the code wrote
}

// Stage is a part of an attempt. An attempt has the stages waiting (for a site), staging, batch (in the batch queue),
// running and upload, as far as it got.
type Stage struct {
	Name string    `json:"name"`
	From time.Time `json:"from"`
	To   time.Time `json:"to,omitzero"` // zero: it has not ended
}

// Site is one site in a SiteList.
type Site struct {
	Name     string    `json:"name"`
	Title    string    `json:"title,omitempty"`
	Tags     []string  `json:"tags,omitempty"` // words by which users choose sites
	State    string    `json:"state"`          // of its agent's connection: invited, enrolled, online, offline, revoked
	Status   string    `json:"status"`         // invited, revoked, or the state in SiteStatus; only "online" takes jobs
	Batch    string    `json:"batch,omitempty"`
	Version  string    `json:"version,omitempty"` // of its agent
	Slots    int       `json:"slots,omitempty"`
	Free     int       `json:"free,omitempty"`
	Running  *int      `json:"running,omitempty"` // open attempts of all users; only for those who may read them
	Waiting  int       `json:"waiting,omitempty"` // how many of those wait at the site, mostly in its batch queue
	Problem  string    `json:"problem,omitempty"` // why the site is online but accepts no jobs
	LastSeen time.Time `json:"lastSeen,omitzero"`
	Added    time.Time `json:"added"`
	Closed   string    `json:"closed,omitempty"` // the site is drained: a text for users that says so

	// BlockedRules has the reasons why some rules of the site's policy get no jobs at the moment.
	BlockedRules []string `json:"blockedRules,omitempty"`
	// SuspectedNodes describes each node that may be broken; not for ordinary users.
	SuspectedNodes []string `json:"suspectedNodes,omitempty"`
	// Unprotected is what jobs can do with the site's key and policy; not for ordinary users.
	Unprotected string `json:"unprotected,omitempty"`
	// Downtimes are planned or have begun, the next one first.
	Downtimes []Downtime `json:"downtimes,omitempty"`
	// Owner is the user whose personal site it is.
	Owner string `json:"owner,omitempty"`

	// SlurmKeepsQueue means that job scripts in place go to this site's Slurm at once, with arrays and dependencies.
	SlurmKeepsQueue bool `json:"slurmKeepsQueue,omitempty"`

	// Platform and Glibc describe the nodes of a site that installs packages, such as linux-64 and 2.34.
	Platform string `json:"platform,omitempty"`
	Glibc    string `json:"glibc,omitempty"`

	// Queues say whether jobs start. They are absent if the site is offline.
	Queues []QueueStatus `json:"queues,omitempty"`
}

// SiteList is the response to GET /api/v1/sites.
type SiteList struct {
	Sites []Site `json:"sites"`
}

// AddSite is the body of POST /api/v1/sites.
type AddSite struct {
	Name  string `json:"name"`
	Title string `json:"title,omitempty"`
	// Personal asks for a site of the caller. Its name gets a dot and the name of its owner.
	Personal bool `json:"personal,omitempty"`
}

// Invitation is the response to AddSite. Its token works once, and cannot be requested again.
type Invitation struct {
	Site    string    `json:"site"`
	Token   string    `json:"token"`
	Expires time.Time `json:"expires"`
	Command string    `json:"command"` // lines to paste into a shell at the site
	// Agent is the program that the lines install. Without it, they expect the program in the folder ~/consort.
	Agent *AgentProgram `json:"agent,omitempty"`
	// Problem is why the server offers no program; empty if it does.
	Problem string `json:"problem,omitempty"`
}

// AgentProgram is the program consort-agent that a server offers for download.
type AgentProgram struct {
	URL    string `json:"url"`
	SHA256 string `json:"sha256"` // 64 lower-case hexadecimal digits
}

// AgentPath is where a server offers the program consort-agent, followed by the platform, such as linux-amd64. With
// .sha256 behind it, the answer is the hash of the program, in the format of sha256sum.
const AgentPath = "/agent/"

// ClientPath is the same as AgentPath for the program consort, with platforms such as darwin-arm64.
const ClientPath = "/client/"

// SHA256Header is the header with the SHA-256 of the program, in hexadecimal.
const SHA256Header = "X-Content-Sha256"

// DefinitionSummary is one definition in a DefinitionList.
type DefinitionSummary struct {
	Name      string    `json:"name"`
	Version   string    `json:"version"`
	Digest    string    `json:"digest"`
	Title     string    `json:"title,omitempty"`
	Aliases   []string  `json:"aliases,omitempty"`
	Published time.Time `json:"published"`
	URL       string    `json:"url"`              // its UWS job list
	Closed    string    `json:"closed,omitempty"` // it takes no new jobs: a text for users that says so
	Status    string    `json:"status"`           // draft, waiting, published, deprecated, withdrawn
	Notice    string    `json:"notice,omitempty"` // it is deprecated or withdrawn: a text for users that says why

	WaitsFor []string `json:"waitsFor,omitempty"` // it is published when one of these sites has allowed it
}

// DefinitionList is the response to GET /api/v1/definitions. Problems lists errors of definitions that the coordinator
// could not load when it started, with file, line and key. Only operators and auditors get it.
type DefinitionList struct {
	Definitions []DefinitionSummary `json:"definitions"`
	Problems    []string            `json:"problems,omitempty"`
}

// Definition is the response to GET /api/v1/definitions/{name}[@version].
type Definition struct {
	DefinitionSummary
	Files   []DefinitionFile `json:"files"`
	Content any              `json:"content"` // JSON of definition.Definition
	Source  string           `json:"source"`  // text of definition.toml

	Versions     []DefinitionVersion `json:"versions"`               // newest first, drafts last
	NewerVersion string              `json:"newerVersion,omitempty"` // than this one, if there is one

	// AccountRunLimitSeconds is the longest run limit of the caller's account, if the definition allows more.
	AccountRunLimitSeconds int64 `json:"accountRunLimitSeconds,omitempty"`

	Installations []Installation `json:"installations,omitempty"` // of its packages; only for its authors

	Script         string          `json:"script,omitempty"`         // the name that people know a script by, such as fit.py
	ScriptVersions []ScriptVersion `json:"scriptVersions,omitempty"` // newest first; only if the request names the script's file
}

// ScriptVersion is one version of a script.
type ScriptVersion struct {
	Version   string    `json:"version"`
	Published time.Time `json:"published"`
	Title     string    `json:"title"`  // the start of the command
	Source    string    `json:"source"` // a hash that changes with each edit of the script or its modules
}

// DefinitionFile is one file of a definition.
type DefinitionFile struct {
	Path   string `json:"path"`
	SHA256 string `json:"sha256"`
	Size   int64  `json:"size"`
}

// ProblemType is the content type of a Problem.
const ProblemType = "application/problem+json"

// Problem is the body of every error response of the JSON API (application/problem+json, RFC 9457). Codes never change.
type Problem struct {
	Type      string `json:"type"`
	Title     string `json:"title"`
	Status    int    `json:"status"`
	Detail    string `json:"detail"`
	Code      string `json:"code"` // not-found, forbidden, illegal-phase, invalid, conflict, too-large, busy, unknown …
	RequestID string `json:"requestId,omitempty"`

	Errors []FieldProblem `json:"errors,omitempty"` // for the code invalid: each wrong or missing value

	// RetryAfter is the value of the header Retry-After. Only clients set it.
	RetryAfter time.Duration `json:"-"`
}

// Error implements error.
func (p *Problem) Error() string {
	if p.Detail != "" {
		return p.Detail
	}
	return p.Title
}

// Version is the response to GET /api/v1/version.
type Version struct {
	Version   string `json:"version"`
	ClusterID string `json:"clusterId"`
	Authority string `json:"authority"`
	Level     uint32 `json:"level"` // the highest feature level that the node's program knows; the cluster's can be lower
}

// Headers of GET /api/v1/jobs/{id}/logs/{stream}?offset=N. The body is a part of the log from that offset, at most 1
// MiB. With wait=S (at most 50 seconds), the server waits for new content before it sends an empty response.
const (
	LogNextHeader     = "Consort-Log-Next"     // offset for the next request
	LogCompleteHeader = "Consort-Log-Complete" // "true" if this is the end of the log
	LogEpochHeader    = "Consort-Log-Epoch"    // attempt that wrote the log; each attempt has its own
	LogFirstHeader    = "Consort-Log-First"    // first offset that is still available while the job runs
)
