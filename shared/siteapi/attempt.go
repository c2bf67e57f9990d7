package siteapi

import (
	"time"

	"consort/shared/definition"
)

// Report updates the state of an attempt: staging, submitted, running, suspended or uploading.
type Report struct {
	State string `json:"state"`
	Facts Facts  `json:"facts"`
}

// ProgressRequest has what the code of a running attempt reports about its progress, or how far a transfer is; see
// package progress. An empty one takes the last one back.
type ProgressRequest struct {
	Fraction *float64 `json:"fraction,omitempty"` // 0 to 1; absent if the code has written only text
	Text     string   `json:"text,omitempty"`
}

// ContentsRequest asks for at most MaxContents files at once. For each of them in turn, the answer has its size as a
// big-endian int64, and its bytes if there are at most SmallContent. The size is -1 if the file cannot be sent; a
// request for that file alone gets the reason.
type ContentsRequest struct {
	SHA256 []string `json:"sha256"`
}

// Limits of a ContentsRequest.
const (
	MaxContents  = 1000
	SmallContent = 1 << 20
)

// Answer is the response to most requests about an attempt.
type Answer struct {
	Phase  string `json:"phase,omitempty"`  // current phase of the job
	Cancel bool   `json:"cancel,omitempty"` // the job has been ended: stop the attempt, then send a CloseRequest
}

// Facts are what the site knows about an attempt. Zero fields are unknown. Times are from the site's clock.
type Facts struct {
	BatchSystem  string     `json:"batchSystem,omitempty"`
	BatchID      string     `json:"batchId,omitempty"`
	Node         string     `json:"node,omitempty"`
	AgentVersion string     `json:"agentVersion,omitempty"`
	Accepted     time.Time  `json:"accepted,omitzero"` // the agent got the lease and began with the staging
	Staged       time.Time  `json:"staged,omitzero"`
	Submitted    time.Time  `json:"submitted,omitzero"`
	Started      time.Time  `json:"started,omitzero"`
	Ended        time.Time  `json:"ended,omitzero"`
	ExitCode     *int       `json:"exitCode,omitempty"`
	Signal       string     `json:"signal,omitempty"`
	Usage        *Usage     `json:"usage,omitempty"`
	Logs         []Log      `json:"logs,omitempty"`
	Transfers    []Transfer `json:"transfers,omitempty"`
	Reason       string     `json:"reason,omitempty"` // such as why the job waits in the batch system
	Image        string     `json:"image,omitempty"`  // digest of the container image in which the code runs
	Software     []Software `json:"software,omitempty"`
	Configs      []Config   `json:"configs,omitempty"` // at most MaxConfigs
	// Notes report to the user what was left out, renamed, cut or ended. There are at most MaxNotes, of one line each.
	Notes []string `json:"notes,omitempty"`
	// NoteCodes has the code of each note, such as NoteDoubt, or "". It is not in the Fragment. See CodedNotes.
	NoteCodes []string `json:"noteCodes,omitempty"`
	// SiteFiles are what a script uses in place, as it was when the job was prepared.
	SiteFiles []SiteFile `json:"siteFiles,omitempty"`
	// Files says where the files are that are no results.
	Files *AttemptFiles `json:"files,omitempty"`
	// Processor is the model on which the code ran. It is kept only in the Fragment.
	Processor string `json:"processor,omitempty"`
	// HashSeed is the PYTHONHASHSEED with which the code started: a number or "random". It is kept only in the Fragment.
	HashSeed string `json:"hashSeed,omitempty"`
	// Secrets is only in the last message, and not in the Fragment. Only the job's owner may know it.
	Secrets *SecretSearch `json:"secrets,omitempty"`
}

// MinSearchedSecret is the number of characters from which a file is unlikely to contain a value by chance.
const MinSearchedSecret = 6

// SecretSearch reports on the search of an attempt's results and logs for the values of its secrets. A secret is named
// by its variable if the job runs a script, and otherwise by its parameter.
type SecretSearch struct {
	Searched []string          `json:"searched,omitempty"` // the secrets for which all files were searched
	Marked   int               `json:"marked,omitempty"`   // how many lines of the manifest have a Secret
	Logs     map[string]string `json:"logs,omitempty"`     // by Log.Name, a secret that the log contains
}

// Config is a configuration file that the agent wrote for an attempt. Its hash reveals no secrets: definitions must not
// use secret parameters in templates.
type Config struct {
	Name   string `json:"name"` // path in the working directory
	SHA256 string `json:"sha256"`
	Size   int64  `json:"size"`
}

// Software is a program that the code needs, with the version installed at the site.
type Software struct {
	Name    string `json:"name"`
	Version string `json:"version"`
}

// Usage is what an attempt consumed.
type Usage struct {
	CPUSeconds  float64 `json:"cpuSeconds,omitempty"`
	WallSeconds float64 `json:"wallSeconds,omitempty"`
	MaxRSSBytes int64   `json:"maxRssBytes,omitempty"` // of the largest process or task

	NodeMemoryBytes int64 `json:"nodeMemoryBytes,omitempty"` // peak of all processes on the first node
}

// Transfer is one download of inputs or upload of outputs.
type Transfer struct {
	Out      bool      `json:"out"` // an upload
	Name     string    `json:"name,omitempty"`
	Bytes    int64     `json:"bytes"`
	Files    int64     `json:"files"`
	Protocol string    `json:"protocol"`
	Start    time.Time `json:"start"`
	End      time.Time `json:"end"`
	SHA256   string    `json:"sha256,omitempty"`
	FileName string    `json:"fileName,omitempty"` // that the server of a URL has given; kept only in the Fragment
}

// A code can record its own provenance, as PROV-JSON in the file ProvenanceFile in its working directory. It is stored
// like a log, under the name LogProvenance, but not sent while it grows.
const (
	ProvenanceFile = definition.ProvenanceFile
	LogProvenance  = "provenance"
)

// If a proxy refuses the body of a request about an attempt as too large, the agent stores it in pieces, each like a
// log with the name LogPiece. Then it sends the request with the Content-Encoding EncodingPieces, and with the JSON
// list of the StoredLog of all pieces as its body. A poll that is too large is sent with the Content-Encoding gzip.
const (
	LogPiece       = "piece"
	EncodingPieces = "consort-pieces"
)

// Log is one stored log.
type Log struct {
	Name     string `json:"name"` // stdout, stderr or LogProvenance
	SHA256   string `json:"sha256"`
	Size     int64  `json:"size"`
	FullSize int64  `json:"fullSize"` // what the code wrote; more than Size if the log was too long
	Proof    string `json:"proof"`    // of StoredLog
}

// StoredLog is the response to a final log.
type StoredLog struct {
	SHA256 string `json:"sha256"`
	Size   int64  `json:"size"`
	Proof  string `json:"proof"` // proves that this attempt uploaded the content; its hash alone is no proof
}

// LiveLogAgain as the next offset asks the agent to send a growing log as if a user had just begun to read it.
const LiveLogAgain = -1

// LiveLogAnswer is the response to a part of a growing log.
type LiveLogAnswer struct {
	Next     int64 `json:"next"`     // offset of the next part, or LiveLogAgain
	Watching bool  `json:"watching"` // false: no user reads the log; stop sending it
}

// OffsetRequest asks how much of each file the SFTP server has received, to continue interrupted uploads.
type OffsetRequest struct {
	Node  string   `json:"node,omitempty"` // as in SealRequest
	Paths []string `json:"paths"`
}

// OffsetResponse has, for each file that the server knows, the number of bytes received without a gap and their SHA-256
// (hex). The agent continues the upload there if its own file begins with the same bytes, and starts again otherwise.
type OffsetResponse struct {
	Node    string            `json:"node,omitempty"` // the coordinator that has these files
	Offsets map[string]int64  `json:"offsets"`
	SHA256  map[string]string `json:"sha256,omitempty"`
	// Sealed is set if all files of the attempt have been sealed. Then the server accepts no more uploads, and its
	// files count, even if those of the site have changed.
	Sealed bool              `json:"sealed,omitempty"`
	Proofs map[string]string `json:"proofs,omitempty"` // with Sealed: those of SealResponse, by path
}

// SealRequest lists all uploaded files. The coordinators check them against sizes and hashes, make them durable and
// move them into the content store, either all or none. It may be repeated.
type SealRequest struct {
	// Node is the coordinator that received the files, see SSHVersion. Empty: the one that gets this request.
	Node  string `json:"node,omitempty"`
	Files []File `json:"files"`
	// CanResend means that the site would rather send the files again after a restart of the node than have it store
	// their list, which needs four syncs.
	CanResend bool `json:"canResend,omitempty"`
}

// SealResponse lists the files that are missing or wrong. The agent uploads these again, then repeats the SealRequest.
type SealResponse struct {
	Bad []BadFile `json:"bad,omitempty"`
	// Proofs show to any coordinator that this attempt has sealed the files. They are in the order of the request.
	Proofs []string `json:"proofs,omitempty"`
}

// BadFile is a file that could not be sealed.
type BadFile struct {
	Path    string `json:"path"`
	Problem string `json:"problem"` // missing, size or hash
}

// ManifestPart is one part of the manifest, the list of the attempt's outputs. Users see it only after the end of the
// attempt.
type ManifestPart struct {
	Part  int            `json:"part"` // number, from 0
	Files []ManifestFile `json:"files"`
}

// ManifestFile is one output file, or a folder: then Path ends in "/", and there is no SHA256, size or proof. A folder
// is listed if it matches an output itself, or if it is empty.
type ManifestFile struct {
	Output      string `json:"output"` // id of the result in the definition
	Path        string `json:"path"`
	SHA256      string `json:"sha256"`
	Size        int64  `json:"size"`
	ContentType string `json:"contentType,omitempty"`
	// Proof is that of SealResponse. Without it, only the coordinator that has sealed the file accepts it.
	Proof string `json:"proof,omitempty"`
	// Stays is set for all files of a result that the site keeps instead of sending it; see StaysPath.
	Stays bool `json:"stays,omitempty"`

	// Change is set for the files of a script, unless an older program has handled them. No hash covers it.
	Change Change `json:"change,omitempty"`
	// Secret names a secret whose value the file contains; see SecretSearch. No hash covers it.
	Secret string `json:"secret,omitempty"`

	FileState
}

// Change says why a file is among the results of a script. AttemptFiles.Removed has the paths that it has removed.
type Change string

// The changes.
const (
	Written  Change = "written"  // even with the content that the script had received
	PassedOn Change = "passedOn" // untouched, but part of a dataset or a database that the script has changed
)

// FileState is what a checkpoint keeps of a file or folder besides its content. The results of a script have only
// the time. It is zero for all other files, and if an older program has handled them. No hash covers it.
type FileState struct {
	Mode       uint32 `json:"mode,omitempty"`       // permission bits
	ModifiedNs int64  `json:"modifiedNs,omitempty"` // since 1970, by the clock of the site
}

// CommitRequest ends an attempt with complete results, which become visible together.
type CommitRequest struct {
	Parts    int       `json:"parts"` // number of parts of the manifest
	Hash     string    `json:"hash"`  // ManifestHash of all parts
	Facts    Facts     `json:"facts"`
	Fragment *Fragment `json:"fragment,omitempty"`

	StaySeconds int64 `json:"staySeconds,omitempty"` // for how long the site keeps the results that stay
}

// FailRequest ends an attempt without complete results. The manifest lists the declared outputs that exist; Parts and
// Hash are as in CommitRequest, and empty if there are none. With definition.ClassStopped, it lists the checkpoint.
type FailRequest struct {
	Class   definition.Class `json:"class"`
	Message string           `json:"message"`
	// Code is the cause for programs, such as FailureMemory, or "". Read it with FailureCode.
	Code string `json:"code,omitempty"`
	// Elsewhere is set with definition.ClassLost if this agent does not have the attempt's work folder. An agent that
	// has it may continue the attempt.
	Elsewhere bool      `json:"elsewhere,omitempty"`
	Parts     int       `json:"parts,omitempty"`
	Hash      string    `json:"hash,omitempty"`
	Facts     Facts     `json:"facts"`
	Fragment  *Fragment `json:"fragment,omitempty"`
	// Refused is set if the batch system has refused the job, or would never have started it. Another site may take it.
	Refused bool `json:"refused,omitempty"`
	// Credential is set with definition.ClassCredential: the name of the one that the file of a LinkRequest needs.
	Credential string `json:"credential,omitempty"`
	// PauseSeconds is for how long this site would give another attempt the same answer.
	PauseSeconds int64 `json:"pauseSeconds,omitempty"`
}

// CloseRequest ends a cancelled attempt. Parts and Hash are as in FailRequest.
type CloseRequest struct {
	Parts    int       `json:"parts,omitempty"`
	Hash     string    `json:"hash,omitempty"`
	Facts    Facts     `json:"facts"`
	Fragment *Fragment `json:"fragment,omitempty"`
}

// Fragment is the site's signed contribution to provenance. See SignFragment and OpenFragment.
type Fragment struct {
	Number    uint64 `json:"number"`
	Payload   []byte `json:"payload"` // JSON of FragmentPayload
	Signature []byte `json:"signature"`
}

// FragmentPayload describes an ended attempt. The fragments of a site are numbered and form a chain: each contains the
// hash of the one before.
type FragmentPayload struct {
	Site         string    `json:"site"`
	ClusterID    string    `json:"clusterId"`
	Number       uint64    `json:"number"`
	Previous     string    `json:"previous"` // SHA-256 (hex) of the payload of fragment Number-1; empty for the first
	Job          string    `json:"job"`
	Epoch        uint64    `json:"epoch"`
	Digest       string    `json:"digest"`         // of the definition that ran
	Outcome      string    `json:"outcome"`        // committed, failed, cancelled or stopped
	Argv         []string  `json:"argv,omitempty"` // without secrets
	Inputs       []File    `json:"inputs,omitempty"`
	ManifestHash string    `json:"manifestHash,omitempty"`
	Facts        Facts     `json:"facts"`
	Time         time.Time `json:"time"`
	// Series is a random text, new whenever a site counts from 1. It is empty in a chain that an older agent began.
	Series string `json:"series,omitempty"`
	// Request is Lease.RequestHash. Older agents have signed only the values that are in Argv.
	Request string `json:"request,omitempty"`
}
