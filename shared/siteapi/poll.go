package siteapi

import (
	"iter"
	"math/bits"
	"slices"
	"strconv"
	"time"

	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/packages"
)

// EnrolRequest registers the site's public key. It needs a one-time token from the coordinator's administrator.
type EnrolRequest struct {
	Protocol  int    `json:"protocol"`
	Token     string `json:"token"`
	PublicKey []byte `json:"publicKey"`      // Ed25519, 32 bytes
	Site      string `json:"site,omitempty"` // expected name; if the token is for another site, the request fails
	Version   string `json:"version"`        // of the agent
}

// Enrolment answers an EnrolRequest. The agent saves it in its configuration.
type Enrolment struct {
	Protocol  int       `json:"protocol"`
	Site      string    `json:"site"`
	ClusterID string    `json:"clusterId"`
	Authority string    `json:"authority"`
	SFTP      []SFTP    `json:"sftp"`
	Time      time.Time `json:"time"`
}

// SFTP is a server to which outputs are uploaded, with the only host key that the agent accepts.
type SFTP struct {
	Address string `json:"address"` // host:port
	HostKey string `json:"hostKey"` // in the form of authorized_keys: "ssh-ed25519 AAAA…"
	// HostKeyChanges lead from earlier host keys to this one; see FollowHostKey. Only the first server of a list has them.
	HostKeyChanges string `json:"hostKeyChanges,omitempty"`
}

// PollRequest is the complete state of a site: what it offers, and which attempts it has.
type PollRequest struct {
	Protocol int `json:"protocol"`
	// Boot is a random text, new at each start of the agent. If several agents poll for one site, only the one that
	// was started last gets answers.
	Boot  string `json:"boot"`
	Start Start  `json:"start,omitzero"`
	// Number counts the polls of one Boot, so that a late poll is recognised.
	Number uint64 `json:"number,omitempty"`

	Version      string `json:"version"`      // of the agent
	BatchSystem  string `json:"batchSystem"`  // local, slurm, …
	WorkFolderID string `json:"workFolderId"` // identifies the folder with the attempts' files

	Free         Capacity     `json:"free"`              // available for new leases
	Total        Capacity     `json:"total"`             // the maximum that the site's policy offers
	Capabilities Capabilities `json:"capabilities"`      // what one attempt may use
	Disk         DiskOffer    `json:"disk,omitzero"`     // the room for its files
	Accepts      []AcceptRule `json:"accepts"`           // jobs that the site's policy allows; it gets no others
	URLs         []string     `json:"urls,omitempty"`    // inputs that the agent may download; see CheckURLPattern
	Data         []string     `json:"data,omitempty"`    // URLs of the site's data folders; see ParseDataURL
	Tags         []string     `json:"tags,omitempty"`    // words by which users choose sites; at most MaxTags
	Drain        bool         `json:"drain,omitempty"`   // the site wants no new leases
	Problem      string       `json:"problem,omitempty"` // with Drain: the reason, for people

	// Restricted says which data only some codes get.
	Restricted []Restriction `json:"restricted,omitempty"`
	// Unprotected is what a job can do with the site's key and policy, for operators. Empty: nothing, or not known.
	Unprotected string `json:"unprotected,omitempty"`
	// Software has the versions that the site's policy declares, by the names that definitions use.
	Software map[string]string `json:"software,omitempty"`
	// Energy has the factors of the site's policy. Without them, the energy of its jobs is unknown.
	Energy *Energy `json:"energy,omitempty"`
	// Images says where the software of the site's policy is. A site without containers leaves it out.
	Images Images `json:"images,omitempty"`
	// Packages is what the site installs. Without it, it gets no jobs of codes with packages.
	Packages *packages.Offer `json:"packages,omitempty"`
	// Environments are those that were used last.
	Environments []Environment `json:"environments,omitempty"`

	// Tests is set if the site runs test jobs. It changes with the site's policy.
	Tests string `json:"tests,omitempty"`
	// Suspects are the nodes that may be broken; at most MaxSuspects.
	Suspects []Suspect `json:"suspects,omitempty"`
	// Queues say whether jobs really start. The first one is the batch system's default.
	Queues []BatchQueue `json:"queues,omitempty"`
	// OwnerWaits is the last PollResponse.OwnerWaits that the agent of a personal site has got. A poll without attempts
	// is answered soon if that is no longer true. Shared sites send none.
	OwnerWaits *bool `json:"ownerWaits,omitempty"`

	// Arrays has the ids of all sweeps of which the agent has tasks, each with its last order or nil; see ForSlurm.
	Arrays map[string]*ArrayOrder `json:"arrays,omitempty"`

	Attempts []AttemptInfo `json:"attempts"` // all attempts in the agent's journal
	Wait     int           `json:"wait"`     // seconds to wait for news before answering, at most MaxPollWait
}

// Start orders the processes that have used one state folder. It is zero for older agents.
type Start struct {
	Folder string `json:"folder"` // a random text
	Count  uint64 `json:"count"`
}

// Follows reports whether s is a later start from the same state folder.
func (s Start) Follows(other Start) bool { return s.Folder == other.Folder && s.Count > other.Count }

// TestOwner is the owner of test jobs. No user can have this name.
const TestOwner = "consort:test"

// Capabilities are what one attempt may use in addition to cores and memory. The site does not have what is left out.
type Capabilities struct {
	Nodes        int      `json:"nodes,omitempty"` // 0 means 1
	GPUs         int      `json:"gpus,omitempty"`
	ScratchBytes int64    `json:"scratchBytes,omitempty"` // free disk space for the files of an attempt
	Features     []string `json:"features,omitempty"`     // Feature…
	MaxSeconds   int64    `json:"maxSeconds,omitempty"`   // greatest run limit; 0: no limit

	// What the largest node has. 0: not known, and only the totals are compared.
	NodeCores       int   `json:"nodeCores,omitempty"`
	NodeGPUs        int   `json:"nodeGpus,omitempty"`
	NodeMemoryBytes int64 `json:"nodeMemoryBytes,omitempty"`

	Kinds  []NodeKind `json:"kinds,omitempty"` // at most MaxKinds; empty: all nodes are like the largest
	Limits JobLimits  `json:"limits,omitzero"`
}

// DiskOffer is the room in a site's work folder for the inputs and the scratch space of a job.
type DiskOffer struct {
	Bytes int64 `json:"bytes"` // on the empty disk; 0: not known
	// Room is what a job gets at the latest when the jobs at the site have left. While one of these waits for room, it is
	// what a job gets at once. It is rounded with RoundDisk.
	Room int64 `json:"room"`
}

// RoundDisk sets all but the four highest bits of a size to 0. Free space always changes, and no two inputs have the same
// size. The coordinators compute which jobs fit again only for another rounded value.
func RoundDisk(bytes int64) int64 {
	shift := max(0, bits.Len64(uint64(bytes))-4)
	return bytes >> shift << shift
}

// ReservedScratch returns how much a site reserves for a job with this scratch space on each node. For the default, that
// is nothing: most codes that do not name their need use almost none. Other jobs still leave their space free.
func ReservedScratch(perNode int64, nodes int) int64 {
	if perNode == definition.DefaultSize {
		return 0
	}
	return perNode * int64(max(1, nodes))
}

// Features that some jobs need and not every site has.
const (
	FeatureMPI       = "mpi"       // can start a code once for each of its tasks
	FeatureContainer = "container" // can run a code in a container image
	FeatureUnpack    = "unpack"    // can unpack inputs
)

// FeatureIsolation is that of a site that supports definition.Definition.NeedsIsolation.
const FeatureIsolation = "programs of strangers in a sandbox without a network"

// FeatureLevelPrefix and a number are the feature of an agent that runs definitions of that level; see
// definition.Definition.Level.
const FeatureLevelPrefix = "level "

// lowestNamedLevel is the lowest level that has a feature. Stored jobs can need each one from there.
const lowestNamedLevel = 2

// FeatureLevel returns the feature that the jobs of a definition of a level need.
func FeatureLevel(level int) string { return FeatureLevelPrefix + strconv.Itoa(level) }

// FeatureLevels returns the features of an agent of a level.
func FeatureLevels(level int) []string {
	var all []string
	for n := lowestNamedLevel; n <= level; n++ {
		all = append(all, FeatureLevel(n))
	}
	return all
}

// Level returns the highest level of definitions that the agent runs.
func (r *PollRequest) Level() int {
	next := lowestNamedLevel
	for slices.Contains(r.Capabilities.Features, FeatureLevel(next)) {
		next++
	}
	return next - 1
}

// AcceptRule is one rule of the site's policy. A job is allowed if it matches all fields of one rule; an empty field
// matches every job. The coordinators use the rules to choose a site. The agent checks its policy again when it gets
// the lease.
type AcceptRule struct {
	Definition     string   `json:"definition,omitempty"` // its name
	Digests        []string `json:"digests,omitempty"`
	Versions       []string `json:"versions,omitempty"` // may contain AnyVersion
	Drafts         bool     `json:"drafts,omitempty"`   // drafts match only if it is true
	Owners         []string `json:"owners,omitempty"`
	MaxCores       int      `json:"maxCores,omitempty"`       // of all nodes together
	MaxMemoryBytes int64    `json:"maxMemoryBytes,omitempty"` // of all nodes together
	MaxSeconds     int64    `json:"maxSeconds,omitempty"`     // of the run limit; jobs without a run limit do not match

	// Capabilities replace those of the site for jobs of this rule, because it selects a part of the batch system.
	Capabilities *Capabilities `json:"capabilities,omitempty"`
	// Problem is why no job of this rule can start at the moment, for people. Empty: there is none.
	Problem string `json:"problem,omitempty"`
	// Keys are the public keys of which one must have signed. Only a rule with keys can be for AnyCode or for Scripts.
	Keys []string `json:"keys,omitempty"`
	// Queue is the index in PollRequest.Queues for the jobs of this rule. There is no report for an index outside it.
	Queue int `json:"queue,omitempty"`
}

// Values of AcceptRule.Definition that are no names.
const (
	AnyCode = "*"
	Scripts = "(scripts)"
)

// RuleName returns the name by which rules match a stored definition.
func RuleName(stored string) string {
	if ids.IsScript(stored) {
		return Scripts
	}
	return stored
}

// IsRuleFor reports whether the definition of a rule matches a RuleName.
func IsRuleFor(ofRule, name string) bool {
	return ofRule == name || name != Scripts && (ofRule == "" || ofRule == AnyCode)
}

// FeaturePlatform returns the feature of a site that runs the compiled programs of a platform.
func FeaturePlatform(platform string) string { return "programs that were built for " + platform }

// FeatureSoftware returns the feature of a site whose policy has a software.
func FeatureSoftware(name string) string { return "the software " + name }

// AnyVersion in Accept.Versions matches every version.
const AnyVersion = "*"

// AttemptInfo is the state of one attempt in the agent's journal.
type AttemptInfo struct {
	Job   string `json:"job"`
	Epoch uint64 `json:"epoch"`
	Stage string `json:"stage"` // for people

	// What the agent does already. The coordinators answer a poll at once only if they have other news.
	Cancelling bool `json:"cancelling,omitempty"` // the attempt is being stopped, or has been
	Watching   bool `json:"watching,omitempty"`   // the agent sends its growing logs

	// Recallable is set if the agent would act on a recall: it has seen neither a start of the code nor an earlier recall.
	// Older agents never set it, and so get no recalls.
	Recallable bool `json:"recallable,omitempty"`
	// WaitSeconds is how long the attempt has been ready, and has waited for the batch system to start it; rounded up.
	// It is 0 for all other attempts, and for one that a person has put on hold. Only waiting attempts move.
	WaitSeconds int64 `json:"waitSeconds,omitempty"`
	// IsNext is set if the agent expects the waiting attempt to start within the time Soon.
	IsNext bool `json:"next,omitempty"`

	Done bool `json:"done,omitempty"` // the agent has reported the end, and waits until it may forget the attempt

	// RunSeconds is how long the code has been running, without the time in which it was suspended. It is 0 before the
	// start and after the end. The batch system measures it, so changes of the clock have no effect.
	RunSeconds int64 `json:"runSeconds,omitempty"`
}

// PollResponse lists what the agent has to do. All lists may be empty.
type PollResponse struct {
	Leases []Lease      `json:"leases,omitempty"` // start these; the agent's journal does not have them
	Cancel []AttemptRef `json:"cancel,omitempty"` // stop these, then send a CloseRequest
	Forget []AttemptRef `json:"forget,omitempty"` // these have ended: delete their files and journal entries
	// Repeat lists attempts that are Done for the agent but not for the coordinators, for example after a restore
	// from a backup. The agent reports the end again, with all outputs that it still has.
	Repeat []AttemptRef `json:"repeat,omitempty"`
	Watch  []AttemptRef `json:"watch,omitempty"` // somebody reads the logs of these: send them while they grow
	SFTP   []SFTP       `json:"sftp,omitempty"`  // the servers of all coordinators, first that of the one that answers
	Time   time.Time    `json:"time"`

	// Recall lists attempts that the coordinators want back. The agent blocks the start of the code, cancels the batch
	// job, and then sends a ReturnRequest. If the code may have started, the attempt continues instead.
	Recall []AttemptRef `json:"recall,omitempty"`
	// Move is like Recall, for attempts that another site can start. Their ReturnRequest has the field Moved.
	Move []AttemptRef `json:"move,omitempty"`
	// Stays is set if results stay at the site; see StaysPath. Only the answer to a poll that does not wait has it.
	Stays bool `json:"stays,omitempty"`
	// Downtime is the start of the site's next planned downtime, or of the current one. Jobs with checkpoints stop
	// before it.
	Downtime time.Time `json:"downtime,omitzero"`
	// OwnerWaits says whether the owner of a personal site has jobs that have not started, at any site or at none.
	// If not, an agent without attempts rests.
	OwnerWaits *bool `json:"ownerWaits,omitempty"`
	// Questions are those of the owner of a personal site. They are repeated until FilesPath gets their answers.
	Questions []FileQuestion `json:"questions,omitempty"`
	// JobQuestions are repeated until RunningPath gets their answers.
	JobQuestions []JobQuestion `json:"jobQuestions,omitempty"`
	// Arrays replaces all earlier orders, before the agent accepts Leases. Without an order, an array stays as it is.
	Arrays map[string]ArrayOrder `json:"arrays,omitempty"`
}

// AttemptRef identifies an attempt.
type AttemptRef struct {
	Job   string `json:"job"`
	Epoch uint64 `json:"epoch"`
}

// ConfirmRequest lists leases that the agent has written to its journal. It must not give an attempt to the batch
// system before its lease is confirmed.
type ConfirmRequest struct {
	Boot     string       `json:"boot"`
	Attempts []AttemptRef `json:"attempts"`
}

// ConfirmResponse lists the leases that are now confirmed. The coordinators have taken back the others: the agent drops
// them.
type ConfirmResponse struct {
	Confirmed []AttemptRef `json:"confirmed"`
}

// FeatureImage returns the feature of a site that has a software in a container. With a digest, it has exactly that
// image. Users read it after "it cannot run".
func FeatureImage(software, digest string) string {
	if digest == "" {
		return software + " in a container"
	}
	return software + " in the image " + digest
}

// Images has the digest of the container image of each software by its name, or "" if it is installed on the nodes.
type Images map[string]string

// Conflict returns one of the named software that is in a container, and one that is not in the same container. No
// code can use both. It returns empty names if there is no such pair. Software without an entry may be anywhere.
func (images Images) Conflict(names iter.Seq[string]) (inside, outside string) {
	for name := range names {
		switch image, known := images[name]; {
		case image != "" && inside == "":
			inside = name
		case known && (image == "" || image != images[inside]):
			outside = name
		}
	}
	if inside == "" || outside == "" {
		return "", ""
	}
	return inside, outside
}
