package prov

import "time"

// Job is what is known about one job: the facts from which FromJob makes its provenance.
//
// It contains relative names only, so that it stays valid when addresses change, and never the value of a secret
// parameter. Zero fields are unknown or deleted facts, which the graph leaves out. Times of the job are the
// coordinators', those of attempts and transfers the site's.
type Job struct {
	ID         string     `json:"job"`
	Label      string     `json:"run_id,omitempty"`
	Definition Definition `json:"definition"`
	// Owner is the user who created the job, or zero for an anonymous job.
	Owner User `json:"owner,omitzero"`
	// Phase is the phase of UWS 1.1.
	Phase   string    `json:"phase"`
	Created time.Time `json:"created,omitzero"`
	// Queued is when the job was put into the queue.
	Queued  time.Time `json:"queued,omitzero"`
	Started time.Time `json:"started,omitzero"`
	Ended   time.Time `json:"ended,omitzero"`
	Quote   time.Time `json:"quote,omitzero"`
	// RunLimit is in seconds; 0 means no limit.
	RunLimit   int64       `json:"duration,omitempty"`
	Parameters []Parameter `json:"parameters,omitempty"`
	// Configs are the script, the other files of the definition, and the configuration files made for this job.
	Configs     []ConfigFile `json:"configs,omitempty"`
	Inputs      []Input      `json:"inputs,omitempty"`
	Attempts    []Attempt    `json:"attempts,omitempty"`
	Transfers   []Transfer   `json:"transfers,omitempty"`
	Results     []Result     `json:"results,omitempty"`
	Logs        []Log        `json:"logs,omitempty"`
	Coordinator Program      `json:"controller,omitzero"`
	Error       *Failure     `json:"error,omitempty"`
	// Project is zero unless the job runs a script.
	Project Project `json:"project,omitzero"`
	// Notes say what was left out, renamed, cut or ended.
	Notes []string `json:"notes,omitempty"`
	// Destroyed is when the files of the job were deleted, and Reason why.
	Destroyed time.Time `json:"destroyed,omitzero"`
	Reason    string    `json:"reason,omitempty"`
	// ReusedFrom is the earlier job whose results this job has. It then ran nothing itself.
	ReusedFrom string `json:"reused_from,omitempty"`
	// FormerID is the id of an imported job in the system that it comes from. RanElsewhere means that it has ended there.
	FormerID     string `json:"former_id,omitempty"`
	RanElsewhere bool   `json:"ran_elsewhere,omitempty"`
	// PublicAuthor and PublicTitle are what the owner of a public result has confirmed for its citation.
	PublicAuthor string `json:"public_author,omitempty"`
	PublicTitle  string `json:"public_title,omitempty"`
	// Replaces is the job in whose place this one was created, and ReplacedBy the job that has taken its place.
	Replaces   string `json:"replaces,omitempty"`
	ReplacedBy string `json:"replaced_by,omitempty"`
	// InternalProvenance is the PROV-JSON document in which the code described its own steps. InternalError is the
	// reason why that document cannot be read.
	InternalProvenance []byte `json:"internal,omitempty"`
	InternalError      string `json:"internal_error,omitempty"`
}

// AllInputs returns the inputs, each followed by the results that it has gathered, and then the files of the project.
func (j *Job) AllInputs() (all []*Input) {
	for i := range j.Inputs {
		all = append(all, &j.Inputs[i])
		for n := range j.Inputs[i].Gathered {
			all = append(all, &j.Inputs[i].Gathered[n])
		}
	}
	for i := range j.Project.Files {
		all = append(all, &j.Project.Files[i].Input)
	}
	return all
}

// Definition describes the version of the job definition that the job ran.
type Definition struct {
	Name    string `json:"name"`
	Version string `json:"version"`
	// Digest is the SHA-256 of the definition and its files, in hexadecimal.
	Digest      string `json:"digest,omitempty"`
	Title       string `json:"title,omitempty"`
	Description string `json:"description,omitempty"`
	Type        string `json:"type,omitempty"`
	Subtype     string `json:"subtype,omitempty"`
	Doc         string `json:"doc,omitempty"`
	// CodeLicence and ResultsLicence are SPDX expressions.
	CodeLicence    string `json:"code_licence,omitempty"`
	ResultsLicence string `json:"results_licence,omitempty"`
	// Cite lists what to cite, as in "doi:10.1000/182" or "bibcode:…".
	Cite       []string               `json:"cite,omitempty"`
	People     []Person               `json:"people,omitempty"`
	Software   []Dependency           `json:"software,omitempty"`
	Configs    []ConfigDescription    `json:"configs,omitempty"`
	Parameters []ParameterDescription `json:"parameters,omitempty"`
	Inputs     []FileDescription      `json:"inputs,omitempty"`
	Outputs    []FileDescription      `json:"outputs,omitempty"`
}

// Person is a person related to a definition. Role is an agent role of ProvDM 1.0, such as Author.
type Person struct {
	Name    string `json:"name"`
	Role    string `json:"role,omitempty"`
	ORCID   string `json:"orcid,omitempty"`
	Contact bool   `json:"contact,omitempty"`
}

// Dependency is a program that a code needs. In a definition Version is the version wanted, as in ">=2.25", in an
// attempt the version present.
type Dependency struct {
	Name    string `json:"name"`
	Version string `json:"version,omitempty"`
	// Image is a container image, Digest the digest of the image or the program.
	Image  string `json:"image,omitempty"`
	Digest string `json:"digest,omitempty"`

	Packages []Package `json:"packages,omitempty"` // of an environment
	Comment  string    `json:"comment,omitempty"`
}

// ConfigDescription is the ConfigFileDescription of ProvDM 1.0. It describes a file that is made for each job from a
// template, or one of the definition's own files, which are the same for all jobs. SHA256 is the digest of the
// template or the file.
type ConfigDescription struct {
	Name        string `json:"name"`
	ContentType string `json:"content_type,omitempty"`
	Template    string `json:"template,omitempty"`
	SHA256      string `json:"sha256,omitempty"`
	Script      bool   `json:"script,omitempty"`
}

// ParameterDescription is the ParameterDescription of ProvDM 1.0. Numbers are kept as text.
type ParameterDescription struct {
	Name        string   `json:"name"`
	Type        string   `json:"type"`
	Description string   `json:"description,omitempty"`
	Unit        string   `json:"unit,omitempty"`
	UCD         string   `json:"ucd,omitempty"`
	Utype       string   `json:"utype,omitempty"`
	Min         string   `json:"min,omitempty"`
	Max         string   `json:"max,omitempty"`
	Options     []string `json:"options,omitempty"`
	Default     *string  `json:"default,omitempty"`
	Secret      bool     `json:"secret,omitempty"`
}

// FileDescription is the UsageDescription of an input or the GenerationDescription of an output (ProvDM 1.0). Usage
// is its type, such as Main or Log.
type FileDescription struct {
	Role         string   `json:"role"`
	Usage        string   `json:"usage,omitempty"`
	Description  string   `json:"description,omitempty"`
	Multiplicity string   `json:"multiplicity,omitempty"`
	ContentTypes []string `json:"content_types,omitempty"`
}

// User is a person with an account. Name and ORCID are there only with the user's consent.
type User struct {
	ID    string `json:"id,omitempty"`
	Name  string `json:"name,omitempty"`
	ORCID string `json:"orcid,omitempty"`
}

// Parameter is a parameter of the job, given or by default. Type is the type in the definition (boolean, int, long,
// float, double, string, uri). A parameter that was given repeatedly has several values. Values should be empty, and
// is ignored, for secret parameters and for private ones, which the reader may not see.
type Parameter struct {
	Name    string   `json:"name"`
	Type    string   `json:"type,omitempty"`
	Values  []string `json:"values,omitempty"`
	Default bool     `json:"default,omitempty"`
	Secret  bool     `json:"secret,omitempty"`
	Private bool     `json:"private,omitempty"`
}

// ConfigFile is a file that configured the code. Fixed means that it belongs to the definition and is the same for
// all jobs, as the script always is.
type ConfigFile struct {
	Name   string `json:"name"`
	SHA256 string `json:"sha256,omitempty"`
	Size   *int64 `json:"size,omitempty"` // bytes
	Script bool   `json:"script,omitempty"`
	Fixed  bool   `json:"fixed,omitempty"`
}

// Input is an input file. Exactly one of Upload, URL, Job and Owner says where it came from.
type Input struct {
	Role      string `json:"role"`
	SHA256    string `json:"sha256,omitempty"`
	Size      *int64 `json:"size,omitempty"` // bytes
	MediaType string `json:"media_type,omitempty"`
	// Collection is set for a folder or a collection. SHA256 is then that of the list of its files.
	Collection bool `json:"collection,omitempty"`
	// Unhashed is set for a directory that the job has read at its site. Only its URL is known.
	Unhashed bool `json:"unhashed,omitempty"`
	// Upload is the id of an uploaded file, Name the file name it came with.
	Upload string `json:"upload,omitempty"`
	Name   string `json:"name,omitempty"`
	URL    string `json:"url,omitempty"`
	// Owner is the user in whose project the file was.
	Owner *string `json:"owner,omitempty"`
	// FormerID is the id of an imported file in the system that it comes from.
	FormerID string `json:"former_id,omitempty"`
	// Job and Result name a result of an earlier job. A member of a collection is <result>/<path>. Gone means that the
	// earlier job was deleted with all its files, and Deleted is when, if that is known.
	Job     string    `json:"job,omitempty"`
	Result  string    `json:"result,omitempty"`
	Gone    bool      `json:"gone,omitempty"`
	Deleted time.Time `json:"deleted,omitzero"`
	// Gathered are the results of the rows of a sweep of which the collection was made.
	Gathered []Input `json:"gathered,omitempty"`
	// Redacted is the local name of the entity if the reader may not know the file. Then only the role is set, too.
	Redacted string `json:"redacted,omitempty"`
	// Path is relative to the working directory of the code. It is empty for one of several inputs in a directory.
	Path string `json:"path,omitempty"`
	// Retracted is the retraction that is in force, Withdrawn lists those that were withdrawn.
	Retracted *Retraction  `json:"retracted,omitempty"`
	Withdrawn []Retraction `json:"withdrawn,omitempty"`
}

// UnhashedNote is what documents say about an input with Unhashed.
const UnhashedNote = "A directory that was read at the site. It was not hashed, so its content is not recorded."

// Retraction records that a user declared a file unreliable. If Withdrawn is set, the file counts as reliable again.
type Retraction struct {
	Time        time.Time `json:"time"`
	By          string    `json:"by,omitempty"` // the user
	Reason      string    `json:"reason,omitempty"`
	Withdrawn   time.Time `json:"withdrawn,omitzero"`
	WithdrawnBy string    `json:"withdrawn_by,omitempty"` // a user
}

// Attempt is one try of the job at one site.
type Attempt struct {
	Epoch uint64  `json:"epoch"`
	Site  string  `json:"site,omitempty"`
	Agent Program `json:"agent,omitzero"`
	// Batch is the batch system, such as slurm, and BatchID the id of the batch job.
	Batch   string `json:"batch,omitempty"`
	BatchID string `json:"batch_id,omitempty"`
	Node    string `json:"node,omitempty"`
	// Leased is the coordinators' time, the others are the site's.
	Leased    time.Time `json:"leased,omitzero"`
	Submitted time.Time `json:"submitted,omitzero"`
	Started   time.Time `json:"started,omitzero"`
	Ended     time.Time `json:"ended,omitzero"`
	// Outcome is committed, failed, lost, cancelled, stopped or moved, or empty before the attempt ends.
	Outcome string   `json:"outcome,omitempty"`
	Exit    *int32   `json:"exit,omitempty"`
	Error   *Failure `json:"error,omitempty"`
	// Signal is the name of the signal that ended the code.
	Signal string `json:"signal,omitempty"`
	// Image is the digest of the container image.
	Image       string   `json:"image,omitempty"`
	CPUSeconds  *float64 `json:"cpu_seconds,omitempty"`
	WallSeconds *float64 `json:"wall_seconds,omitempty"`
	MaxRSSBytes int64    `json:"max_rss,omitempty"`
	Cores       int32    `json:"cores,omitempty"` // of all tasks together
	// MemoryBytes is the memory per node that was reserved, and MemoryChange why that is more than the job asked for.
	// Only jobs whose memory was raised have them.
	MemoryBytes  int64  `json:"memory,omitempty"`
	MemoryChange string `json:"memory_change,omitempty"`
	// Software lists the programs that the site reported for the code.
	Software []Dependency `json:"software,omitempty"`
	// Continues is the epoch of the attempt whose checkpoint this one got, and Checkpoint the new one that it has left.
	Continues  uint64      `json:"continues,omitempty"`
	Checkpoint *Checkpoint `json:"checkpoint,omitempty"`
}

// Checkpoint describes the files in which a code has saved its state.
type Checkpoint struct {
	SHA256 string `json:"sha256"` // as that of a collection
	Size   int64  `json:"size"`
	Files  int64  `json:"files"`
}

// OutcomeCommitted is the outcome of the attempt whose results are the job's.
const OutcomeCommitted = "committed"

// The directions of a transfer.
const (
	TransferIn  = "in"
	TransferOut = "out"
)

// Transfer is one movement of files for an attempt. For an input, Role is the input's role, and Index its place, from
// 1, among the inputs of that role. For results, Role is the id of the result, or empty for all of them.
type Transfer struct {
	// N counts the transfers of a job from 1.
	N         int    `json:"n"`
	Epoch     uint64 `json:"epoch"`
	Direction string `json:"direction"`
	Role      string `json:"role,omitempty"`
	Index     int    `json:"index,omitempty"`
	Protocol  string `json:"protocol,omitempty"`
	Bytes     int64  `json:"bytes"`
	Files     int64  `json:"files,omitempty"`
	// SHA256 is the digest that the receiver computed, if it was a single file.
	SHA256  string    `json:"sha256,omitempty"`
	Started time.Time `json:"started,omitzero"`
	Ended   time.Time `json:"ended,omitzero"`
	// InPlace means that the job has read the input where it was, so there is no copy.
	InPlace bool `json:"in_place,omitempty"`
	// Failed means that nothing useful arrived.
	Failed bool `json:"failed,omitempty"`
}

// Result is a result of the job. A collection has Members. It has a digest and a size itself only if the manifest
// contains them.
type Result struct {
	ID         string   `json:"id"`
	Name       string   `json:"name,omitempty"`
	MediaType  string   `json:"media_type,omitempty"`
	SHA256     string   `json:"sha256,omitempty"`
	Size       *int64   `json:"size,omitempty"` // bytes
	Collection bool     `json:"collection,omitempty"`
	Members    []Member `json:"members,omitempty"`
	FormerID   string   `json:"former_id,omitempty"` // as in Input
	// Unlisted means that the collection has members that Members leaves out.
	Unlisted bool `json:"unlisted,omitempty"`
	// DerivedFrom lists the roles of the inputs from which this result derives, as declared in the definition.
	DerivedFrom []string     `json:"derived_from,omitempty"`
	Retracted   *Retraction  `json:"retracted,omitempty"`
	Withdrawn   []Retraction `json:"withdrawn,omitempty"`
}

// Member is a file of a collection, with its path inside it.
type Member struct {
	Path      string       `json:"path"`
	FormerID  string       `json:"former_id,omitempty"` // as in Input
	MediaType string       `json:"media_type,omitempty"`
	SHA256    string       `json:"sha256,omitempty"`
	Size      *int64       `json:"size,omitempty"` // bytes
	Retracted *Retraction  `json:"retracted,omitempty"`
	Withdrawn []Retraction `json:"withdrawn,omitempty"`
}

// Log is a log of the job, with the result id stdout or stderr, or the provenance that the code wrote, with the
// result id provenance. FullSize is what the code wrote, if only a part was kept.
type Log struct {
	ID     string `json:"id"`
	SHA256 string `json:"sha256,omitempty"`
	Size   *int64 `json:"size,omitempty"` // bytes

	FullSize int64 `json:"full_size,omitempty"` // bytes
}

// Program is a program and its version.
type Program struct {
	Name    string `json:"name,omitempty"`
	Version string `json:"version,omitempty"`
}

// Failure is the reason why a job or an attempt did not succeed. Class is an error class such as user or
// site-transient.
type Failure struct {
	Class   string `json:"class,omitempty"`
	Message string `json:"message,omitempty"`
}

// Package is a file of a lock.
type Package struct {
	Name    string `json:"name"`
	Version string `json:"version,omitempty"`
	Build   string `json:"build,omitempty"`
	Channel string `json:"channel,omitempty"`
	SHA256  string `json:"sha256"`
}
