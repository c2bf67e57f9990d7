package userapi

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"time"
)

// This file has the calls with which an operator moves jobs and accounts from another system. All can be repeated.

// MaxImportBatch is the greatest number of jobs, former ids, users or hashes in one request.
const MaxImportBatch = 1000

// MaxImportBytes is the greatest size of the JSON of one request.
const MaxImportBytes = 64 << 20

// ImportedLogs has the media types of the logs that an imported job can have, by their names.
var ImportedLogs = map[string]string{
	"stdout": "text/plain", "stderr": "text/plain",
	"provenance.json": "application/json", "provenance.xml": "text/xml", "provenance.svg": "image/svg+xml",
	"provenance": "application/json",
}

// JobImport is the body of POST /api/v1/imports/jobs.
type JobImport struct {
	Source string        `json:"source"` // names the other system, such as its address; the same in each run
	Jobs   []ImportedJob `json:"jobs"`   // a job comes after those whose results it uses
}

// ImportedJob is a job of another system. Its files must be on the server.
type ImportedJob struct {
	FormerID   string `json:"formerId"`
	Definition string `json:"definition"`      // NAME@VERSION, which may be withdrawn
	Owner      string `json:"owner,omitempty"` // a user; empty: anonymous
	Label      string `json:"runId,omitempty"`
	Phase      string `json:"phase"`             // PENDING, COMPLETED, ERROR, ABORTED or ARCHIVED
	Unended    bool   `json:"unended,omitempty"` // only for ERROR: a later import replaces it, as it does a draft
	Public     bool   `json:"public,omitempty"`  // everybody may read it at its former addresses
	Message    string `json:"message,omitempty"` // why it failed or ended
	BatchID    string `json:"batchId,omitempty"`

	Created         time.Time `json:"created"` // only whole seconds count
	Started         time.Time `json:"started,omitzero"`
	Ended           time.Time `json:"ended,omitzero"`
	RunLimitSeconds int64     `json:"runLimitSeconds,omitempty"`

	Values []ImportedValue `json:"values,omitempty"`
	// If there are more than 100 Inputs, the last files form the folder other_inputs, unless the job is a draft.
	Inputs []ImportedFile `json:"inputs,omitempty"`
	// Spares are at most 100 uploads that the job has not used. Only their former ids lead to them.
	Spares []ImportedFile `json:"spares,omitempty"`
	// Results has each file of a pattern. Results whose names are not valid here form the collection other_results.
	Results []ImportedFile `json:"results,omitempty"`
	// Logs are named stdout, stderr, provenance.json, provenance.xml, provenance.svg and provenance. The last one is the
	// PROV-JSON in which the code has described its own steps.
	Logs []ImportedFile `json:"logs,omitempty"`
}

// ImportedValue is the text of a parameter. It is not checked.
type ImportedValue struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

// ImportedFile is an input, a result or a log.
type ImportedFile struct {
	Name        string `json:"name"`               // of the input, result or log
	FileName    string `json:"fileName,omitempty"` // not for logs
	SHA256      string `json:"sha256,omitempty"`
	ContentType string `json:"contentType,omitempty"`
	// FormerID is its id in the other system. An input with the id of a file of an earlier job is that file, and needs
	// nothing else.
	FormerID   string `json:"formerId,omitempty"`
	FormerHash string `json:"formerHash,omitempty"`
	URL        string `json:"url,omitempty"` // from which an input was fetched
	// OtherFormerIDs are further ids of the same input or result. Only an ended job keeps them, and at most 200.
	OtherFormerIDs []string `json:"otherFormerIds,omitempty"`
	// FormerMaker is the former id of the other job that made an input, or to which it was uploaded.
	FormerMaker string `json:"formerMaker,omitempty"`
	// Gone says that the other system has deleted an input or a result. It has no SHA256, but stays in the provenance.
	Gone bool `json:"gone,omitempty"`
	// Withheld makes an input Gone although an earlier job has its file, because this job's owner may not read that.
	Withheld bool `json:"withheld,omitempty"`
}

// GoneInput is an input file of which an imported job has only the provenance.
type GoneInput struct {
	Name     string `json:"name"`
	FileName string `json:"fileName,omitempty"`
	FromJob  string `json:"fromJob,omitempty"`
}

// What has happened to an imported job or account, or would happen.
const (
	ImportAdded    = "added"
	ImportReplaced = "replaced" // it had not ended, or it lacked files or links
	ImportKept     = "kept"     // it is here already, and stays as it is
	ImportDeleted  = "deleted"  // it was deleted here, and does not come back
	ImportRefused  = "refused"
)

// ImportOutcome says what has happened to one job or account.
type ImportOutcome struct {
	Outcome string   `json:"outcome"`         // added, replaced, kept, deleted or refused
	ID      string   `json:"id,omitempty"`    // the id of the job here, or the name of the account
	Notes   []string `json:"notes,omitempty"` // why it was refused, or what differs from the request
	// Lacks has the names of the files in an outline that a job does not have and will not get.
	Lacks []string `json:"lacks,omitempty"`
}

// ImportOutcomes has one outcome for each entry of a request, in the same order.
type ImportOutcomes struct {
	Outcomes []ImportOutcome `json:"outcomes"`
}

// ImportCheck is the body of POST /api/v1/imports/jobs/check.
type ImportCheck struct {
	Source    string   `json:"source"`
	FormerIDs []string `json:"formerIds"`
	// Outlines may have an entry for each former id. A job that lacks something of its outline would be replaced.
	Outlines []ImportOutline `json:"outlines,omitempty"`
}

// ImportOutline has the files of a job as in ImportedJob, but needs no SHA-256, so that no file must be read for it.
type ImportOutline struct {
	Inputs  []ImportedFile `json:"inputs,omitempty"`
	Spares  []ImportedFile `json:"spares,omitempty"`
	Results []ImportedFile `json:"results,omitempty"`
	Logs    []ImportedFile `json:"logs,omitempty"`
}

// UserImport is the body of POST /api/v1/imports/users.
type UserImport struct {
	Source string         `json:"source"`
	Users  []ImportedUser `json:"users"`
}

// ImportedUser is an account of another system. It never becomes an account that somebody else has here: if its name is
// in use or not valid, it gets another one, such as NAME-2. Its tokens work with both names.
type ImportedUser struct {
	Name string `json:"name"` // in the other system
	// Account distinguishes accounts that have the same name there. It is the same in each run, and only its hash is stored.
	Account string `json:"account,omitempty"`
	// Application makes it the user NAME@APPLICATION, who has nothing but a name.
	Application string `json:"application,omitempty"`

	TokenSHA256  string    `json:"tokenSha256,omitempty"` // in hexadecimal; empty: it gets no token
	TokenExpires time.Time `json:"tokenExpires,omitzero"` // only the first import of a token sets it
	Email        string    `json:"email,omitempty"`
	Disabled     bool      `json:"disabled,omitempty"`
	Groups       []string  `json:"groups,omitempty"` // that exist
}

// Key identifies the account in all imports from a source.
func (u ImportedUser) Key(source string) [sha256.Size]byte {
	return sha256.Sum256(fmt.Appendf(nil, "%q%q%q%q", source, u.Name, u.Account, u.Application))
}

// EarlierImports is the response to GET /api/v1/imports/accounts.
type EarlierImports struct {
	Users        []EarlierUser  `json:"users"`
	Applications []EarlierToken `json:"applications"` // their imported tokens
}

// EarlierUser is a user who was imported, and is not removed.
type EarlierUser struct {
	ID       string         `json:"id"`                 // the name here
	Name     string         `json:"name"`               // in the other system
	Key      string         `json:"key"`                // SHA-256 of source, name, account and application, each quoted
	Disabled bool           `json:"disabled,omitempty"` // by the last import
	Operator bool           `json:"operator,omitempty"` // no import disables an operator
	Tokens   []EarlierToken `json:"tokens,omitempty"`   // only the imported ones
}

// EarlierToken is a token that was imported.
type EarlierToken struct {
	ID          string `json:"id"`
	SHA256      string `json:"sha256"`
	Valid       bool   `json:"valid"`
	Application string `json:"application,omitempty"`
}

// ImportedApplication is the body of POST /api/v1/imports/applications.
type ImportedApplication struct {
	Name        string   `json:"name"`
	TokenSHA256 string   `json:"tokenSha256"` // in hexadecimal
	Codes       []string `json:"codes"`
}

// EarlierImports returns the users and tokens that imports have added.
func (c *Client) EarlierImports(ctx context.Context) (*EarlierImports, error) {
	list := new(EarlierImports)
	return list, c.getJSON(ctx, "/imports/accounts", nil, list)
}

// CheckImport returns what ImportJobs would do with jobs that have these former ids. Only those that would be added or
// replaced must be sent. Without outlines, it does not show which jobs are incomplete.
func (c *Client) CheckImport(
	ctx context.Context, source string, formerIDs []string, outlines ...ImportOutline,
) ([]ImportOutcome, error) {
	var answer ImportOutcomes
	err := c.postImport(ctx, "/jobs/check", ImportCheck{Source: source, FormerIDs: formerIDs, Outlines: outlines}, &answer)
	return answer.Outcomes, err
}

// ImportJobs imports jobs whose files ImportFiles has just sent. A job that is refused is no error.
func (c *Client) ImportJobs(ctx context.Context, source string, jobs []ImportedJob) ([]ImportOutcome, error) {
	var answer ImportOutcomes
	err := c.postImport(ctx, "/jobs", JobImport{Source: source, Jobs: jobs}, &answer)
	return answer.Outcomes, err
}

// ImportUsers imports accounts. The outcomes have their names here. An account that is refused is no error.
func (c *Client) ImportUsers(ctx context.Context, source string, users []ImportedUser) ([]ImportOutcome, error) {
	var answer ImportOutcomes
	err := c.postImport(ctx, "/users", UserImport{Source: source, Users: users}, &answer)
	return answer.Outcomes, err
}

// ImportApplication imports the token of an application. It is no error if that is refused.
func (c *Client) ImportApplication(ctx context.Context, a ImportedApplication) (outcome ImportOutcome, err error) {
	err = c.postImport(ctx, "/applications", a, &outcome)
	return outcome, err
}

// importPause is how long the server may work on one request of an import.
const importPause = 30 * time.Minute

func (c *Client) postImport(ctx context.Context, path string, body, into any) error {
	r, err := c.jsonRequest(http.MethodPost, "/imports"+path, body, into)
	if err != nil {
		return err
	}
	r.repeatable, r.stallAfter = true, importPause
	return c.do(ctx, r)
}
