package siteapi

// This file lists the frozen texts: the words by which stored records and the current release are understood. They never
// change, and must not appear at the same place in messages that mean something else. The rest of each message can be
// reworded. TestFrozenTexts pins the words.
//
// Also frozen, and declared elsewhere:
//   - ids.OwnNote, the start of a note with the code NoteUsedSite.
//   - The names of features, such as FeatureIsolation and FeatureSite. Agents send them, and users read them.
//   - The line of shared/opus/run.sh about a result that lacks a file. Published definitions contain that script.
//   - Punctuation: a refused field is reported as "NAME: why", a waiting attempt as "SITE: activity: cause", and a
//     problem with a credential as "cause; advice".

// Words in the messages of failures. messagecode.go has their codes.
const (
	AboutInput     = "input "
	TooLargeHere   = "too large for this site" // anywhere after AboutInput; the others begin the message
	AboutSize      = "size of the job: "
	MemoryPrefix   = "the job needed more memory than"
	RunLimitPrefix = "the job reached its run limit"
	EarlyStop      = "stopped by the code itself, soon after its start"
)

// SoftwareFailure returns the start of the message of a FailureSoftware.
func SoftwareFailure(site string) string { return "site " + site + " could not provide the software" }

// Starts of notes. messagecode.go has their codes.
const (
	InputNotePrefix = "input"
	DoubtNotePrefix = "check the results: "
	UnitsNotePrefix = "written as the standard"

	RemovedNotePrefix = "the script has removed or renamed files, which stay in your folder"

	// LeftOutNotePrefix is followed by the reason, and by the quoted paths of outputs. These notes have no code.
	LeftOutNotePrefix = "not delivered, because "
	// LinkNotePrefix is LeftOutNotePrefix with the reason for a link that stays between parts, but is no result.
	LinkNotePrefix = LeftOutNotePrefix + "it is a symbolic link to a directory"
)

// Words in PollRequest.Problem.
const (
	// ProblemDrained is the start after "consort-agent drain".
	ProblemDrained = "the administrator has drained the site"
	// ProblemDiskFull is the whole text while a disk has too little room for jobs.
	ProblemDiskFull = "its disk is nearly full"
	// ProblemWorkFolder is the start while the work folder hangs or fails. Its path follows.
	ProblemWorkFolder = "its work folder"
	// AgentStopped is the end in an agent's last poll.
	AgentStopped = "the agent was stopped"
)

// Words in other messages.
const (
	// AboutExit begins the agent's description of how a code ended. Pages capitalise it, unlike the code's own words.
	AboutExit = "the code "
	// ExitCodeWords is in a message that names the exit code. Pages and the Python client then do not repeat the number.
	ExitCodeWords = "exit code"
	// SFTPOverLimit is in the message of an SFTP server that refuses outputs for good, because they exceed a limit of
	// the attempt. SFTP has no status code for that.
	SFTPOverLimit = "the outputs exceed a limit"
	// ByOperator is in each refusal to undo what an operator has decided. Clients then give no advice about roles.
	ByOperator = "an operator"
	// DoctorReport begins a saved report of "consort-agent doctor", which overwrites no other file.
	DoctorReport = "Report of consort-agent "
	// NeverSatisfied is the reason of a returned job that Slurm has given up because of a dependency.
	NeverSatisfied = "Slurm says that a dependency can never be satisfied"
	// WithdrawnByImport is the stored reason which shows that "consort opus import" has withdrawn a version.
	WithdrawnByImport = "an earlier version in OPUS"
)
