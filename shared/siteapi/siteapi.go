// Package siteapi defines the messages between a site's agent and the coordinators: JSON over HTTPS. The agent sends
// all requests (agent/client), the coordinators answer them (coordinator/api/sites).
//
// An attempt is one try to run a job at one site. This is its life:
//
//  1. The agent polls continuously and lists its attempts (PollRequest). A PollResponse brings new attempts as Leases.
//  2. The agent writes the lease to its journal and confirms it (ConfirmRequest). Only then may it give the job to the
//     batch system. Meanwhile it downloads the files of the definition and the inputs.
//  3. While the job waits and runs, the agent sends a Report of each change. If a user reads the logs, it sends them
//     while they grow.
//  4. When the code has ended, the agent uploads the logs over HTTPS and the outputs over SFTP. SealRequest has the
//     outputs checked and stored, ManifestPart lists them.
//  5. One request ends the attempt: CommitRequest with all results, FailRequest after a failure, or CloseRequest after
//     the user cancelled the job. If the code never started, ReturnRequest puts the job back into the queue.
//  6. The next PollResponse lists the attempt in Forget, and the agent deletes its files.
//
// Each poll compares all attempts of the site with those of the coordinators. So a lost message does no harm: the next
// poll repeats what is still to be done.
package siteapi

import (
	"fmt"
	"time"
)

// Protocol is the version of these messages. A coordinator refuses an agent with a higher one, so an agent never has to
// adapt to its coordinators. OldestProtocol is that of all releases, whose agents must be able to deliver their jobs.
const (
	Protocol       = 4
	OldestProtocol = 3
)

// Paths of the site API, below the coordinator's base URL. For requests about one attempt see AttemptPath.
const (
	EnrolPath   = "/sites/v1/enrol"   // POST EnrolRequest -> Enrolment
	PollPath    = "/sites/v1/poll"    // POST PollRequest -> PollResponse
	ConfirmPath = "/sites/v1/confirm" // POST ConfirmRequest -> ConfirmResponse; answered at once
)

// AttemptPath returns the base path of all requests about one attempt:
//
//	GET   …/content/<sha256>              -> content of an input or of a file of the definition; supports Range
//	POST  …/contents  ContentsRequest     -> many small contents
//	GET   …/secrets                       -> Secrets
//	GET   …/credentials/<name>            -> Credential
//	POST  …/credentials LinkRequest       -> Credential
//	POST  …/report    Report              -> Answer
//	POST  …/progress  ProgressRequest     -> Answer
//	POST  …/return    ReturnRequest       -> Answer
//	POST  …/logs/<stream>/live?offset=N   -> LiveLogAnswer; the body is at most MaxLiveChunk bytes of a growing log
//	PUT   …/logs/<stream>?full_size=N     -> StoredLog; the body is the final log
//	POST  …/offsets   OffsetRequest       -> OffsetResponse
//	POST  …/seal      SealRequest         -> SealResponse
//	POST  …/manifest  ManifestPart        -> Answer
//	POST  …/commit    CommitRequest       -> Answer
//	POST  …/fail      FailRequest         -> Answer
//	POST  …/close     CloseRequest        -> Answer
func AttemptPath(job string, epoch uint64) string {
	return fmt.Sprintf("/sites/v1/attempts/%s/%d", job, epoch)
}

// SSHVersion begins the first line of an SFTP server. A space and the id of its node follow. So an agent knows which
// coordinator has its files, also behind a proxy.
const SSHVersion = "SSH-2.0-Consort"

// The first lines of an agent's SSH connections. Such an agent keeps its connections, and continues a file cheaply, so
// a server may close them to give other sites a turn.
const (
	SSHFirstConnection = "SSH-2.0-ConsortAgent first" // waits until the server has room
	SSHExtraConnection = "SSH-2.0-ConsortAgent extra" // only adds speed, and is refused if the server is busy
)

// SSHHandles is a global request. Its answer is how many files a connection may have open, as a decimal number.
const SSHHandles = "handles@consort"

// An agent reserves room for the outputs of an attempt by setting the size of the attempt's directory over SFTP. The
// server's message says why that, or a write, has failed, because SFTP has no status codes for it.
const (
	// SmallResult is the size in bytes up to which outputs need no reservation, and may use a coordinator's reserve.
	SmallResult = 2 << 20
	// SFTPNoRoom begins the message for outputs that do not fit. The reason follows, for users.
	SFTPNoRoom = "no room for the outputs: "
	// SFTPElsewhere ends it if another coordinator may have room.
	SFTPElsewhere = "; try another coordinator"
)

// Limits of the protocol.
const (
	MaxPollWait      = 50 * time.Second // how long a coordinator delays the answer to a poll that brings nothing new
	MaxManifestPart  = 300              // files in one ManifestPart
	MaxManifestBytes = 48 << 10         // of one ManifestPart, as the coordinators store it
	MaxSealFiles     = 100_000          // files in one SealRequest, which lists all files of an attempt
	MaxOffsetPaths   = 1000             // paths in one OffsetRequest
	MaxLiveChunk     = 256 << 10        // bytes in one part of a growing log
	MaxLog           = 64 << 20         // bytes of a stored log; only the start and the end of a longer one are stored
	MaxProvenance    = 8 << 20          // bytes of a LogProvenance; a longer one is not stored at all
	MaxConfigs       = 100              // configuration files in Facts
	MaxNotes         = 20               // notes in Facts
	MaxNote          = 600              // bytes of one note
	MaxFactText      = 255              // bytes that are stored of a name in Facts, such as the list of nodes
	MaxTags          = 20               // tags of a site
	TokenLife        = 2 * time.Minute  // validity of the JWT that an agent signs
)

// Error is the body of every response with a status of 400 or above.
type Error struct {
	Code    string `json:"code"`    // Code…, or another one that needs no reaction of the agent
	Message string `json:"message"` // what happened, why, and what to do
}

// Codes of Error to which an agent reacts.
const (
	CodeStale      = "stale"      // 409: another attempt of the job is current: stop and clean up
	CodeIncomplete = "incomplete" // 409: files of the manifest are missing: send the outputs again
	CodeAway       = "away"       // 503: the coordinator that received the outputs is away: send them to another one
	CodeRevoked    = "revoked"    // 403: the site's key is no longer accepted
	CodeProtocol   = "protocol"   // 400: the versions of agent and coordinator do not match; Message names the older one
	CodeBusy       = "busy"       // 503: try again after Retry-After
	CodeInvalid    = "invalid"    // 400: the request is wrong: do not repeat it
	CodeUnknown    = "unknown"    // 503: it is unknown whether the request took effect: repeat it
	CodeRefused    = "refused"    // 403: the token is wrong, used or expired
)
