package userapi

import "time"

// ProvNode is a job or a file in a lineage. Nodes that the caller must not read are redacted: they have only an ID,
// which is different for each caller. Its prefix shows whether the node is a job or a file.
type ProvNode struct {
	ID   string    `json:"id"`   // qualified name
	Kind string    `json:"kind"` // job, file, redacted
	Job  *ProvJob  `json:"job,omitempty"`
	File *ProvFile `json:"file,omitempty"`
}

// ProvJob is a job in a provenance response.
type ProvJob struct {
	ID         string    `json:"id"`
	URL        string    `json:"url,omitempty"` // empty for a deleted job
	Definition string    `json:"definition,omitempty"`
	Version    string    `json:"definitionVersion,omitempty"`
	Phase      string    `json:"phase,omitempty"`
	Owner      string    `json:"owner,omitempty"`
	Site       string    `json:"site,omitempty"`
	Created    time.Time `json:"created,omitzero"`
	Started    time.Time `json:"started,omitzero"`
	Ended      time.Time `json:"ended,omitzero"`
	Deleted    bool      `json:"deleted,omitempty"`
	ReusedFrom string    `json:"reusedFrom,omitempty"` // earlier job whose results it reuses

	Script string `json:"script,omitempty"` // the name that people know a script by, such as fit.py
}

// ProvFile is a file in a provenance response. It is the result of a job (Job and Result), an upload (Upload), or was
// downloaded (URL).
type ProvFile struct {
	Name       string          `json:"name,omitempty"`
	SHA256     string          `json:"sha256,omitempty"`
	Size       int64           `json:"size"`
	MediaType  string          `json:"contentType,omitempty"`
	Collection bool            `json:"collection,omitempty"`
	Job        string          `json:"job,omitempty"`
	Result     string          `json:"result,omitempty"` // id of the result; for a file of a collection: id/path
	Upload     string          `json:"upload,omitempty"`
	URL        string          `json:"url,omitempty"`
	Retracted  *ProvRetraction `json:"retracted,omitempty"`
	SameAs     []string        `json:"sameAs,omitempty"` // other files with the same content
}

// ProvRetraction marks a file that should not be used.
type ProvRetraction struct {
	Entity string    `json:"entity"`
	Time   time.Time `json:"time"`
	By     string    `json:"by,omitempty"`
	Reason string    `json:"reason"`
	SHA256 string    `json:"sha256,omitempty"` // of the entity
}

// ProvEdge is a relation between two nodes, from the effect to the cause:
//
//	used            job -> file
//	wasGeneratedBy  file -> job
//	hadMember       collection -> file in it
//	sameContent     file -> file with the same content
//	cachedFrom      job -> earlier job whose results it reuses
type ProvEdge struct {
	From     string `json:"from"`
	To       string `json:"to"`
	Relation string `json:"relation"`
	Role     string `json:"role,omitempty"`
}

// Lineage is the response to GET /api/v1/provenance/lineage?id=. Query parameters: direction (back, forth, both), depth
// (number of relations, or all), limit (of jobs), cursor, same (true: also follow files with the same content).
type Lineage struct {
	Focus     string     `json:"focus"`
	Nodes     []ProvNode `json:"nodes"`
	Edges     []ProvEdge `json:"edges"`
	Truncated bool       `json:"truncated,omitempty"`
	Next      string     `json:"next,omitempty"`
}

// ProvUse is a job that used a file, with the role of the file.
type ProvUse struct {
	ProvNode
	Role string `json:"role,omitempty"`
}

// ProvUses is one page of GET /api/v1/provenance/users?id=, newest first. Query parameters: limit, cursor.
type ProvUses struct {
	Users []ProvUse `json:"users"`
	Next  string    `json:"next,omitempty"`
}

// ProvContent is one page of GET /api/v1/provenance/content/{sha256}: all files with that content.
type ProvContent struct {
	Entities []ProvNode `json:"entities"`
	Next     string     `json:"next,omitempty"`
}

// ProvJobs is one page of GET /api/v1/provenance/jobs: ended jobs, newest first. Query parameters: definition, version,
// image, software, parameter and value, site, owner, since, until, limit, cursor. It is also the response to GET
// /api/v1/provenance/computed?job=.
type ProvJobs struct {
	Jobs []ProvJob `json:"jobs"`
	Next string    `json:"next,omitempty"`
}

// ProvDiff is the response to GET /api/v1/provenance/diff?a=&b=.
type ProvDiff struct {
	A     string         `json:"a"`
	B     string         `json:"b"`
	Same  bool           `json:"same"` // no compared line differs
	Lines []ProvDiffLine `json:"lines"`
}

// ProvDiffLine compares one property of two jobs. A or B is empty if that job does not have it.
type ProvDiffLine struct {
	Section string   `json:"section"` // definition, parameter, variable, input, unread, resource, output, run
	Name    string   `json:"name"`
	A       []string `json:"a"`
	B       []string `json:"b"`
	Same    bool     `json:"same"`
	// Hidden: you may not know a value, or it is unknown. So the values are not compared, and Same is false.
	Hidden bool `json:"hidden,omitempty"`
	// Data is the result of comparing the data in two outputs. Only clients set it, after downloading both.
	Data string `json:"data,omitempty"`
}

// ProvReport is the response to GET /api/v1/provenance/verify/{job}.
type ProvReport struct {
	Job    string      `json:"job"`
	OK     bool        `json:"ok"`
	Checks []ProvCheck `json:"checks"`
}

// ProvCheck is one line of a ProvReport. Remark is set if the line is not an error but important, such as a retracted
// input.
type ProvCheck struct {
	What   string `json:"what"`
	OK     bool   `json:"ok"`
	Detail string `json:"detail,omitempty"`
	Remark bool   `json:"remark,omitempty"`
}

// ProvImpact is the response to GET /api/v1/provenance/impact?id=: all jobs and results that depend on a file. Query
// parameters: limit, cursor. Only operators see owners. Jobs that the caller must not read are missing.
type ProvImpact struct {
	Entity      string          `json:"entity"`
	Retracted   *ProvRetraction `json:"retracted,omitempty"`
	Same        []ProvNode      `json:"same,omitempty"`     // up to 100 files with the same content; of their users, Jobs has only scripts
	SameMore    bool            `json:"sameMore,omitempty"` // there are more than 100
	Jobs        []ProvAffected  `json:"jobs"`
	JobCount    int             `json:"jobCount"`
	ResultCount int             `json:"resultCount"`
	Truncated   bool            `json:"truncated,omitempty"`
	Next        string          `json:"next,omitempty"`
}

// ProvAffected is a job that depends on a file.
type ProvAffected struct {
	ProvJob
	Steps   int      `json:"steps"` // number of jobs from the file to this one
	Results []string `json:"results"`
	// Uncertain means that the job depends on the file only through files that scripts may have read, or through
	// another file with the same content.
	Uncertain bool `json:"uncertain,omitempty"`
}

// ProvRetractions is one page of GET /api/v1/provenance/retractions.
type ProvRetractions struct {
	Retractions []ProvRetraction `json:"retractions"`
	Next        string           `json:"next,omitempty"`
}

// Retract is the body of POST /api/v1/provenance/retractions. Withdraw cancels an earlier retraction.
type Retract struct {
	Entity   string `json:"entity"`
	Reason   string `json:"reason"`
	Withdraw bool   `json:"withdraw,omitempty"`
}

// Retracted is the response to Retract if the file was already retracted. Message has time, user and reason. Otherwise
// the response is empty.
type Retracted struct {
	Message string `json:"message"`
}

// Relation types of Link headers (RFC 8288).
const (
	// RelComputed links a new job to an earlier job that computed the same.
	RelComputed = "https://w3id.org/consort/prov#alreadyComputed"
	// RelRetracted links a new or changed job to the provenance of a retracted input (/provsap?ID=).
	RelRetracted = "https://w3id.org/consort/prov#retracted"
	// RelProvenance and RelQueryService link a file to its provenance and to the provenance service (W3C PROV-AQ, section
	// 3.1).
	RelProvenance   = "http://www.w3.org/ns/prov#has_provenance"
	RelQueryService = "http://www.w3.org/ns/prov#has_query_service"
)

// OverflowHeader is in responses of /provsap and /prov/tables that are incomplete, with the value OVERFLOW. A Link
// header with the relation next leads to the rest.
const OverflowHeader = "Consort-Query-Status"
